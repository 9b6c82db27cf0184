/**
 * Fetches closed candles again, with the app's own functions. The app stores a candle while it forms and never rereads
 * it, so one that closes during a handover or an outage would stay truncated.
 */
import { intervalMs } from "../../contracts/candle-interval";
import { describeError } from "../shared/errors";

export interface CandleSeries {
  pair: string;
  interval: string;
}

/** The app's functions that the repair calls. */
export interface CandleFunctions {
  /** Returns the stored candles, oldest first. */
  listBingxCandles(filter: CandleSeries & { start: string }): Promise<{ open_time: string; source?: string | null }[]>;
  backfillBingxCandleWindow(
    window: CandleSeries & { startTime: string; endTime: string; maxBatches: number },
  ): Promise<unknown>;
}

const MINUTE_MS = 60_000;
const DAY_MS = 1_440 * MINUTE_MS;
/** Limits the repair to two requests a second. */
const REQUEST_PAUSE_MS = 500;
/** The app's page size. */
const CANDLES_PER_REQUEST = 500;
/** How long a closed candle is fetched again. A flush that hung in an outage may write its old value minutes later. */
const OVERLAP_MS = 30 * MINUTE_MS;
/** How far back a new worker searches for candles that its predecessor did not fetch again. */
const LOOKBACK_MS = 7 * DAY_MS;

export class CandleRepair {
  /** The open time from which each series must be fetched. */
  private readonly pending = new Map<CandleSeries, number>();

  constructor(
    private readonly series: readonly CandleSeries[],
    private readonly now: () => number,
    private readonly pause: (ms: number) => Promise<void>,
  ) {}

  /** Repairs every series. @throws Error if any failed, after the others are done */
  async run(app: CandleFunctions): Promise<void> {
    const errors: string[] = [];
    for (const series of this.series)
      await this.repair(app, series).catch((error: unknown) =>
        errors.push(`${series.pair} ${series.interval}: ${describeError(error)}`),
      );
    if (errors.length > 0) throw new Error(`${errors.length} of ${this.series.length} series failed; ${errors[0]}`);
  }

  private async repair(app: CandleFunctions, series: CandleSeries): Promise<void> {
    const length = intervalMs(series.interval);
    const [shortest, longest] = series.interval.endsWith("M") ? [length * 0.9, length * 1.1] : [length, length];
    const now = this.now();
    const recent = now - longest - OVERLAP_MS;
    const from = this.pending.get(series) ?? (await findFirstUnverified(app, series, recent));
    if (from === undefined) return;
    for (let start = Math.min(from, recent); start < now - shortest;) {
      const end = Math.min(now - shortest, start + (CANDLES_PER_REQUEST - 1) * length);
      this.pending.set(series, start);
      await this.pause(REQUEST_PAUSE_MS);
      await app.backfillBingxCandleWindow({ ...series, startTime: toIso(start), endTime: toIso(end), maxBatches: 1 });
      start = end;
    }
    this.pending.set(series, recent);
  }
}

/**
 * Returns the open time of the oldest candle that the stream wrote last, or that a gap follows. Returns undefined for a
 * series without recent candles.
 */
async function findFirstUnverified(
  app: CandleFunctions,
  series: CandleSeries,
  recent: number,
): Promise<number | undefined> {
  const rows = await app.listBingxCandles({ ...series, start: toIso(recent - LOOKBACK_MS) });
  const times = rows.map(({ open_time }) => Date.parse(open_time));
  const maxStep = 1.5 * intervalMs(series.interval);
  return times.find((time, at) => rows[at].source !== "bingx_rest" || (times[at + 1] ?? Infinity) - time > maxStep);
}

const toIso = (ms: number): string => new Date(ms).toISOString();
