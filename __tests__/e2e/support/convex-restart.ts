/** Restarts Convex while the API is under load and rows are written, and measures the outage. */
import { setTimeout as pause } from "node:timers/promises";
import { JOBS } from "../../../contracts/services";
import { startLoadTest } from "../../../lab/commands/load/generator";
import { formatLoadTestResult } from "../../../lab/commands/load/tally";
import { insertRow, readRows, ROWS_PER_SECOND } from "./convex-writer";
import { awaitHealthy, RECOVER_WITHIN_S } from "./lab-cli";
import { apiToken, eventually, inTask } from "./lab-fixture";
import { API, requestApi } from "./order-attempts";
import { log } from "./sequence";

/** A route that reads from Convex, and fails with it. Most others fall back to an empty response. */
const CONVEX_ROUTE = "/sync/runs";
const REQUESTS_PER_SECOND = 20;
/** Writes that must be acknowledged before the restart, and again after it. */
const STEADY_WRITES = 40;

/** Returns the start time of the Convex container's first process, in clock ticks since boot. */
const readStartTime = async () => (await inTask(JOBS.convex, "convex", "cat", "/proc/1/stat")).output.split(" ")[21];

/** Runs `restart` under load. Asserts that Convex did restart, and then has every acknowledged row exactly once. */
export async function expectRestartLosesNoWrite(restart: () => Promise<unknown>): Promise<void> {
  await awaitHealthy();
  const [table, startTime, token] = [`restart_${Date.now()}`, await readStartTime(), await apiToken()];
  const stop = new AbortController();
  const { signal } = stop;
  const load = startLoadTest({ url: API, rate: REQUESTS_PER_SECOND, reads: [CONVEX_ROUTE], token, signal });
  const acknowledged: { number: number; at: number }[] = [];
  let sent = 0;
  const writing = (async () => {
    for (; !signal.aborted; await pause(1_000 / ROWS_PER_SECOND)) {
      const number = sent++;
      await insertRow(table, { number }).then(
        () => acknowledged.push({ number, at: Date.now() }),
        () => undefined,
      );
    }
  })();
  const awaitSteadyState = async () => {
    const [writes, reads] = [acknowledged.length, load.currentResult().ok];
    await eventually(RECOVER_WITHIN_S, () => {
      expect(acknowledged.length).toBeGreaterThan(writes + STEADY_WRITES);
      expect(load.currentResult().ok).toBeGreaterThan(reads);
    });
  };
  try {
    await awaitSteadyState();
    await restart();
    await eventually(RECOVER_WITHIN_S, async () => expect(await readStartTime()).not.toBe(startTime));
    await awaitSteadyState();
  } finally {
    stop.abort();
    await writing;
    log(`  API: ${formatLoadTestResult(await load.done)}`);
  }
  const outageMs = Math.max(...acknowledged.slice(1).map(({ at }, index) => at - acknowledged[index].at));
  log(`  outage: no write for ${(outageMs / 1_000).toFixed(1)} s; ${acknowledged.length} of ${sent} acknowledged`);

  const rows = await readRows<{ number: number }>(table);
  const stored = new Set(rows.map(({ number }) => number));
  const lost = acknowledged.filter(({ number }) => !stored.has(number));
  expect({ lost, repeated: rows.length - stored.size }).toEqual({ lost: [], repeated: 0 });
  expect(await requestApi(CONVEX_ROUTE)).toMatchObject({ status: 200, side: "nomad" });
}
