/** Tests how the loop exits: on a stop signal, when its worker exits, or after an error. */
import { flushPromises, createLoopFixture } from "./support/loop-fixture";

afterEach(() => jest.useRealTimers());

test("a requested stop drains the worker, releases the lease, destroys the session, and returns the worker's exit code", async () => {
  const { startUntilActive, exitWorker, actions, requests, exits, loop } = createLoopFixture();
  await startUntilActive();
  loop.dispatch({ type: "stop", signal: "SIGINT" });
  expect(actions.slice(1)).toEqual(["signal SIGINT"]);
  await exitWorker(130);
  expect(actions.slice(1)).toEqual(["signal SIGINT", "kill"]);
  expect(requests.map(({ type }) => type).slice(-2)).toEqual(["release", "destroy"]);
  expect(exits).toEqual([130]);
  expect(loop.counts.kill).toBe(0);
});

test("a worker that ignores SIGTERM is killed when its grace period ends", async () => {
  const { startUntilActive, advance, actions, exits, loop } = createLoopFixture();
  await startUntilActive();
  loop.dispatch({ type: "stop", signal: "SIGTERM" });
  await advance(19_900);
  expect(actions.slice(1)).toEqual(["signal SIGTERM"]);
  await advance(100);
  expect(actions.slice(1)).toEqual(["signal SIGTERM", "kill"]);
  await advance(100);
  expect(exits).toEqual([137]);
  expect(loop.counts.kill).toBe(1);
});

test("a worker that exits by itself ends the program, after its remaining processes are killed", async () => {
  const { startUntilActive, exitWorker, actions, exits, requests } = createLoopFixture();
  await startUntilActive();
  await exitWorker(3);
  expect(actions.slice(1)).toEqual(["kill"]);
  expect(requests.map(({ type }) => type).slice(-2)).toEqual(["release", "destroy"]);
  expect(exits).toEqual([3]);
});

test("if the worker cannot be started, the program releases the lease and exits with 126", async () => {
  const { loop, containment, exits, requests, lines } = createLoopFixture();
  containment.start = () => {
    throw new Error("bun cannot be started: no executable file of that name in PATH");
  };
  loop.run();
  await flushPromises();
  expect(requests.map(({ type }) => type)).toEqual([
    "observe",
    "create-session",
    "acquire",
    "renew",
    "release",
    "destroy",
  ]);
  expect([exits, loop.counts.kill]).toEqual([[126], 0]);
  expect(lines).toContainEqual(
    expect.objectContaining({
      level: "error",
      event: "start-failed",
      message: expect.stringContaining("no executable file of that name"),
    }),
  );
  expect(loop.health()).toMatchObject({ ok: false });
});

test.each<[string, (s: ReturnType<typeof createLoopFixture>) => void]>([
  [
    "Consul's client throws",
    ({ answers }) =>
      (answers.renew = () => {
        throw new Error("planted");
      }),
  ],
  ["an answer is none", ({ answers }) => (answers.renew = () => null as never)],
  [
    "a kill fails",
    ({ answers, containment }) => {
      const kill = containment.killAll;
      containment.killAll = () => {
        containment.killAll = kill;
        return Promise.reject(new Error("planted"));
      };
      answers.renew = ({ session }) => ({ type: "renew-lost", session });
    },
  ],
])("when %s, all processes are killed before the program exits with 70", async (_, spoil) => {
  const s = createLoopFixture();
  await s.startUntilActive();
  spoil(s);
  await s.advance(1_000);
  expect(s.actions.at(-1)).toBe("kill");
  expect(s.exits).toEqual([70]);
  expect(s.lines).toContainEqual(expect.objectContaining({ level: "error", event: "internal-error" }));
  const before = s.requests.length;
  await s.advance(5_000);
  expect(s.requests).toHaveLength(before);
  expect(s.loop.health().ok).toBe(false);
});

test("after an internal error, the lease program exits with 70 within about two seconds even if killing the worker hangs", async () => {
  const s = createLoopFixture();
  await s.startUntilActive();
  s.containment.killAll = () => new Promise(() => undefined);
  void s.loop.fail(new Error("planted"));
  await s.advance(1_900);
  expect(s.exits).toEqual([]);
  await s.advance(200);
  expect(s.exits).toEqual([70]);
});

test("signals are forwarded to the worker only while it runs, and a failure to forward one does not end the lease program", async () => {
  const { loop, startUntilActive, actions, containment, exits } = createLoopFixture();
  loop.forwardSignal("SIGHUP");
  expect(actions).toEqual([]);
  await startUntilActive();
  loop.forwardSignal("SIGUSR2");
  expect(actions.slice(1)).toEqual(["signal SIGUSR2"]);
  containment.signal = () => {
    throw Object.assign(new Error("kill ESRCH"), { code: "ESRCH" });
  };
  loop.forwardSignal("SIGUSR1");
  expect(exits).toEqual([]);
  expect(loop.state.phase).toBe("active");
});

test.each<[string, string[], (fixture: ReturnType<typeof createLoopFixture>) => Promise<unknown>]>([
  ["exits when asked", [], ({ exitWorker }) => exitWorker(0)],
  ["ignores the request", ["killing"], ({ advance }) => advance(20_100)],
])("stopping a worker that %s logs a warning on entering exactly these lease phases: %j", async (_, warned, end) => {
  const fixture = createLoopFixture();
  await fixture.startUntilActive();
  fixture.loop.dispatch({ type: "stop", signal: "SIGTERM" });
  await end(fixture);
  expect(fixture.lines.filter(({ level }) => level === "warning").map(({ fields }) => fields.to)).toEqual(warned);
});

test("when the worker is stopped because the owner key changed, the killing phase is logged as a warning even if the worker already exited", async () => {
  const { startUntilActive, exitWorker, answers, lines, loop } = createLoopFixture();
  await startUntilActive();
  answers.observe = () => undefined;
  loop.dispatch({ type: "renewed", session: "s1", sentAt: 0, owner: "legacy" });
  await exitWorker(0);
  expect(lines.find(({ fields }) => fields.to === "killing")?.level).toBe("warning");
});

test("the lease is released once the killed worker's exit is reported, or after waiting one second for that report", async () => {
  const { startUntilActive, advance, containment, loop, lines } = createLoopFixture();
  await startUntilActive();
  containment.killAll = async () => undefined;
  loop.dispatch({ type: "stop", signal: "SIGTERM" });
  loop.dispatch({ type: "renew-lost", session: "s1" });
  await flushPromises();
  await advance(900);
  expect(loop.state.phase).toBe("killing");
  await advance(100);
  loop.forwardSignal("SIGHUP");
  expect([loop.state.phase, loop.child]).toEqual(["done", undefined]);
  expect(lines.at(-1)?.message).toContain("no worker runs");
});

test("a stop signal in standby makes the lease program exit with 0 and stops its periodic timer", () => {
  const { loop, exits, answers } = createLoopFixture();
  answers.observe = () => undefined;
  loop.run();
  loop.dispatch({ type: "stop", signal: "SIGTERM" });
  loop.run();
  const dispatch = jest.spyOn(loop, "dispatch");
  jest.advanceTimersByTime(5_000);
  expect([exits, dispatch.mock.calls]).toEqual([[0], []]);
});

test("after an internal error the lease program exits with 70 even if the kill fails, and ignores later events and errors", async () => {
  const { startUntilActive, containment, loop, exits, actions, lines } = createLoopFixture();
  await startUntilActive();
  containment.killAll = () => Promise.reject(new Error("no /proc"));
  const error = new Error("first");
  await Promise.all([loop.fail(error), loop.fail(new Error("second"))]);
  loop.dispatch({ type: "stop", signal: "SIGTERM" });
  expect([exits, actions.slice(1), loop.health().detail]).toEqual([[70], [], "an internal error; see the log"]);
  expect(lines.slice(-2)).toMatchObject([{ fields: { stack: error.stack } }, { event: "kill-failed" }]);
});
