/** Stores the missing funding rates. The app's own backfill requests only rates older than its oldest stored one. */
import { DAY_MS } from "../../contracts/candle-interval";
import { describeError } from "../shared/errors";
import type { AppMarketDataFunctions } from "./app-functions";
import { REST_SOURCE } from "./candle-rows";
import { ExchangeError, type ExchangeClient, type ExchangeFundingRate } from "./exchange-client";
import { isPossibleFundingRate } from "./plausibility";
import { HOUR_MS, MINUTE_MS, sleepUnref, toIso } from "./time";
import { appendToUndoLog } from "./undo-log";

/** Pseudo-interval that marks a series as funding rates instead of candles. */
export const FUNDING = "funding";
const LONGEST_PERIOD_MS = 8 * HOUR_MS;
/** Time range of one request. It stays within the limit of 1,000 rates even with hourly settlements. */
const REQUEST_SPAN_MS = 40 * DAY_MS;

const toValues = ({ fundingRate }: ExchangeFundingRate) => ({ funding_rate: Number(fundingRate), source: REST_SOURCE });

async function upsertRates(app: AppMarketDataFunctions, pair: string, rates: ExchangeFundingRate[]): Promise<void> {
  if (rates.length === 0) return;
  await app.upsertBingxFundingRates(
    rates.map((rate) => ({ pair, funding_time: toIso(rate.fundingTime), ...toValues(rate) })),
  );
}

/** Stores funding rates for the repair. Stores none unless the undo log has the rows that they replace. */
export async function storeFundingRates(
  app: AppMarketDataFunctions,
  pair: string,
  rates: ExchangeFundingRate[],
): Promise<void> {
  if (rates.length === 0) return;
  const times = rates.map(({ fundingTime }) => fundingTime);
  const rows = await app.listBingxFundingRates({
    pair,
    start: toIso(Math.min(...times)),
    end: toIso(Math.max(...times)),
  });
  const stored = new Map(
    rows.map(({ funding_time, funding_rate, source }) => [
      Date.parse(funding_time),
      { funding_rate, source: source ?? undefined },
    ]),
  );
  await appendToUndoLog(
    app,
    { pair, interval: FUNDING },
    rates.map((rate) => ({
      time: toIso(rate.fundingTime),
      oldRow: stored.get(rate.fundingTime),
      newRow: toValues(rate),
    })),
  );
  await upsertRates(app, pair, rates);
}

async function readFundingTimes(app: AppMarketDataFunctions, pair: string, start?: string): Promise<number[]> {
  return (await app.listBingxFundingRates({ pair, start })).map(({ funding_time }) => Date.parse(funding_time));
}

/**
 * Returns the length of the funding period that ended at `times[at]`. It varies by symbol, and the exchange can change
 * it.
 */
const findPeriod = (times: number[], at: number): number =>
  Math.min(LONGEST_PERIOD_MS, times[at] - (times[at - 1] ?? -Infinity));

/**
 * Passes to `store` the funding rates that were settled between `after` and `before`, and to `reject` the impossible ones.
 * @returns the number of rates stored
 */
async function addRates(
  app: AppMarketDataFunctions,
  exchange: ExchangeClient,
  pair: string,
  after: number,
  before: number,
  store: typeof storeFundingRates,
  reject: (rate: ExchangeFundingRate) => void,
): Promise<number> {
  let added = 0;
  for (let to = before; to > after; to -= REQUEST_SPAN_MS) {
    const from = Math.max(after, to - REQUEST_SPAN_MS);
    const rates = await exchange.listFundingRates(app.toBingxSymbol(pair), from - 1, to);
    const missing = rates.filter(({ fundingTime: time }) => time >= from && time < to && time > after);
    for (const rate of missing) if (!isPossibleFundingRate(rate)) reject(rate);
    const possible = missing.filter(isPossibleFundingRate);
    await store(app, pair, possible);
    added += possible.length;
  }
  return added;
}

/**
 * Fills the gaps between a pair's stored funding rates.
 * @param reject Receives each impossible rate, whose gap stays open.
 * @returns the number of rates added
 */
export async function fillFundingGaps(
  app: AppMarketDataFunctions,
  exchange: ExchangeClient,
  pair: string,
  reject: (rate: ExchangeFundingRate) => void = () => undefined,
): Promise<number> {
  const times = await readFundingTimes(app, pair);
  let added = 0;
  for (let at = times.length - 1; at > 0; at--)
    if (times[at] - times[at - 1] > 1.5 * findPeriod(times, at - 1))
      added += await addRates(app, exchange, pair, times[at - 1], times[at], storeFundingRates, reject);
  return added;
}

/** Stores each pair's new funding rates when a settlement is due, and hourly in case the period has become shorter. */
export async function keepFundingRatesCurrent(
  app: AppMarketDataFunctions,
  exchange: ExchangeClient,
  pairs: readonly string[],
): Promise<never> {
  const requestedAt = new Map<string, number>();
  const refresh = async (pair: string): Promise<void> => {
    const config = await app.getIngestionConfig("bingx", null, "funding");
    const sinceMs = Math.abs(Date.now() - (requestedAt.get(pair) ?? -Infinity));
    if (config && (!config.enabled || sinceMs < 1_000 * (config.refresh_interval_seconds ?? 0))) return;
    const recent = await readFundingTimes(app, pair, toIso(Date.now() - DAY_MS));
    const times = recent.length > 0 ? recent : await readFundingTimes(app, pair);
    const last = times.length - 1;
    // Skip a pair without stored rates, because the app's first poll fetches its newest ones.
    if (last < 0 || (sinceMs < HOUR_MS && Date.now() < times[last] + findPeriod(times, last))) return;
    // These rates replace nothing, and are not the repair's to undo. A rejected one leaves the feed stale, which alerts.
    await addRates(app, exchange, pair, times[last], Date.now() + 1, upsertRates, ({ fundingTime }) =>
      console.error(`gvfx: the exchange's funding rate of ${pair} at ${toIso(fundingTime)} is impossible`),
    );
    requestedAt.set(pair, Date.now());
  };
  for (; ; await sleepUnref(MINUTE_MS))
    for (const pair of pairs)
      await refresh(pair).catch((error: unknown) => {
        // Do not log exchange errors: the market data report lists them, and stale funding data raises its own alert.
        if (!(error instanceof ExchangeError))
          console.error(`gvfx: funding was not refreshed: ${describeError(error)}`);
      });
}
