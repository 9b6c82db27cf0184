/**
 * Compares a sample of the stored market data with the exchange's. A row that differs is repaired, and is reported only
 * if it differs again, which shows that the running app keeps writing it wrong.
 */
import { DAY_MS, intervalMs } from "../../contracts/candle-interval";
import type { ExchangeComparison } from "../../contracts/market-data-report";
import type { AppMarketDataFunctions, CandleSeries } from "./app-functions";
import { formatCandle, matchesStoredCandle, readCandles, readOldestCandleOpenTime, storeCandles } from "./candle-rows";
import { describeSeriesError, ExchangeError, type ExchangeClient } from "./exchange-client";
import { FUNDING, storeFundingRates } from "./funding-repair";
import { isPossibleCandle, isPossibleFundingRate, isPriceJump } from "./plausibility";
import { sleepUnref, toIso } from "./time";

/** Number of a series' newest closed candles that are compared. */
const CANDLES_PER_SERIES = 2;
/**
 * Number of times that a repaired row must differ from the exchange again before it is reported. A single recurrence
 * may be just a delayed write.
 */
const LASTING_RETURNS = 2;
/**
 * Maximum compare-and-repair passes per series. It allows one extra pass, because a new candle may close between
 * passes.
 */
const MAX_ATTEMPTS = LASTING_RETURNS + 2;

interface Reading {
  rows: number;
  /** A description of each stored row that differs from the exchange's, keyed by the row's timestamp. */
  wrong: Map<number, string>;
}

interface SampledSeries {
  series: CandleSeries;
  /** The rows that differed from the exchange's in the previous compare-and-repair pass, by timestamp. */
  repaired: Map<number, string>;
  returns: number;
}

export class MarketDataSpotChecker {
  private round = 0;
  /** The series that differed from the exchange in the last comparison. They are sampled again until they match. */
  private differing: CandleSeries[] = [];

  /**
   * @param flushMs Time within which the app stores a WebSocket frame from the exchange.
   * @param isRepairing If false, no row is written, so a row is reported once it differs from the exchange's in several checks.
   */
  constructor(
    private readonly pairs: readonly string[],
    private readonly intervals: readonly string[],
    private readonly app: AppMarketDataFunctions,
    private readonly exchange: ExchangeClient,
    private readonly flushMs: number,
    private readonly isRepairing = true,
  ) {}

  /**
   * Compares one series per candle interval and one of funding rates, rotating through the pairs.
   * @throws Error if a row cannot be compared
   */
  async run(withFunding: boolean): Promise<Omit<ExchangeComparison, "at" | "validUntil">> {
    const { pairs, round } = this;
    const sample = [...this.intervals, ...(withFunding ? [FUNDING] : [])].map(
      (interval, at): CandleSeries =>
        this.differing.find((it) => it.interval === interval) ?? { pair: pairs[(at + round) % pairs.length], interval },
    );
    this.round += 1;
    let pending = sample.map((series): SampledSeries => ({ series, repaired: new Map(), returns: 0 }));
    const lasting: SampledSeries[] = [];
    const refused = new Set<string>();
    let rows = 0;
    for (let attempt = 1; attempt <= MAX_ATTEMPTS && pending.length > 0; attempt++) {
      if (attempt > 1) await sleepUnref(2 * this.flushMs);
      for (const item of pending) {
        const { wrong, rows: count } = await this.compareAndRepair(item, refused);
        if (attempt === 1) rows += count;
        if ([...wrong.keys()].some((time) => item.repaired.has(time))) item.returns += 1;
        item.repaired = wrong;
      }
      lasting.push(...pending.filter(({ returns }) => returns >= LASTING_RETURNS));
      pending = pending.filter(({ repaired, returns }) => repaired.size > 0 && returns < LASTING_RETURNS);
    }
    if (rows === 0) throw new Error("no closed candle is stored yet");
    const unsampled = this.differing.filter(
      ({ pair, interval }) => (interval === FUNDING && !withFunding) || refused.has(pair),
    );
    this.differing = [...new Set([...lasting.map(({ series }) => series), ...unsampled])];
    const example = lasting.length > 0 && `${nameOf(lasting[0].series)} ${[...lasting[0].repaired.values()].at(-1)}`;
    return { rows, differing: this.differing.map(nameOf), ...(example && { example }) };
  }

  /** Compares and repairs one series. If the exchange rejects the pair, adds it to `refused` and tries another pair. */
  private async compareAndRepair(item: SampledSeries, refused: Set<string>): Promise<Reading> {
    for (;;) {
      if (refused.has(item.series.pair)) {
        const series = { ...item.series, pair: this.pairs.find((pair) => !refused.has(pair))! };
        Object.assign(item, { series, repaired: new Map(), returns: 0 });
      }
      const { series } = item;
      try {
        return await (series.interval === FUNDING ? this.compareFunding(series.pair) : this.compareCandles(series));
      } catch (cause) {
        if (!(cause instanceof ExchangeError) || refused.add(series.pair).size === this.pairs.length)
          throw new Error(describeSeriesError(nameOf(series), cause), { cause });
      }
    }
  }

  private async compareCandles(series: CandleSeries): Promise<Reading> {
    const { app, exchange } = this;
    const oldest = await readOldestCandleOpenTime(app, series);
    if (oldest === undefined) return { rows: 0, wrong: new Map() };
    const to = Date.now();
    const from = Math.max(oldest, Math.floor(to - (CANDLES_PER_SERIES + 1.5) * intervalMs(series.interval)));
    const closed = await exchange.listClosedCandles(app.toBingxSymbol(series.pair), series.interval, from, to);
    const served = selectPossible(closed.slice(-CANDLES_PER_SERIES), isPossibleCandle, formatCandle);
    const stored = await readCandles(app, series, { from, to });
    const wrong = served.filter((candle) => !matchesStoredCandle(candle, stored));
    // A price jump counts as a difference, but only CandleSeriesRepairer stores it, once the exchange has confirmed it.
    const plausible = wrong.filter((candle) => !isPriceJump(candle, stored.get(candle.time)));
    if (this.isRepairing) await storeCandles(app, series, plausible);
    const entries = wrong.map((candle): [number, string] => [
      candle.time,
      describeRow(candle.time, `${formatCandle(stored.get(candle.time))} (OHLCV)`, formatCandle(candle)),
    ]);
    return { rows: served.length, wrong: new Map(entries) };
  }

  /** Compares a pair's stored funding rates with the exchange's. Missing rates are left to the stale-feed alert. */
  private async compareFunding(pair: string): Promise<Reading> {
    const { app, exchange } = this;
    const from = Date.now() - DAY_MS;
    const rows = await app.listBingxFundingRates({ pair, start: toIso(from) });
    const stored = new Map(rows.map((row) => [Date.parse(row.funding_time), row.funding_rate]));
    const rates = rows.length > 0 ? await exchange.listFundingRates(app.toBingxSymbol(pair), from, Date.now()) : [];
    const sample = rates.filter(({ fundingTime }) => stored.has(fundingTime));
    const served = selectPossible(sample, isPossibleFundingRate, ({ fundingRate }) => String(Number(fundingRate)));
    const wrong = served.filter(({ fundingTime, fundingRate }) => stored.get(fundingTime) !== Number(fundingRate));
    // A rate of zero is possible, but is also what a blank reply holds. It counts as a difference, and replaces nothing.
    const plausible = wrong.filter(({ fundingRate }) => Number(fundingRate) !== 0);
    if (this.isRepairing) await storeFundingRates(app, pair, plausible);
    const entries = wrong.map(({ fundingTime: time, fundingRate }): [number, string] => [
      time,
      describeRow(time, String(stored.get(time)), fundingRate),
    ]);
    return { rows: served.length, wrong: new Map(entries) };
  }
}

/** Returns the sampled rows whose values are possible. @throws Error if there is none, because nothing can be compared */
function selectPossible<Row>(sample: Row[], isPossible: (row: Row) => boolean, format: (row: Row) => string): Row[] {
  const possible = sample.filter(isPossible);
  if (sample.length > 0 && possible.length === 0)
    throw new Error(`the exchange sends impossible values (${format(sample[0])})`);
  return possible;
}

const nameOf = ({ pair, interval }: CandleSeries): string => `${pair} ${interval}`;
const describeRow = (time: number, stored: string, served: string): string =>
  `at ${toIso(time)}: stored ${stored}, the exchange has ${served}`;
