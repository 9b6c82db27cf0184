/** Fills the gaps between a pair's stored funding rates. The app leaves one for as long as it does not refresh them. */
import { DAY_MS } from "../../contracts/candle-interval";
import type { AppFunctions } from "./app-functions";
import type { ExchangeClient, ExchangeFundingRate } from "./exchange-client";
import { HOUR_MS, toIso } from "./time";

const LONGEST_PERIOD_MS = 8 * HOUR_MS;
/** One request's span, which fits even hourly settlements. */
const REQUEST_SPAN_MS = 40 * DAY_MS;

export async function storeFundingRates(app: AppFunctions, pair: string, rates: ExchangeFundingRate[]): Promise<void> {
  if (rates.length === 0) return;
  await app.upsertBingxFundingRates(
    rates.map(({ fundingRate, fundingTime }) => ({
      pair,
      funding_rate: Number(fundingRate),
      funding_time: toIso(fundingTime),
      source: "bingx_rest",
    })),
  );
}

/** @returns the number of rates that it added */
export async function fillFundingGaps(app: AppFunctions, exchange: ExchangeClient, pair: string): Promise<number> {
  const times = (await app.listBingxFundingRates({ pair })).map(({ funding_time }) => Date.parse(funding_time));
  let added = 0;
  for (let at = times.length - 1; at > 0; at--) {
    // Each symbol has its own period, and the exchange can change it.
    const period = Math.min(LONGEST_PERIOD_MS, times[at - 1] - (times[at - 2] ?? -Infinity));
    if (times[at] - times[at - 1] <= 1.5 * period) continue;
    for (let to = times[at]; to > times[at - 1]; to -= REQUEST_SPAN_MS) {
      const from = Math.max(times[at - 1], to - REQUEST_SPAN_MS);
      const rates = await exchange.listFundingRates(app.toBingxSymbol(pair), from - 1, to);
      const missing = rates.filter(({ fundingTime: time }) => time >= from && time < to && time > times[at - 1]);
      await storeFundingRates(app, pair, missing);
      added += missing.length;
    }
  }
  return added;
}
