/**
 * Entry point of the worker double. Like the app, it has no SIGTERM handler and exits immediately, even during a write.
 */
import { hostname } from "node:os";
import { gunzipSync } from "node:zlib";
import { createMonotonicClock } from "../../clock";
import { BingxClient } from "../bingx";
import { CRASH_FAULT_DELAY_MS, FaultInjector } from "../faults";
import { readBackendSettings, createUniqueProcessName } from "../settings";
import { openBackendStore } from "../open-store";
import { omitAliasPairs } from "../pairs";
import { runDataSourceMonitor } from "../source-status";
import { IngestionWriter } from "./ingestion";
import { formatWorkerMetrics } from "./metrics";
import { RestFeedPoller } from "./rest-cycle";
import { PeriodicOrderPlacer } from "./periodic-orders";
import { subscriptionTopics, MarketStreamParser, type FeedRows } from "./stream";
import { HEARTBEAT_TICK_INTERVAL_MS, HeartbeatTickLog, heartbeatLogFolder } from "./tick-log";

const log = (message: string): void => console.log(`${new Date().toISOString()} worker double: ${message}`);

const settings = (() => {
  try {
    return readBackendSettings("worker", process.env);
  } catch (error) {
    console.error(`worker double: ${error instanceof Error ? error.message : String(error)}`);
    process.exit(1);
  }
})();

if (settings.fault === "crash") {
  setTimeout(() => {
    log("ends on purpose (LAB_FAULT=crash)");
    process.exit(1);
  }, CRASH_FAULT_DELAY_MS);
}

const instance = createUniqueProcessName(hostname(), process.pid);
const job = process.env.NOMAD_JOB_ID ?? "";
const monotonic = await createMonotonicClock();
let socket: WebSocket | undefined;

// Start the heartbeat log before anything else: a worker counts as running as soon as its process starts.
const tickLogFolder = heartbeatLogFolder(process.env);
if (tickLogFolder) {
  try {
    const ticks = new HeartbeatTickLog(tickLogFolder, job, instance, monotonic, Date.now);
    const tick = (): void => {
      ticks.tick();
      sendHeartbeat();
    };
    tick();
    setInterval(tick, HEARTBEAT_TICK_INTERVAL_MS);
  } catch (error) {
    log(
      `cannot write ticks, so a drill does not see this worker: ${error instanceof Error ? error.message : String(error)}`,
    );
  }
}

/**
 * Sends a heartbeat to the exchange double. It carries the send time, because it may stay buffered until after the
 * worker has died.
 */
function sendHeartbeat(): void {
  if (socket?.readyState === WebSocket.OPEN)
    socket.send(JSON.stringify({ reqType: "tick", instance, job, at: monotonic() }));
}

const pairs = omitAliasPairs(settings.pairs);
const store = openBackendStore(settings);
const cycle = new RestFeedPoller(
  new BingxClient(settings.exchange),
  pairs,
  settings.intervals,
  settings.backfill,
  Date.now,
);
const ingestion = new IngestionWriter(
  store,
  instance,
  pairs,
  (from) => cycle.prepare(from),
  Date.now,
  log,
  settings.runTimeoutMinutes * 60_000,
);
const reader = new MarketStreamParser(pairs, (pair) => ingestion.indexPrices.get(pair));
const topics = subscriptionTopics(pairs, settings.intervals, settings.webSocket.depthLevel);
let reconnectMs = settings.webSocket.reconnectMinMs;

/** Buffers rows for the database, or drops them if LAB_SINK is `none`. */
function ingestRows({ feed, rows }: FeedRows): void {
  if (settings.sink === "convex") ingestion.bufferRows(feed, rows);
}

function decodeMessage(data: unknown): string {
  return typeof data === "string" ? data : gunzipSync(new Uint8Array(data as ArrayBuffer)).toString("utf8");
}

function connectStream(): void {
  const opened = new WebSocket(settings.webSocket.url);
  socket = opened;
  opened.binaryType = "arraybuffer";
  opened.addEventListener("open", () => {
    reconnectMs = settings.webSocket.reconnectMinMs;
    log(`stream connected, ${topics.length} topics`);
    sendHeartbeat();
    for (const dataType of topics) opened.send(JSON.stringify({ id: crypto.randomUUID(), reqType: "sub", dataType }));
  });
  opened.addEventListener("message", ({ data }) => {
    const text = decodeMessage(data);
    if (text === "Ping") return opened.send("Pong");
    const arrived = reader.read(text);
    if (arrived?.feed === "candles") cycle.recordCandles(arrived.rows);
    if (arrived) ingestRows(arrived);
  });
  // No error handler is needed: a close event follows every error.
  opened.addEventListener("close", () => {
    log(`stream closed, again in ${reconnectMs} ms`);
    setTimeout(connectStream, reconnectMs);
    reconnectMs = Math.min(reconnectMs * 2, settings.webSocket.reconnectMaxMs);
  });
}

let pollInProgress = false;
async function pollNextFeed(): Promise<void> {
  if (pollInProgress) {
    ingestion.counts.lateSteps += 1;
    return;
  }
  pollInProgress = true;
  try {
    if (ingestion.mayPoll) ingestRows(await cycle.step());
  } catch (error) {
    if (ingestion.counts.restFailures++ % 100 === 0)
      log(
        `REST failed (${ingestion.counts.restFailures} times so far): ${error instanceof Error ? error.message : String(error)}`,
      );
  } finally {
    pollInProgress = false;
  }
}

log(`version ${settings.version}, ${pairs.length} pairs, a step every ${settings.ingestIntervalMs} ms, as ${instance}`);
if (settings.webSocket.enabled) connectStream();
setInterval(() => {
  void pollNextFeed();
  ingestion.tick();
}, settings.ingestIntervalMs);
if (settings.sink === "convex") {
  setInterval(() => void ingestion.flush(), settings.webSocket.flushMs);
  setInterval(() => {
    runDataSourceMonitor(store, pairs, Date.now()).catch((error) => log(`monitor failed: ${String(error)}`));
  }, settings.monitorIntervalMinutes * 60_000);
}
if (job) {
  const fetchWithInstanceName = ((url: string, init: RequestInit = {}) =>
    fetch(url, {
      ...init,
      headers: { ...(init.headers as Record<string, string>), "user-agent": instance },
    })) as typeof fetch;
  const switchUrl = new URL("/lab/worker-orders", settings.exchange.baseUrl);
  const areOrdersEnabled = async (): Promise<boolean> =>
    (await (await fetch(switchUrl, { signal: AbortSignal.timeout(5_000) })).json()) === true;
  const orders = new PeriodicOrderPlacer(
    new BingxClient(settings.exchange, fetchWithInstanceName),
    job,
    monotonic,
    areOrdersEnabled,
  );
  setInterval(() => void orders.step(), HEARTBEAT_TICK_INTERVAL_MS);
}

if (settings.metricsPort > 0) {
  const faults = new FaultInjector(settings.fault, "/metrics");
  Bun.serve({
    port: settings.metricsPort,
    hostname: "0.0.0.0",
    fetch(request) {
      const path = new URL(request.url).pathname.replace(/\/$/, "");
      const headers = { "x-gvfx-double": "worker", "x-gvfx-double-version": settings.version };
      const failed = faults.injectedStatus(path, process.uptime() * 1_000);
      if (failed)
        return new Response(`the double of the worker fails on purpose (LAB_FAULT=${settings.fault})\n`, {
          status: failed,
          headers,
        });
      if (path !== "/metrics") return new Response("Not Found", { status: 404, headers });
      return new Response(formatWorkerMetrics(settings.metricsPrefix, instance, ingestion), {
        headers: { ...headers, "content-type": "text/plain; version=0.0.4; charset=utf-8" },
      });
    },
  });
}
