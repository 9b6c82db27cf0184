/**
 * Bun preloads this module into each process of the API, the worker and declared jobs, including a script that the operator
 * starts there. See docs/decisions/0006-preload-and-market-data.md.
 */
import { resolve } from "node:path";
import { isMainThread } from "node:worker_threads";
import { MARKET_CORRECTIONS_ENV_VARIABLE } from "../../contracts/market-data-report";
import { guardBunServers } from "../shared/browser-guard";
import {
  APP_STATUS_DIR_ENV_VARIABLE,
  WORKER_ENTRY_POINT_ENV_VARIABLE,
  writeAppProcessStatus,
  type AppStatusReport,
} from "../shared/work-report";
import { wrapApiHandler, type RequestHandler } from "./api-handler";
import { readAppPositionsAndOrders } from "./app-books";
import { wrapFetchWithCircuitBreaker } from "./app-requests";
import { ExchangeCircuitBreaker } from "./exchange-gate";
import { startTcpKeepaliveTuning } from "./keepalive";
import { IngestLockTracker } from "./lock-tracker";
import { findSettingsWithMissingFiles } from "./missing-files";
import { createPositionsReader, servePositions } from "./positions";
import { wrapFetchWithTelegramLock } from "./telegram-lock";
import { blockWorkerEntryPoint } from "./worker-guard";
import { runWorkerMarketDataTasks } from "./worker-upkeep";

declare const Bun: { main: string; serve: (options: { fetch?: RequestHandler }) => unknown };

function install(folder: string): void {
  const isApi = Bun.main.endsWith("/src/api/server.ts");
  const isWorker = Bun.main === resolve(process.env[WORKER_ENTRY_POINT_ENV_VARIABLE] ?? "");
  const record: AppStatusReport = { held: [], dropped: [], acquiring: [], problems: {} };
  const save = (change: Partial<AppStatusReport>): void => writeAppProcessStatus(folder, Object.assign(record, change));

  const isCorrecting = process.env[MARKET_CORRECTIONS_ENV_VARIABLE] !== "off";
  const { TELEGRAM_SESSION, TIMESCALE_URL } = process.env;
  const tracked = new IngestLockTracker(isWorker, save).wrap(fetch);
  const send = TELEGRAM_SESSION && TIMESCALE_URL ? wrapFetchWithTelegramLock(tracked, TIMESCALE_URL) : tracked;
  const gate = new ExchangeCircuitBreaker();
  globalThis.fetch = Object.assign(
    isApi || isWorker ? wrapFetchWithCircuitBreaker(send, gate, isCorrecting) : send,
    fetch,
  );
  // The API has no stream, and its connections carry orders.
  startTcpKeepaliveTuning(!isApi);
  // Install the guard first, so that it also covers the routes that are added to the API below.
  guardBunServers(Bun);
  if (!isApi && !isWorker) return;

  const problems = findSettingsWithMissingFiles(process.env);
  save({ problems });
  if (isWorker)
    void runWorkerMarketDataTasks({
      entry: Bun.main,
      isCorrecting,
      send,
      gate,
      save: (marketData, candles) => save({ marketData, problems: { ...problems, ...(candles && { candles }) } }),
    });
  else {
    const { serve } = Bun;
    const readPositions = createPositionsReader(process.env, send, readAppPositionsAndOrders, gate);
    const wrap = (handle: RequestHandler): RequestHandler =>
      wrapApiHandler(servePositions(handle, readPositions, process.env.API_TOKEN), folder);
    Bun.serve = (options) => serve({ ...options, fetch: options.fetch && wrap(options.fetch) });
  }
}

const workFolder = process.env[APP_STATUS_DIR_ENV_VARIABLE];
if (isMainThread && workFolder) install(workFolder);
if (process.env.GVFX_JOB) blockWorkerEntryPoint();
