/** Tests the loop in standby, while it holds the lease, and when it is suspended past its deadline. */
import { settingsWith, TIMING } from "./support/program";
import { createLoopFixture, flushPromises } from "./support/loop-fixture";

afterEach(() => jest.useRealTimers());

test("acquires the lease, starts the worker with its environment, and renews every second", async () => {
  const { startUntilActive, advance, actions, requests, loop } = createLoopFixture();
  await startUntilActive();
  expect(actions).toEqual(['start bun worker.ts {"A":"1"}']);
  expect(requests.map(({ type }) => type)).toEqual(["observe", "create-session", "acquire", "renew"]);
  await advance(5_000);
  expect(requests.filter(({ type }) => type === "renew")).toHaveLength(6);
  expect(loop.counts).toMatchObject({ acquired: 1, start: 1, renewed: 6, kill: 0 });
});

test("in standby, logs what it is waiting for whenever that changes", async () => {
  const { loop, advance, answers, lines } = createLoopFixture();
  const phaseMessages = () => lines.filter(({ event }) => event === "phase").map(({ message }) => message);
  answers.observe = () => ({ type: "observed", owner: "legacy", ownerIndex: 7, holder: null });
  loop.run();
  await advance(3_000);
  answers.observe = () => ({ type: "observed", owner: "nomad", ownerIndex: 8, holder: "s0" });
  await advance(3_000);
  answers.observe = () => ({ type: "observe-failed", why: "Consul gives no usable response" });
  await advance(3_000);
  expect(phaseMessages()).toEqual([
    "standby: the owner is legacy",
    "standby: the lease is held by session s0",
    "standby: Consul gives no usable response",
  ]);
});

test("the lease loop's timer fires once a second in standby, and ten times a second while the lease is held", async () => {
  const { loop, advance, answers } = createLoopFixture();
  let ticks = 0;
  const { dispatch } = loop;
  loop.dispatch = (outcome) => {
    if (outcome.type === "tick") ticks += 1;
    dispatch.call(loop, outcome);
  };
  const free = answers.observe;
  answers.observe = () => ({ type: "observed", owner: "legacy", ownerIndex: 7, holder: null });
  loop.run();
  await advance(5_000);
  expect(ticks).toBeGreaterThanOrEqual(5);
  expect(ticks).toBeLessThanOrEqual(7);
  answers.observe = free;
  // Fast ticks start with the session, because acquiring it cancels standby's longer wait.
  await advance(1_000);
  expect(loop.state.phase).toBe("active");
  ticks = 0;
  await advance(1_000);
  expect(ticks).toBeGreaterThanOrEqual(9);
  expect(ticks).toBeLessThanOrEqual(11);
});

test("when lease renewals get no response, the worker gets SIGTERM after 8 s and is killed after 9 s, and the program returns to standby", async () => {
  const { startUntilActive, advance, actions, answers, loop, lines, exits } = createLoopFixture();
  await startUntilActive();
  answers.renew = () => undefined;
  answers.release = ({ session }) => ({ type: "release-failed", session });
  answers.observe = () => ({ type: "observe-failed", why: "Consul gives no usable response" });
  await advance(7_900);
  expect(actions).toHaveLength(1);
  await advance(100);
  expect(actions.slice(1)).toEqual(["signal SIGTERM"]);
  await advance(900);
  expect(actions.slice(1)).toEqual(["signal SIGTERM"]);
  await advance(100);
  expect(actions.slice(1)).toEqual(["signal SIGTERM", "kill"]);
  await advance(1_100);
  expect(loop.state).toMatchObject({ phase: "standby", session: null, reason: "Consul gives no usable response" });
  expect(loop.counts.kill).toBe(1);
  expect(exits).toEqual([]);
  expect(lines.filter(({ level }) => level === "warning").map(({ message }) => message)).toEqual([
    "active -> draining: no renewal for 8000 ms",
    "draining -> killing: no renewal for 9000 ms",
  ]);
});

test("after the machine is suspended past the lease deadline, the first event kills the worker, even if it is a late successful renewal", async () => {
  const { startUntilActive, advance, suspend, actions, answers, loop } = createLoopFixture();
  await startUntilActive();
  answers.renew = () => undefined;
  await advance(1_000);
  suspend(60_000);
  loop.dispatch({ type: "renewed", session: "s1", sentAt: 1_000, owner: "nomad" });
  expect(actions.slice(1)).toEqual(["kill"]);
});

test("an owner change stops the worker but not the program, and changing back restarts the worker", async () => {
  const { startUntilActive, advance, exitWorker, actions, answers, exits, loop } = createLoopFixture();
  await startUntilActive();
  const mine = answers.renew;
  answers.renew = ({ session }) => ({ type: "renewed", session, sentAt: 0, owner: "legacy" });
  answers.observe = () => ({ type: "observed", owner: "legacy", ownerIndex: 8, holder: null });
  await advance(1_000);
  expect(actions.slice(1)).toEqual(["signal SIGTERM"]);
  await exitWorker(0);
  await advance(3_000);
  expect(loop.state).toMatchObject({ phase: "standby", reason: "the owner is legacy" });
  expect(exits).toEqual([]);
  answers.renew = mine;
  answers.observe = () => ({ type: "observed", owner: "nomad", ownerIndex: 9, holder: null });
  await advance(1_000);
  expect(loop.state.phase).toBe("active");
  expect(loop.counts).toMatchObject({ acquired: 2, start: 2 });
});

test("retries a failed release as soon as Consul responds again", async () => {
  const { startUntilActive, advance, answers, requests, loop } = createLoopFixture();
  await startUntilActive();
  answers.renew = () => undefined;
  answers.release = ({ session }) => ({ type: "release-failed", session });
  answers.destroy = ({ session }) => ({ type: "destroy-failed", session });
  answers.observe = () => ({ type: "observe-failed" });
  await advance(12_000);
  expect(loop.state.phase).toBe("standby");
  answers.release = ({ session }) => ({ type: "released", session });
  answers.destroy = ({ session }) => ({ type: "destroyed", session });
  answers.observe = () => ({
    type: "observed",
    owner: "nomad",
    ownerIndex: 7,
    holder: requests.some(({ type }, i) => type === "release" && i > released) ? null : "s1",
  });
  const released = requests.length;
  answers["create-session"] = () => ({ type: "session-created", session: "s2", sentAt: 12_000 });
  await advance(1_000);
  expect(requests.slice(released).map(({ type }) => type)).toEqual(["observe", "release", "destroy"]);
  expect(requests.slice(released)[1]).toEqual({ type: "release", session: "s1" });
  await advance(1_000);
  expect(loop.state).toMatchObject({ phase: "active", session: "s2" });
});

test("a standby that polls every eight seconds stays healthy between polls", async () => {
  const { loop, advance, answers } = createLoopFixture();
  Object.assign(loop, { settings: settingsWith({ timing: { ...TIMING, renewEveryMs: 8_000 } }) });
  answers.observe = () => ({ type: "observed", owner: "legacy", ownerIndex: 7, holder: null });
  loop.run();
  await advance(7_900);
  expect(loop.health()).toEqual({ ok: true, detail: "standby" });
});

test("is healthy in standby and while active, and unhealthy when the loop stalls or a kill hangs", async () => {
  const { loop, startUntilActive, suspend, advance, containment } = createLoopFixture();
  expect(loop.health()).toEqual({ ok: true, detail: "standby" });
  await startUntilActive();
  expect(loop.health()).toEqual({ ok: true, detail: "active" });
  suspend(5_001);
  expect(loop.health()).toEqual({ ok: false, detail: "the loop has not ticked for 5001 ms" });
  await advance(100);
  containment.killAll = () => new Promise(() => undefined);
  loop.dispatch({ type: "renew-lost", session: "s1" });
  await advance(5_100);
  expect(loop.health()).toEqual({ ok: false, detail: "the worker's processes were killed but are still alive" });
});

test("a draining worker that loses the lease is killed without waiting for its grace period", async () => {
  const { startUntilActive, advance, actions, answers, loop } = createLoopFixture();
  await startUntilActive();
  loop.dispatch({ type: "stop", signal: "SIGTERM" });
  answers.renew = ({ session }) => ({ type: "renew-lost", session });
  await advance(1_000);
  expect(actions.slice(1)).toEqual(["signal SIGTERM", "kill"]);
});

test("the health check tolerates a stalled loop or a hanging kill for five seconds, and does not fail merely because a phase lasts long", async () => {
  const { loop, startUntilActive, suspend, advance, containment } = createLoopFixture();
  await startUntilActive();
  await advance(6_000);
  suspend(5_000);
  expect(loop.health()).toEqual({ ok: true, detail: "active" });
  containment.killAll = () => new Promise(() => undefined);
  loop.dispatch({ type: "renew-lost", session: "s1" });
  await advance(5_000);
  expect(loop.health()).toEqual({ ok: true, detail: "killing" });
});

test("a standby polls Consul at the configured interval even if that is not a whole number of seconds", async () => {
  const { loop, advance, answers, requests, suspend } = createLoopFixture();
  Object.assign(loop, { settings: settingsWith({ timing: { ...TIMING, renewEveryMs: 1_500 } }) });
  answers.observe = () => ({ type: "observed", owner: "legacy", ownerIndex: 7, holder: null });
  suspend(10_000);
  loop.run();
  await advance(1_400);
  expect(requests).toHaveLength(1);
  await advance(100);
  expect(requests).toHaveLength(2);
});

test("each lease phase change is logged once, with the session, the previous phase's duration and the time left until the kill deadline", async () => {
  const { startUntilActive, advance, suspend, answers, lines, loop } = createLoopFixture();
  suspend(300);
  await startUntilActive();
  await advance(2_500);
  answers.observe = () => undefined;
  loop.dispatch({ type: "renew-lost", session: "s1" });
  await advance(100);
  const phases = lines.filter(({ event }) => event === "phase");
  expect(
    phases.map(({ level, message, fields }) => [level, message, fields.session, fields.remainingMs, fields.afterMs]),
  ).toEqual([
    ["info", "standby -> acquiring", null, null, 300],
    ["info", "acquiring -> active", "s1", 9_000, 0],
    ["warning", "active -> killing: the lease was lost", "s1", 8_500, 2_500],
    ["info", "killing -> releasing: the lease was lost", "s1", 8_400, 100],
    ["info", "releasing -> destroying: the lease was lost", "s1", 8_400, 0],
    ["info", "destroying -> standby: the lease was lost", "s1", null, 0],
  ]);
  expect(lines.find(({ event }) => event === "all-dead")?.fields).toEqual({ tookMs: 100 });
});

test("a stop event raised while the lease acquisition is being handled is queued, so the worker is started before it is signalled", async () => {
  const { loop, lines, actions } = createLoopFixture();
  lines.push = ({ fields }) => Number(fields.to === "active" && loop.dispatch({ type: "stop", signal: "SIGTERM" }));
  loop.run();
  await flushPromises();
  expect(actions).toEqual(['start bun worker.ts {"A":"1"}', "signal SIGTERM"]);
});
