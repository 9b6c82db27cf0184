/**
 * Runs the platform's market data tasks (polling, correction, comparison and repair) inside the worker's process, where
 * they run under the lease and share the database pool.
 */
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import { DEFAULT_CANDLE_INTERVALS, intervalMs } from "../../contracts/candle-interval";
import { FLUSH_INTERVAL_ENV_VARIABLE, type MarketDataReport } from "../../contracts/market-data-report";
import { MARKET_DATA_REPAIR_ENV_VARIABLE } from "../shared/work-report";
import { createAppModuleExportLoader, loadAppFunctions, type AppMarketDataFunctions } from "./app-functions";
import { wrapWebSocketToReportOutages } from "./app-requests";
import { MarketDataSpotChecker } from "./comparison";
import { pollFeedsWhenDue } from "./due-polls";
import { EXCHANGE_URL, ExchangeClient } from "./exchange-client";
import type { ExchangeCircuitBreaker } from "./exchange-gate";
import { keepFundingRatesCurrent } from "./funding-repair";
import { resolveFilledCandleGapEvents } from "./gap-events";
import { CandleTimestampCorrector } from "./kline-correction";
import type { Fetch } from "./lock-tracker";
import { MarketDataChecks } from "./market-data-checks";
import { MarketDataRepair } from "./market-data-repair";
import { MINUTE_MS, sleepUnref } from "./time";

/** Delay before the app's functions are imported, so that the app loads its own modules first. */
const START_PAUSE_MS = 3_000;
/** Delay before the first comparison, so that the exchange's stream has written some rows. */
const FIRST_CHECK_PAUSE_MS = 12_000;
const FAULTS_REPORTED_EVERY_MS = 5_000;

interface UpkeepOptions {
  /** Path of the app's src/jobs/worker.ts. */
  entry: string;
  isCorrecting: boolean;
  /** The original `fetch`, which bypasses ExchangeCircuitBreaker. */
  send: Fetch;
  gate: ExchangeCircuitBreaker;
  /** Persists the market data report after each change. `problem` is an alert message for the operator. */
  save(report: MarketDataReport, problem: string | undefined): void;
}

function readList(key: string): string[] | undefined {
  const items = (process.env[key] ?? "").split(",").flatMap((item) => item.trim() || []);
  return items.length > 0 ? [...new Set(items)] : undefined;
}

/** Wraps the global WebSocket synchronously, and then runs the market data tasks until the process exits. */
export async function runWorkerMarketDataTasks({
  entry,
  isCorrecting,
  send,
  gate,
  save,
}: UpkeepOptions): Promise<never> {
  const { env } = process;
  const pairs = readList("BINGX_MARKET_DATA_PAIRS") ?? [];
  const intervals = (readList("BINGX_MARKET_DATA_INTERVALS") ?? DEFAULT_CANDLE_INTERVALS)
    .filter((interval) => /^[1-9]\d?[mhdwM]$/.test(interval))
    .toSorted((a, b) => intervalMs(a) - intervalMs(b));
  const flushMs = Math.max(5_000, 2 * Number(env[FLUSH_INTERVAL_ENV_VARIABLE] ?? 0));
  const klines = new CandleTimestampCorrector(intervals[0]);
  const isRepairing = env[MARKET_DATA_REPAIR_ENV_VARIABLE] !== "off";
  globalThis.WebSocket = wrapWebSocketToReportOutages(isCorrecting ? klines.wrap(WebSocket) : WebSocket, gate);
  let report: MarketDataReport = {
    startedAt: Date.now(),
    missing: [],
    isPaused: false,
    ...(!isRepairing && { isRepairOff: true }),
  };
  let problem: string | undefined;
  save(report, problem);

  await sleepUnref(START_PAUSE_MS);
  const load = createAppModuleExportLoader(entry);
  const { app, missing } = await loadAppFunctions(load);
  const update = (change: Partial<MarketDataReport>): void => save((report = { ...report, ...change }), problem);
  update({ missing });
  const createClient = (): ExchangeClient => new ExchangeClient(env.BINGX_BASE_URL ?? EXCHANGE_URL, send, gate);
  if (isCorrecting) void klines.decide(load, app, pairs, flushMs);
  // Poll during an exchange ban only if `isCorrecting`: the circuit breaker then blocks just the banned endpoint.
  void pollFeedsWhenDue(app, () => isCorrecting || !gate.isBanned());
  setInterval(() => {
    const exchangeFaults = gate.listFaults().map((fault) => ({ ...fault, pair: findPair(app, pairs, fault.symbol) }));
    if (JSON.stringify(exchangeFaults) !== JSON.stringify(report.exchangeFaults ?? [])) update({ exchangeFaults });
  }, FAULTS_REPORTED_EVERY_MS).unref();

  await sleepUnref(FIRST_CHECK_PAUSE_MS);
  if (isCorrecting) void keepFundingRatesCurrent(app, createClient(), pairs);
  const exchange = createClient();
  return new MarketDataChecks(
    app,
    new MarketDataSpotChecker(pairs, intervals, app, exchange, flushMs, isRepairing),
    isRepairing ? new MarketDataRepair(pairs, intervals, app, exchange) : undefined,
    Number(env.BINGX_MARKET_DATA_INTERVAL_MIN ?? 1) * MINUTE_MS,
    {
      report: update,
      // Suppress the overdue-check alert if a required app function is missing, because that has its own alert.
      problem: (text) => save(report, (problem = missing.length > 0 ? undefined : text)),
    },
    // The app keeps gap events only in Postgres.
    async () =>
      isStoredInPostgres(env as Record<string, string>, POSTGRES_STORAGE_FLAGS.trading)
        ? resolveFilledCandleGapEvents(app, pairs, intervals, isRepairing)
        : [],
  ).run();
}

/**
 * Returns the app's trading pair for an exchange symbol. Returns undefined if the app lacks `toBingxSymbol`, because
 * throwing would crash the worker.
 */
function findPair(
  app: AppMarketDataFunctions,
  pairs: readonly string[],
  symbol: string | undefined,
): string | undefined {
  try {
    return pairs.find((pair) => app.toBingxSymbol(pair) === symbol);
  } catch {
    return undefined;
  }
}
