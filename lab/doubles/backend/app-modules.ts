/** Doubles of the app's functions that runtime/app-preload calls. bundle.json puts them at the app's paths. */
import type { CandleSeries } from "../../../runtime/app-preload/candle-repair";
import { BingxClient } from "./bingx";
import { fetchCandleRows, writeFeedRows } from "./feeds";
import { openBackendStore } from "./open-store";
import { readBackendSettings } from "./settings";
import type { BackendStore, StoredRow } from "./store";

const settings = readBackendSettings("worker", process.env);
let store: BackendStore | undefined;
const openStore = (): BackendStore =>
  (store ??= openBackendStore({ ...settings, postgres: { ...settings.postgres, connections: 1 } }));

export async function listBingxCandles(filter: CandleSeries & { start: string }): Promise<StoredRow[]> {
  if (settings.sink === "none" || !settings.intervals.includes(filter.interval)) return [];
  return openStore().query("bingx_candles:listByRange", { ...filter, order: "asc", limit: 5_000 });
}

export async function backfillBingxCandleWindow({
  pair,
  interval,
  startTime,
  endTime,
}: CandleSeries & { startTime: string; endTime: string }): Promise<void> {
  const range = { startTime: Date.parse(startTime), endTime: Date.parse(endTime) };
  const rows = await fetchCandleRows(new BingxClient(settings.exchange), pair, interval, range);
  await writeFeedRows(openStore(), "candles", rows);
}

/** Returns the app's result for a poll that is not due. The worker's double polls continuously. */
export const runBingxMarketDataIngest = async (): Promise<never[]> => [];
