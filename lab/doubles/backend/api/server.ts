/** Entry point of the API double, on PORT (8787). Like the app, it has no SIGTERM handler and exits immediately. */
import { hostname } from "node:os";
import { BingxClient } from "../bingx";
import { CRASH_FAULT_DELAY_MS } from "../faults";
import { readBackendSettings, createUniqueProcessName } from "../settings";
import { openBackendStore } from "../open-store";
import { queryRows } from "../store";
import { ApiDouble } from "./app";
import { RequestTracker } from "./request-tracker";

const log = (message: string): void => console.log(`${new Date().toISOString()} api double: ${message}`);

const settings = (() => {
  try {
    return readBackendSettings("api", process.env);
  } catch (error) {
    console.error(`api double: ${error instanceof Error ? error.message : String(error)}`);
    process.exit(1);
  }
})();

if (settings.fault === "crash") {
  setTimeout(() => {
    log("ends on purpose (LAB_FAULT=crash)");
    process.exit(1);
  }, CRASH_FAULT_DELAY_MS);
}

const store = openBackendStore(settings);
/** The store creates its tables at first use. The preload reads them directly, so that must not wait for a request. */
function createTradingTables(): void {
  queryRows(store, "trades", { limit: 1 }).catch(() => setTimeout(createTradingTables, 5_000));
}
if (settings.inPostgres.trading) createTradingTables();

const instance = createUniqueProcessName(hostname(), process.pid);
const double = new ApiDouble({
  settings,
  instance,
  store,
  bingx: new BingxClient(settings.exchange),
  received: new RequestTracker(settings.exchange.baseUrl, instance, fetch),
  now: Date.now,
  uptimeMs: () => process.uptime() * 1_000,
  fetcher: fetch,
  log,
});
const server = Bun.serve({
  port: settings.port,
  hostname: "0.0.0.0",
  // A training request is idle for up to 20 minutes; Bun would close it after 10 s.
  idleTimeout: 0,
  fetch: (request) => double.handle(request),
});
log(
  `version ${settings.version}, listening on ${server.port} as ${instance}${settings.fault === "none" ? "" : `, LAB_FAULT=${settings.fault}`}`,
);
