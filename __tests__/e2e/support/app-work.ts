/** The agent, the ingest locks and the candles of the lab's app, whether real or a double. */
import { setTimeout as pause } from "node:timers/promises";
import { DEFAULT_CANDLE_INTERVALS, intervalMs } from "../../../contracts/candle-interval";
import { FRONTEND_PROXY_PREFIX } from "../../../contracts/http";
import { ingestedPairs } from "../../../contracts/markets";
import { JOBS } from "../../../contracts/services";
import { Duration } from "../../../contracts/units";
import { exchangeSymbol } from "../../../lab/doubles/backend/pairs";
import { TRADING_AGENT_API_PATH } from "../../../runtime/guardian/agent-runs";
import { listRecentIngestionRuns, type IngestLock } from "../../../runtime/shared/ingest-locks";
import { INGEST_LOCK_FEED_NAME } from "../../../scripts/data/backfill/market-data";
import { request } from "../../../scripts/systems/http";
import { gvfx, runCli } from "./lab-cli";
import { requestApp, CONVEX, environment, eventually, inMachine, running } from "./lab-fixture";
import { awaitAlert, readAlerts, type ReceivedAlert } from "./received-alerts";
import { log } from "./sequence";

export const EXCHANGE = "http://127.0.0.1:18080";
const PROXY = `http://127.0.0.1:23000${FRONTEND_PROXY_PREFIX}`;
/** The limit for a page after a pause, and for the release of a dead holder's lock. */
export const WITHIN_S = 120;
/** A candle interval that no worker polls. */
const SLOW_INTERVAL = "8h";

/** Calls the API through the frontend, as a browser does. */
export async function callApp(method: string, path: string, body?: object, timeout = Duration.seconds(60)) {
  const response = await fetch(PROXY + path, {
    method,
    signal: AbortSignal.timeout(timeout.milliseconds),
    ...(body && { body: JSON.stringify(body), headers: { "content-type": "application/json" } }),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path} answered ${response.status}: ${text}`);
  return JSON.parse(text);
}

export const readRun = async (): Promise<{ status: string; updated_at: string }> =>
  (await callApp("GET", `${TRADING_AGENT_API_PATH}/runs`))[0];
/** The exit status is 3 if legacy's API was stopped without a cutover. */
export const readTradingStatus = () => gvfx("trading status", { accept: [0, 3] });
export const isAgentPage = ({ kind, severity }: ReceivedAlert) => kind === "agent" && severity === "critical";

/** Asserts that the app's current pause has paged once and in time, and that both status commands name it. */
export async function expectPauseReported(): Promise<void> {
  const pausedAt = new Date((await readRun()).updated_at);
  await awaitAlert(pausedAt, WITHIN_S, isAgentPage);
  expect(await readTradingStatus()).toMatch(/was paused by the app .*\nTo resume it: /);
  const { problems } = JSON.parse((await runCli("status --json", { accept: [1] })).output);
  const reports = problems.filter(({ what }: { what: string }) => what.includes("paused by the app"));
  expect(reports).toMatchObject([{ help: expect.any(String), pages: [expect.stringMatching(/^agent:/)] }]);
  const pages = (await readAlerts(pausedAt)).filter(isAgentPage);
  log(`  paged after ${pages[0]?.afterSeconds} s: ${pages[0]?.summary}`);
  expect(pages).toMatchObject([{ summary: expect.stringMatching(/stale feeds \(.+ Fix: .+ Resume /) }]);
  expect(pages[0].afterSeconds).toBeLessThanOrEqual(WITHIN_S);
  expect((await readRun()).status).toBe("paused");
}

export const listOpenLocks = async () =>
  (await listRecentIngestionRuns(CONVEX)).filter(({ status }) => status === "running");
export const readLockStatus = async ({ id }: IngestLock) =>
  (await listRecentIngestionRuns(CONVEX)).find((run) => run.id === id)?.status;

export const delayBackfill = (ms: number) =>
  request(`${EXCHANGE}/lab/slow-candles?interval=${SLOW_INTERVAL}&ms=${ms}`, { method: "PUT" });

/** Starts a backfill of several minutes from the frontend, and leaves. `delayBackfill(0)` lets it finish. */
export async function startLongBackfill(delayMs: number): Promise<IngestLock> {
  await delayBackfill(delayMs);
  const body = { pairs: ["XAUTUSDT"], intervals: Array(60).fill(SLOW_INTERVAL), max_batches: 1 };
  let lock: IngestLock | undefined;
  // The app skips the call while its worker polls.
  await eventually(WITHIN_S, async () => {
    await callApp("POST", "/ingestion/bingx/backfill", body, Duration.seconds(3)).catch(() => undefined);
    lock = (await listOpenLocks()).find(({ feed, trigger }) => feed === INGEST_LOCK_FEED_NAME && trigger === "manual");
    expect(lock).toBeDefined();
  });
  return lock!;
}

/** Returns the API allocation that holds a lock. */
export async function findHolder({ started_at }: IngestLock) {
  for (const allocation of await running(JOBS.api)) {
    const read = ["docker", "exec", `api-${allocation.ID}`, "sh", "-c", 'cat "$GVFX_WORK_FOLDER"/*.json'];
    if ((await inMachine(allocation.NodeName, ...read)).output.includes(started_at)) return allocation;
  }
  throw new Error("no API allocation reports the lock");
}

export async function killHolderAndExpectRelease(lock: IngestLock): Promise<void> {
  const { NodeName, ID } = await findHolder(lock);
  expect(await readLockStatus(lock)).toBe("running");
  const killedAt = new Date();
  await inMachine(NodeName, "docker", "kill", `api-${ID}`);
  await delayBackfill(0);
  const alerts = await awaitAlert(killedAt, WITHIN_S, ({ kind }) => kind === "ingest-lock");
  const seconds = alerts.find(({ kind }) => kind === "ingest-lock")?.afterSeconds ?? Infinity;
  log(`  the lock was released after ${seconds} s`);
  expect(seconds).toBeLessThanOrEqual(WITHIN_S);
  expect(await readLockStatus(lock)).toBe("abandoned");
  expect((await listOpenLocks()).filter(({ trigger }) => trigger === "manual")).toEqual([]);
}

export async function configureExchange(behavior: object): Promise<void> {
  const { status, text } = await request(`${EXCHANGE}/lab/behavior`, { method: "PUT", body: JSON.stringify(behavior) });
  expect([status, text]).toEqual([200, expect.any(String)]);
}

export async function startPaperAgent(pair: string): Promise<void> {
  const limits = { maxPositionSize: 1, leverageCap: 1, maxDailyLoss: 100, maxDrawdown: 100, maxOpenPositions: 1 };
  const { id: riskLimitSetId } = await callApp("POST", "/risk-limits", { name: "lab", ...limits });
  // A run needs a model version. This one makes no decision, so it is not trained.
  await requestApp("INSERT INTO agent_versions (id, name) VALUES (gen_random_uuid(), 'untrained')");
  await callApp("POST", `${TRADING_AGENT_API_PATH}/start`, {
    mode: "paper",
    pair,
    riskLimitSetId,
    learningEnabled: false,
  });
}

export async function awaitFreshFeeds(pair: string): Promise<void> {
  await eventually(420, async () => {
    await pause(2_000);
    const sources: { enabled: boolean; status: string; last_seen_at: string | null }[] = await callApp(
      "GET",
      `/data-sources/status?pair=${pair}`,
    );
    expect(sources.filter((it) => it.enabled && (it.status !== "ok" || !it.last_seen_at))).toEqual([]);
  });
}

export async function fetchClosedCandles(pair: string, interval: string, from: number, to: number): Promise<string[]> {
  const query = `symbol=${exchangeSymbol(pair)}&interval=${interval}&startTime=${from}&limit=1000`;
  const { data } = JSON.parse((await request(`${EXCHANGE}/openApi/swap/v3/quote/klines?${query}`)).text);
  return (data as Record<string, number>[])
    .filter(({ time }) => time >= from && time + intervalMs(interval) <= to)
    .map(({ time, open, high, low, close, volume }) => [time, open, high, low, close, volume].map(Number).join())
    .sort();
}

/** Returns the exchange's closed candles that are missing or different in the app's database. */
export async function compareCandles(from: number, to: number) {
  const columns = "pair, interval, (extract(epoch FROM open_time) * 1000)::bigint, open, high, low, close, volume";
  const stored = new Set(
    await requestApp(
      `SELECT concat_ws(',', ${columns}) FROM bingx_candles WHERE open_time >= to_timestamp(${from / 1_000})`,
    ),
  );
  const expected: string[] = [];
  for (const pair of ingestedPairs(environment.markets))
    for (const interval of DEFAULT_CANDLE_INTERVALS.filter((it) => intervalMs(it) <= to - from))
      expected.push(...(await fetchClosedCandles(pair, interval, from, to)).map((row) => `${pair},${interval},${row}`));
  return { count: expected.length, wrong: expected.filter((row) => !stored.has(row)) };
}
