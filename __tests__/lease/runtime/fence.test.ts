/**
 * Tests the lease program's side of the fence: the deadlines that it sends, and its handling of a fence that is never
 * armed.
 */
import { PassThrough } from "node:stream";
import { KillTimerFence } from "../../../runtime/worker-lease/fence";
import { recordingLog } from "./support/program";
import { flushPromises, createLoopFixture } from "./support/loop-fixture";

afterEach(() => jest.useRealTimers());

const FENCED = { fenced: true };

test("the kill timer (fence) gets its first deadline when the worker starts, counted from when the Consul session was requested", async () => {
  const { startUntilActive, actions } = createLoopFixture(FENCED);
  await startUntilActive();
  expect(actions).toEqual(['start bun worker.ts {"A":"1","FENCE":"1"}', "fence at 9000"]);
});

test("a successful lease renewal extends the kill timer's deadline, and a failed renewal does not", async () => {
  const { startUntilActive, advance, actions, answers } = createLoopFixture(FENCED);
  await startUntilActive();
  await advance(2_000);
  expect(actions.slice(2)).toEqual(["fence at 10000", "fence at 11000"]);
  answers.renew = ({ session }) => ({ type: "renew-failed", session });
  await advance(3_000);
  expect(actions.slice(4)).toEqual([]);
});

test("the kill timer's deadline counts from when the lease renewal was sent, not from when its response arrived", async () => {
  const { startUntilActive, advance, actions, answers } = createLoopFixture(FENCED);
  await startUntilActive();
  answers.renew = ({ session }) => ({ type: "renewed", session, sentAt: 500, owner: "nomad" });
  await advance(1_000);
  expect(actions.at(-1)).toBe("fence at 9500");
});

test("a worker's death by SIGKILL after its lease deadline is attributed to the kill timer, and the lease program returns to standby", async () => {
  const { startUntilActive, advance, suspend, exitWorker, exits, loop, answers } = createLoopFixture(FENCED);
  await startUntilActive();
  await advance(1_000);
  answers.observe = () => ({ type: "observed", owner: "nomad", ownerIndex: 9, holder: "s9" });
  suspend(60_000);
  await exitWorker(137);
  await advance(2_000);
  expect(exits).toEqual([]);
  expect(loop.state).toMatchObject({ phase: "standby", reason: "the lease is held by session s9" });
});

test("when the worker dies by SIGKILL before its lease deadline, as in an out-of-memory kill, the lease program exits with 137", async () => {
  const { startUntilActive, advance, exitWorker, exits } = createLoopFixture(FENCED);
  await startUntilActive();
  await advance(1_000);
  await exitWorker(137);
  await advance(1_000);
  expect(exits).toEqual([137]);
});

test("a worker that does not arm its kill timer (fence) is killed, and the lease program exits with 126", async () => {
  const { startUntilActive, unarmed, advance, actions, exits, lines, loop } = createLoopFixture(FENCED);
  await startUntilActive();
  await unarmed("its fence was not armed");
  await advance(1_000);
  expect(actions).toContain("kill");
  expect(exits).toEqual([126]);
  expect(lines.find(({ event }) => event === "start-failed")?.message).toBe(
    "the worker cannot be started: its fence was not armed. Correct the command or the machine; the lease is released and this program exits",
  );
  expect(loop.health().ok).toBe(false);
});

function createFence({
  path = "/local/worker-lease.mjs",
  boot = () => 1_000_000,
}: { path?: string; boot?: () => number } = {}) {
  const { log, lines } = recordingLog();
  let now = 500;
  const fence = new KillTimerFence({ program: path, now: () => now, log, boot });
  const channel = new PassThrough();
  const writtenDeadlines: string[] = [];
  const write = channel.write.bind(channel);
  channel.write = ((text: string) => (writtenDeadlines.push(text), true)) as typeof channel.write;
  let end: () => void = () => undefined;
  const started = {
    pid: 42,
    exited: new Promise<{ code: number }>((resolve) => (end = () => resolve({ code: 0 }))),
    channel,
  };
  return {
    fence,
    started,
    writtenDeadlines,
    lines,
    sendFromWorker: (text: string) => void write(text),
    end: () => end(),
    at: (ms: number) => (now = ms),
  };
}

test("kill deadlines are sent to the worker as milliseconds since boot, and are never rounded down", () => {
  jest.useFakeTimers();
  const { fence, started, writtenDeadlines, at } = createFence();
  fence.guard(started, 9_500.2, () => undefined);
  at(1_500);
  fence.renew(10_500);
  expect(writtenDeadlines).toEqual(["1009021\n", "1009020\n"]);
});

test("the kill timer (fence) counts as armed once the worker confirms it, and no failure is reported later", async () => {
  jest.useFakeTimers();
  const unarmed: string[] = [];
  const { fence, started, sendFromWorker, lines } = createFence();
  fence.guard(started, 9_500, (why) => unarmed.push(why));
  expect(fence.state).toBe("arming");
  sendFromWorker("armed\n");
  await flushPromises();
  jest.advanceTimersByTime(60_000);
  expect([fence.state, unarmed, lines.map(({ event }) => event)]).toEqual(["armed", [], ["fence-armed"]]);
});

test("the kill timer (fence) is reported as unarmed after 30 s without the worker's confirmation, unless the worker exited", async () => {
  jest.useFakeTimers();
  const unarmed: string[] = [];
  const first = createFence();
  first.fence.guard(first.started, 9_500, (why) => unarmed.push(why));
  jest.advanceTimersByTime(29_999);
  expect(unarmed).toEqual([]);
  jest.advanceTimersByTime(1);
  expect(unarmed).toEqual([expect.stringContaining("not armed within 30 s")]);
  const second = createFence();
  second.fence.guard(second.started, 9_500, (why) => unarmed.push(why));
  second.end();
  await flushPromises();
  jest.advanceTimersByTime(60_000);
  expect([second.fence.state, unarmed.length]).toEqual(["none", 1]);
});

test("adding the kill timer's --preload to the worker's BUN_OPTIONS keeps the options that are already set", () => {
  const { fence } = createFence();
  expect(fence.environment({ A: "1", BUN_OPTIONS: "--smol" })).toEqual({
    A: "1",
    BUN_OPTIONS: "--preload=/local/worker-lease.mjs --smol",
    WORKER_LEASE_FENCE: "3",
  });
  expect(fence.environment({})).toEqual({ BUN_OPTIONS: "--preload=/local/worker-lease.mjs", WORKER_LEASE_FENCE: "3" });
});

test.each([
  [{ path: "/home/a trader/worker-lease.mjs" }, /has a space/],
  [{ boot: () => NaN }, /Mount \/proc/],
  [
    {
      boot: () => {
        throw new Error("ENOENT");
      },
    },
    /Mount \/proc/,
  ],
])(
  "reports why the kill timer (fence) cannot be used when the program's path has a space or /proc is unreadable: %j",
  (parts, why) => {
    expect(createFence(parts).fence.problem()).toMatch(why);
    expect(createFence().fence.problem()).toBeUndefined();
  },
);

test("setting up the kill timer (fence) throws if the worker process has no channel on which to receive deadlines", () => {
  const { fence, started } = createFence();
  expect(() => fence.guard({ ...started, channel: undefined }, 9_500, () => undefined)).toThrow("without the channel");
});

test("the kill timer counts as armed on the worker's first 'armed' message; other messages, repeats and channel errors are ignored", () => {
  jest.useFakeTimers();
  const { fence, started, lines } = createFence();
  expect(fence.state).toBe("none");
  fence.guard(started, 9_500, () => undefined);
  started.channel.emit("data", "other\n");
  started.channel.emit("error", new Error("EPIPE"));
  expect(fence.state).toBe("arming");
  for (let count = 0; count < 2; count++) started.channel.emit("data", "armed\n");
  expect([fence.state, lines.length]).toEqual(["armed", 1]);
});

test("a previous worker's confirmation, exit and timeout do not affect the next worker's kill timer (fence)", async () => {
  jest.useFakeTimers();
  const unarmed: string[] = [];
  const [previous, next] = [createFence(), createFence()];
  const { fence } = previous;
  fence.guard(previous.started, 9_500, () => unarmed.push("previous"));
  fence.guard(next.started, 9_500, () => unarmed.push("next"));
  previous.started.channel.emit("data", "armed\n");
  previous.end();
  await flushPromises();
  jest.advanceTimersByTime(30_000);
  expect([fence.state, unarmed]).toEqual(["arming", ["next"]]);
  next.end();
  await flushPromises();
  fence.renew(10_500);
  expect(next.writtenDeadlines).toHaveLength(1);
});
