/** Tests that two concurrent workers make the guardian set the app's kill switch once and send an alert. */
import { DuplicateWorkerGuard } from "../../runtime/guardian/duplicate-workers";
import type { RollbackTriggerResult, TriggerVerdict } from "../../runtime/guardian/verdict";
import { double, type Double } from "./support/doubles";
import { PageRecorder } from "./support/page-recorder";

let api: Double;
let killSwitch: { on: boolean; reason: string | undefined };
let fails: boolean;
let store: "healthy" | "unreadable" | "read-only";
let alerts: string[];
let guard: DuplicateWorkerGuard;
function createGuard(): DuplicateWorkerGuard {
  let now = 0;
  const { pages } = new PageRecorder(
    () => now,
    ({ severity, summary }) => alerts.push(`${severity}: ${summary}`),
  );
  return new DuplicateWorkerGuard({ api: api.url, readTimeoutMs: 1_000 }, "token", pages, () => (now += 1));
}
beforeEach(async () => {
  [killSwitch, fails, alerts] = [{ on: false, reason: undefined }, false, []];
  store = "healthy";
  api = await double(({ method, path, body }) => {
    if (fails) return { status: 500 };
    if (store === "unreadable") return { status: 200, body: { id: "local-fallback", kill_switch: false } };
    if (store === "read-only" && method === "POST") return { status: 500 };
    if (path === "/agent/config")
      return { status: 200, body: { id: "c1", kill_switch: killSwitch.on, kill_switch_reason: killSwitch.reason } };
    if (path === "/agents") return { status: 200, body: [{ id: "gold" }] };
    if (method !== "POST" || path !== "/agents/gold/kill-switch") return { status: 404 };
    const { enabled, reason } = JSON.parse(body) as { enabled: boolean; reason: string };
    killSwitch = { on: enabled, reason };
    return { status: 200, body: { enabled, reason } };
  });
  guard = createGuard();
});
afterEach(() => api.close());

const resultWithVerdict = (verdict: TriggerVerdict): RollbackTriggerResult => ({
  verdict,
  value: 2,
  answered: 3,
  attempted: 3,
  reason: "2 is more",
});
const countPosts = () => api.requests.filter(({ method }) => method === "POST").length;

test("when two workers run, the guardian sets the kill switch once, and leaves it on after only one worker is left", async () => {
  for (const verdict of ["pass", "fail", "fail", "pass"] as const)
    await guard.check(resultWithVerdict(verdict), "nomad");
  expect([killSwitch.on, countPosts(), alerts.length]).toEqual([true, 1, 2]);
  expect(alerts[0]).toMatch(
    /^critical: TWO WORKERS run .*Trading was halted: the kill switch of gold is on, .*stop the legacy worker/,
  );
  expect(alerts[1]).toMatch(/^warning: One worker runs again\. Trading stays halted/);
});

test("retries if the API does not set the kill switch, and reports the failure once", async () => {
  fails = true;
  await guard.check(resultWithVerdict("fail"), "nomad");
  await guard.check(resultWithVerdict("fail"), "nomad");
  expect(alerts).toEqual([expect.stringContaining("trading could not be halted (GET /agent/config answered 500)")]);
  fails = false;
  await guard.check(resultWithVerdict("fail"), "nomad");
  expect([killSwitch.on, alerts.length]).toEqual([true, 2]);
});

test("if the operator clears the kill switch while two workers run, the guardian sets it again and pages again", async () => {
  await guard.check(resultWithVerdict("fail"), "nomad");
  killSwitch = { on: false, reason: undefined };
  await guard.check(resultWithVerdict("fail"), "nomad");
  expect([killSwitch.on, alerts.length]).toEqual([true, 2]);
});

test("a restarted guardian resolves the two-workers page only after three monitor intervals, the time needed to detect a second worker", async () => {
  let now = 0;
  const recorder = new PageRecorder(
    () => now,
    () => undefined,
  );
  const start = () =>
    new DuplicateWorkerGuard(
      { api: api.url, readTimeoutMs: 1_000, monitorIntervalMs: 300_000 },
      "token",
      recorder.restart(),
      () => now,
    );
  await start().check(resultWithVerdict("fail"), "nomad");
  guard = start();
  const open: string[][] = [];
  for (now of [899_000, 900_000]) {
    await guard.check(resultWithVerdict("pass"), "nomad");
    open.push(recorder.listOpenIds());
  }
  expect(open).toEqual([["two-workers"], []]);
});

test("when two workers are detected, a kill switch that is already on is not set again, and keeps its reason", async () => {
  killSwitch = { on: true, reason: "losing money" };
  await guard.check(resultWithVerdict("fail"), "legacy");
  expect([countPosts(), killSwitch.reason]).toEqual([0, "losing money"]);
});

test("an inconclusive check for duplicate workers neither halts trading nor alerts", async () => {
  await guard.check(undefined, "nomad");
  await guard.check(resultWithVerdict("inconclusive"), "nomad");
  await guard.check({ ...resultWithVerdict("fail"), value: null }, "nomad");
  expect([countPosts(), alerts]).toEqual([0, []]);
});

test("while legacy runs the only worker, the guardian does not read the trading agent's configuration, since a read would create it", async () => {
  await guard.check(resultWithVerdict("pass"), "legacy");
  expect(api.requests).toEqual([]);
});

describe("together with the app's circuit breaker", () => {
  const BREAKER = "account_risk_circuit_breaker";
  const clear = () => (killSwitch = { on: false, reason: undefined });
  const steps = {
    two: () => guard.check(resultWithVerdict("fail"), "nomad"),
    one: () => guard.check(resultWithVerdict("pass"), "nomad"),
    trip: () => (killSwitch = { on: true, reason: BREAKER }),
    cooldown: () => killSwitch.reason === BREAKER && clear(),
    clear,
    restart: () => (guard = createGuard()),
    unreadable: () => (store = "unreadable"),
    readOnly: () => (store = "read-only"),
    healthy: () => (store = "healthy"),
  };

  test.each([
    ["trip two cooldown", true],
    ["two trip two cooldown", true],
    ["two one trip one cooldown", true],
    ["two restart one trip one cooldown", true],
    ["two unreadable one healthy trip one cooldown", true],
    ["two trip readOnly one cooldown healthy one", true],
    ["two clear two", true],
    ["two one clear one", false],
    ["two one clear one trip one cooldown", false],
    ["trip one cooldown one", false],
  ])(
    "after the sequence of worker counts and kill switch events '%s', the kill switch's final state is on = %s",
    async (sequence, halted) => {
      for (const step of sequence.split(" ")) await steps[step as keyof typeof steps]();
      expect(killSwitch.on).toBe(halted);
    },
  );
});
