/** The decision to roll back, against doubles of Consul, legacy's API and the health observer. */
import { AutoRollback } from "../../runtime/guardian/auto-rollback";
import { CutoverSwitches } from "../../runtime/guardian/cutover-switches";
import type { HealthObserver } from "../../runtime/guardian/observer";
import { ConsulKvDouble } from "../consul/support/kv-double";
import { double, KEYS, type Double } from "./support/doubles";
import { PageRecorder } from "./support/page-recorder";

const NOW = 1_000_000;
const BOTH_MOVES = [`${KEYS.workerOwner}=nobody`, `${KEYS.traffic}=legacy`];

let kv: ConsulKvDouble;
let consul: Double;
let legacy: Double;
let legacyStatus: number;
let claim: string | undefined;

beforeEach(async () => {
  kv = new ConsulKvDouble({ [KEYS.workerOwner]: "nomad", [KEYS.traffic]: "nomad" });
  [legacyStatus, claim] = [200, undefined];
  [consul, legacy] = await Promise.all([double(kv.answer), double(() => ({ status: legacyStatus }))]);
});
afterEach(() => Promise.all([consul.close(), legacy.close()]));

function createRollback(settings: object = {}, dataPlaneDownAt = -Infinity) {
  const switches = new CutoverSwitches({ address: consul.url, token: "token" }, KEYS);
  let claimRead: string | undefined;
  const observerDouble = {
    settings: {
      mode: "act",
      keys: KEYS,
      legacyHealthUrl: legacy.url,
      sources: { probeTimeoutMs: 60_000 },
      ...settings,
    },
    switches,
    dataPlaneDownAt,
    readClaims: async () => void (claimRead = claim),
    claims: { findConflict: () => claimRead },
  } as unknown as HealthObserver;
  const alerts: Record<string, string>[] = [];
  const { pages } = new PageRecorder(
    () => NOW,
    ({ kind, severity, summary }) => alerts.push({ kind, severity, summary }),
  );
  const append = jest.fn();
  const rollback = new AutoRollback(
    observerDouble,
    { now: () => NOW, steadyNow: () => NOW, log: () => undefined },
    pages,
    { append },
  );
  return {
    rollback,
    alerts,
    append,
    runRound: async (...reasons: string[]) => rollback.rollBackIfRequired(reasons, await switches.read()),
    listPages: () => pages.list().map(({ id }) => id),
  };
}

test("an automatic rollback sets the worker owner to nobody and traffic to legacy, and records and alerts on each change", async () => {
  const { rollback, runRound, alerts, append, listPages } = createRollback();
  expect(listPages()).toEqual([]);
  expect(await runRound("a", "b")).toMatchObject({ owner: { value: "nobody" }, traffic: { value: "legacy" } });
  expect([kv.writes, rollback.moves, listPages()]).toEqual([BOTH_MOVES, 2, []]);
  expect(append.mock.calls).toEqual([
    ["rollback", { key: KEYS.workerOwner, from: "nomad", to: "nobody", because: "a; b", mode: "act" }],
    ["rollback", { key: KEYS.traffic, from: "nomad", to: "legacy", because: "a; b", mode: "act" }],
  ]);
  expect(alerts).toEqual([
    { kind: "rollback", severity: "critical", summary: expect.stringContaining("Start the legacy worker") },
    { kind: "rollback", severity: "critical", summary: expect.stringContaining("Traffic now goes to legacy") },
  ]);
});

test.each([
  ["no trigger fails", "nomad", []],
  ["legacy owns the worker", "legacy", ["errors"]],
  ["the operator has set the owner to nobody", "nobody", ["errors"]],
])("the guardian does not probe legacy, roll back or alert while %s", async (_title, owner, reasons) => {
  kv.set(KEYS.workerOwner, owner);
  const { runRound, alerts } = createRollback();
  expect(await runRound(...reasons)).toBeUndefined();
  expect([legacy.requests, kv.writes, alerts]).toEqual([[], [], []]);
});

test("no rollback happens before the worker owner and traffic keys have been read from Consul", async () => {
  expect(await createRollback().rollback.rollBackIfRequired(["errors"], undefined)).toBeUndefined();
  expect(kv.writes).toEqual([]);
});

test("a rollback is not reported as complete if another client changes the worker owner or traffic key concurrently", async () => {
  kv.beforeWrite = (key) => kv.set(key, "legacy");
  const { runRound, alerts } = createRollback();
  expect([await runRound("errors"), alerts]).toEqual([undefined, []]);
});

test("a rollback waits, with one warning per reason, while legacy's API is down or a restore runs, and starts once both have cleared", async () => {
  const { runRound, alerts, listPages } = createRollback();
  legacyStatus = 503;
  await runRound("errors");
  await runRound("errors");
  claim = "a restore is running";
  expect(await runRound("errors")).toBeUndefined();
  expect([kv.writes, listPages()]).toEqual([[], ["rollback-withheld"]]);
  expect(alerts).toEqual([
    { kind: "rollback-withheld", severity: "warning", summary: expect.stringContaining("legacy's API is down") },
    { kind: "rollback-withheld", severity: "warning", summary: expect.stringContaining(claim) },
  ]);
  [legacyStatus, claim] = [200, undefined];
  await runRound("errors");
  await runRound("errors");
  expect([kv.writes, listPages()]).toEqual([BOTH_MOVES, []]);
  expect(alerts.slice(2).map(({ kind }) => kind)).toEqual(["rollback", "rollback", "rollback-withheld"]);
});

test("there is no rollback to a retired legacy host, and the alert is resolved once the rollback condition clears", async () => {
  const { runRound, alerts, listPages } = createRollback({ legacyHealthUrl: undefined });
  await runRound("errors");
  expect([kv.writes, alerts.map(({ summary }) => summary)]).toEqual([[], [expect.stringContaining("retired")]]);
  await runRound();
  expect(listPages()).toEqual([]);
});

test("a rollback that fails midway alerts once, and is completed later even if the rollback condition has cleared", async () => {
  const { runRound, alerts, append, listPages } = createRollback();
  kv.outage = ({ method, path }) => method === "PUT" && path.endsWith(KEYS.traffic);
  expect([await runRound("errors"), await runRound("errors")]).toEqual([undefined, undefined]);
  expect(alerts.slice(1)).toMatchObject([{ kind: "rollback-failed", severity: "critical" }]);
  expect(listPages()).toEqual(["rollback-failed"]);
  kv.outage = undefined;
  await runRound();
  expect(kv.writes).toEqual(BOTH_MOVES);
  expect(append.mock.lastCall[1].because).toContain("interrupted");
  await runRound();
  expect(listPages()).toEqual([]);
});

test.each([
  ["an error from 30 s after a data plane outage does not require", 30_000, true, false],
  ["a later error requires", 30_001, true, true],
  ["a later success does not require", 30_001, false, false],
])(
  "when deciding on an automatic rollback from API probes, %s a rollback",
  (_title, sinceOutageMs, error, isRequired) => {
    const trigger = { windowMs: 300_000, threshold: 0, minimumSamples: 1, missingData: "inconclusive" } as const;
    const { rollback } = createRollback({}, NOW - sinceOutageMs);
    expect(rollback.isRollbackRequired(trigger, [{ at: NOW, error }])).toBe(isRequired);
  },
);

test.each([
  [{ mode: "act" }, /^The guardian rolls back/],
  [{ mode: "advise" }, /Fix: gvfx cutover roll-back$/],
  [{ legacyHealthUrl: undefined }, /^$/],
])(
  "with the settings %j, the alert says who performs the rollback: the guardian, the operator or nobody",
  (settings, advice) => {
    expect(createRollback(settings).rollback.formatAdvice()).toMatch(advice);
  },
);
