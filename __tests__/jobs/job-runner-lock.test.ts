/** The job runner's lock, with a fake clock and a double of its Postgres session. */
import { install, type Clock } from "@sinonjs/fake-timers";
import { acquireRunLock } from "../../runtime/job-runner/run-lock";
import type { PostgresSession } from "../../runtime/job-runner/session";

let clock: Clock;
let postgres: "free" | "locked" | "unresponsive" | "disconnected";
let idleTimeoutMs: number;
let onLost: jest.Mock;
let log: jest.SpyInstance;

const sessionDouble: PostgresSession = {
  async unsafe(query) {
    if (postgres === "unresponsive") return new Promise(() => undefined);
    if (postgres === "disconnected") throw new Error("connection closed");
    idleTimeoutMs = Number(/idle_session_timeout = (\d+)/.exec(query)?.[1] ?? idleTimeoutMs);
    return [{ locked: postgres === "free" }];
  },
};

beforeEach(() => {
  clock = install({ toFake: ["setTimeout", "setInterval"] });
  [postgres, idleTimeoutMs, onLost] = ["free", 0, jest.fn()];
  log = jest.spyOn(console, "error").mockImplementation(() => undefined);
});
afterEach(() => {
  clock.uninstall();
  log.mockRestore();
});

/** Requests the lock, and returns a function that tells whether it is held. */
async function requestLock(): Promise<() => boolean> {
  let isHeld = false;
  void acquireRunLock(sessionDouble, "job", onLost).then(() => (isHeld = true));
  await clock.tickAsync(0);
  return () => isHeld;
}

test("a job run keeps its Postgres advisory lock for as long as Postgres responds", async () => {
  const isHeld = await requestLock();
  await clock.tickAsync(300_000);
  expect([isHeld(), onLost.mock.calls, log.mock.calls]).toEqual([true, [], []]);
});

test("a job run waits indefinitely for the previous run's lock, and logs only once that it is waiting", async () => {
  postgres = "locked";
  const isHeld = await requestLock();
  expect(log).toHaveBeenCalledTimes(1);
  await clock.tickAsync(120_000);
  expect([isHeld(), onLost.mock.calls, log.mock.calls.length]).toEqual([false, [], 1]);
  postgres = "free";
  await clock.tickAsync(2_000);
  expect(isHeld()).toBe(true);
});

test("a job run treats its lock as lost 30 s after Postgres last responded, well before Postgres would release the lock", async () => {
  await requestLock();
  await clock.tickAsync(10_000);
  postgres = "unresponsive";
  await clock.tickAsync(29_999);
  expect(onLost).not.toHaveBeenCalled();
  await clock.tickAsync(1);
  expect(onLost).toHaveBeenCalledTimes(1);
  expect(idleTimeoutMs).toBeGreaterThanOrEqual(60_000);
});

test("a job run treats its lock as lost at its next query after the Postgres connection fails", async () => {
  await requestLock();
  postgres = "disconnected";
  await clock.tickAsync(2_000);
  expect(onLost).toHaveBeenCalledTimes(1);
});
