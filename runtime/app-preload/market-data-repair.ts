/** Repairs stored market data, in this order: recent candles, funding rates, missing candles, older history. */
import { intervalMs } from "../../contracts/candle-interval";
import type { CandleSpan, HistoryRepairProgress, RejectedRows } from "../../contracts/market-data-report";
import type { AppMarketDataFunctions } from "./app-functions";
import { describeSeriesError, ExchangeError, type ExchangeClient } from "./exchange-client";
import { fillFundingGaps, FUNDING } from "./funding-repair";
import { CandleSeriesRepairer } from "./series-repair";
import { HOUR_MS } from "./time";

/** Maximum number of candle gaps in the report. The newest are kept, because the coverage check needs those. */
const MAX_REPORTED_HOLES = 500;

export class MarketDataRepair {
  /** One repairer per candle series, longest interval first: those have the fewest rows, and models train on them. */
  private readonly series: CandleSeriesRepairer[];
  private readonly fundingDueAt = new Map<string, number>();
  private addedRates = 0;
  /** The impossible funding rates that each pair's last search for gaps received. */
  private readonly rejectedRates = new Map<string, RejectedRows[]>();
  /** The candle series whose recent candles are unchecked: their check has not run yet, or the latest one failed. */
  private readonly unread: Set<CandleSeriesRepairer>;

  constructor(
    private readonly pairs: readonly string[],
    intervals: readonly string[],
    private readonly app: AppMarketDataFunctions,
    private readonly exchange: ExchangeClient,
  ) {
    this.series = intervals
      .toSorted((a, b) => intervalMs(b) - intervalMs(a))
      .flatMap((interval) => pairs.map((pair) => new CandleSeriesRepairer({ pair, interval }, app, exchange)));
    this.unread = new Set(this.series);
  }

  /**
   * Repairs all recent candles, and older ones until `deadline`.
   * @param mayContinue Called before each series and each page of candles. If it returns false, the run ends.
   * @throws Error if any series failed, after the others are done. The next run repeats what failed. A symbol that the
   *   exchange refuses does not count as a failure, because it has its own alert.
   */
  async run(deadline: number, withFunding: boolean, mayContinue: () => Promise<boolean>): Promise<void> {
    const errors = new Map<string, unknown>();
    const attempt = async (name: string, work: () => Promise<unknown>): Promise<unknown> =>
      !errors.has(name) && (await mayContinue()) && work().catch((error: unknown) => void errors.set(name, error));
    const nameOf = ({ series }: CandleSeriesRepairer): string => `${series.pair} ${series.interval}`;

    for (const one of this.series.toReversed()) {
      await attempt(nameOf(one), () => one.repairRecent().then(() => this.unread.delete(one)));
      if (errors.has(nameOf(one))) this.unread.add(one);
    }
    for (const pair of this.pairs)
      if (withFunding && Date.now() >= (this.fundingDueAt.get(pair) ?? 0))
        await attempt(`${pair} funding`, async () => {
          const rejected: RejectedRows[] = [];
          this.addedRates += await fillFundingGaps(
            this.app,
            this.exchange,
            pair,
            ({ fundingTime: from, fundingRate }) =>
              rejected.push({
                pair,
                interval: FUNDING,
                from,
                to: from + 1,
                rows: 1,
                example: String(Number(fundingRate)),
              }),
          );
          this.rejectedRates.set(pair, mergeSpans(rejected));
          this.fundingDueAt.set(pair, Date.now() + HOUR_MS);
        });
    for (const search of ["gaps", "history"] as const)
      for (const one of this.series)
        while (Date.now() < deadline && (await attempt(nameOf(one), () => one.repairNextPage(search))));
    const failures = [...errors].filter(([, it]) => !(it instanceof ExchangeError && it.refusal.kind === "symbol"));
    if (failures.length > 0)
      throw new Error(
        `${failures.length} market data series could not be repaired; ${describeSeriesError(...failures[0])}`,
      );
  }

  /** Returns the progress of the history repair, or undefined until the size of the history is known. */
  describeProgress(): HistoryRepairProgress | undefined {
    const sum = (count: (one: CandleSeriesRepairer) => number): number =>
      this.series.reduce((n, one) => n + count(one), 0);
    const total = sum((one) => one.countPages().total + Number(this.unread.has(one)));
    const left = sum((one) => one.countPages().left + Number(this.unread.has(one)));
    if (total === 0) return undefined;
    const rejected = this.series
      .flatMap(({ series, rejections }) =>
        mergeSpans([...rejections.values()].map(({ jumpSince: _, ...span }) => ({ ...series, ...span }))),
      )
      .concat(...this.rejectedRates.values());
    return {
      percent: Math.floor((100 * (total - left)) / total),
      repairedRows: this.addedRates + sum((one) => one.repairedRows),
      unserved: this.series.flatMap(summarizeUnserved),
      ...(rejected.length > 0 && { rejected }),
      holes: this.series
        .flatMap(listHoles)
        .sort((a, b) => b.to - a.to)
        .slice(0, MAX_REPORTED_HOLES),
    };
  }
}

function summarizeUnserved({ series, findings }: CandleSeriesRepairer): HistoryRepairProgress["unserved"] {
  return mergeSpans([...findings.values()].flatMap(({ unserved }) => (unserved ? { ...series, ...unserved } : [])));
}

/** Returns the earliest of a series' spans, extended to cover and count all of them. Returns nothing if there is none. */
function mergeSpans<Span extends CandleSpan & { rows: number }>(spans: Span[]): Span[] {
  if (spans.length === 0) return [];
  const [first] = spans.toSorted((a, b) => a.from - b.from);
  return [{ ...first, to: Math.max(...spans.map(({ to }) => to)), rows: spans.reduce((n, { rows }) => n + rows, 0) }];
}

/** Returns the gaps in a series that the exchange cannot fill, merging those that span several pages of candles. */
function listHoles({ series, findings }: CandleSeriesRepairer): CandleSpan[] {
  const joined: CandleSpan[] = [];
  for (const { from, to } of [...findings.values()].flatMap(({ holes }) => holes).sort((a, b) => a.from - b.from)) {
    const start = joined.length > 0 && joined.at(-1)!.to >= from ? joined.pop()!.from : from;
    joined.push({ ...series, from: start, to });
  }
  return joined;
}
