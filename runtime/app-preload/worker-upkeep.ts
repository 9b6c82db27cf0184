/** Work that the platform adds to the worker's process, where it runs under the lease and shares the database pool. */
import { DEFAULT_CANDLE_INTERVALS, intervalMs } from "../../contracts/candle-interval";
import { FLUSH_VARIABLE, type MarketDataReport } from "../../contracts/market-data-report";
import { createExportLoader, loadAppFunctions } from "./app-functions";
import { SampleComparison } from "./comparison";
import { pollWhenDue } from "./due-polls";
import { EXCHANGE_URL, ExchangeClient } from "./exchange-client";
import { KlineCorrection } from "./kline-correction";
import type { Fetch } from "./lock-tracker";
import { MarketDataChecks } from "./market-data-checks";
import { MarketDataRepair } from "./market-data-repair";
import { skipEmptyKlineRequests } from "./request-corrections";
import { MINUTE_MS, pause } from "./time";

/** Lets the app load its own modules first. */
const START_PAUSE_MS = 3_000;
/** Lets the stream write before its rows are judged. */
const FIRST_CHECK_PAUSE_MS = 12_000;

interface UpkeepOptions {
  /** Path of the app's src/jobs/worker.ts. */
  entry: string;
  isCorrecting: boolean;
  /** The global `fetch` without corrections. */
  send: Fetch;
  /** Called after each change. `problem` is a message for the operator. */
  save(report: MarketDataReport, problem: string | undefined): void;
}

function readList(key: string): string[] | undefined {
  const items = (process.env[key] ?? "").split(",").flatMap((item) => item.trim() || []);
  return items.length > 0 ? [...new Set(items)] : undefined;
}

/** Installs the worker's corrections before it returns, and then runs for as long as the process. */
export async function runWorkerUpkeep({ entry, isCorrecting, send, save }: UpkeepOptions): Promise<never> {
  const { env } = process;
  const pairs = readList("BINGX_MARKET_DATA_PAIRS") ?? [];
  const intervals = (readList("BINGX_MARKET_DATA_INTERVALS") ?? DEFAULT_CANDLE_INTERVALS)
    .filter((interval) => /^[1-9]\d?[mhdwM]$/.test(interval))
    .toSorted((a, b) => intervalMs(a) - intervalMs(b));
  const flushMs = Math.max(5_000, 2 * Number(env[FLUSH_VARIABLE] ?? 0));
  const klines = new KlineCorrection(intervals[0]);
  if (isCorrecting) {
    globalThis.WebSocket = klines.wrap(WebSocket);
    globalThis.fetch = Object.assign(skipEmptyKlineRequests(fetch), fetch);
  }
  let report: MarketDataReport = { startedAt: Date.now(), missing: [], isPaused: false };
  let problem: string | undefined;
  save(report, problem);

  await pause(START_PAUSE_MS);
  const load = createExportLoader(entry);
  const { app, missing } = await loadAppFunctions(load);
  save((report = { ...report, missing }), problem);
  if (isCorrecting) void klines.decide(load, app, pairs, flushMs);
  void pollWhenDue(app);

  await pause(FIRST_CHECK_PAUSE_MS);
  const exchange = new ExchangeClient(env.BINGX_BASE_URL ?? EXCHANGE_URL, send);
  return new MarketDataChecks(
    app,
    new SampleComparison(pairs, intervals, app, exchange, flushMs),
    new MarketDataRepair(pairs, intervals, app, exchange),
    Number(env.BINGX_MARKET_DATA_INTERVAL_MIN ?? 1) * MINUTE_MS,
    {
      report: (change) => save((report = { ...report, ...change }), problem),
      // A missing function has its own page.
      problem: (text) => save(report, (problem = missing.length > 0 ? undefined : text)),
    },
  ).run();
}
