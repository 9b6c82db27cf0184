/**
 * Runs whole procedures on the clients' double: a planted fault for each gate, a kill at each call, and a rollback from
 * each.
 */
import type { CheckOutcome } from "../../../scripts/command/outcome";
import { ClientsDouble } from "./support/clients-double";
import { MemoryLedger } from "./support/memory-ledger";
import { Operator } from "./support/operator";
import { all, FORWARD, order, perform, SETTINGS } from "./support/procedure";

let ledger: MemoryLedger;
let clients: ClientsDouble;
beforeEach(() => {
  ledger = new MemoryLedger();
  clients = new ClientsDouble();
});

const FAIL: CheckOutcome = { verdict: "fail", detail: "planted", fix: "fix it" };
const LEGACY_SERVES = { owner: "legacy", traffic: "legacy", sections: "closed" };
const NOMAD_SERVES = { owner: "nomad", traffic: "nomad", sections: "open" };
/**
 * Returns the switches and the running processes. Before the worker is handed over, only the legacy worker may change.
 */
const atLegacy = () => [clients.switches(), [...clients.running].sort()];

test("a cutover without faults finishes", async () => {
  expect(await perform(ledger, clients)).toEqual({ outcome: "finished" });
  expect(await clients.switches()).toEqual(NOMAD_SERVES);
  expect(clients.changes).toEqual([
    "guard installed",
    "legacy worker stopped",
    "owner nomad",
    "thresholds set",
    "traffic nomad",
    "sections open",
    "legacy frontend stopped",
    "legacy api stopped",
  ]);
  expect([clients.most, clients.watchEvidence]).toEqual([1, "pass"]);
});

test("a cutover and its rollback can be repeated, and legacy serves again after a rollback with or without undoing the data move", async () => {
  for (const data of [false, true]) {
    const began = clients.now;
    expect(await perform(ledger, clients)).toEqual({ outcome: "finished" });
    // The second watch lasts as long as the first.
    expect(clients.now - began).toBe(SETTINGS.watch.milliseconds);
    expect(await perform(ledger, clients, "roll-back", { data })).toEqual({ outcome: "finished" });
    expect(await clients.switches()).toEqual(LEGACY_SERVES);
    expect([...clients.running].sort()).toEqual(["api", "frontend", "worker"]);
  }
  expect([clients.most, clients.watchEvidence]).toEqual([1, "none"]);
});

describe("each step's check stops the cutover before any harm is done", () => {
  /** The step that must stop the cutover, the fault's name, the fault, and the changes that are allowed by then. */
  const faults: readonly (readonly [string, string, (clients: ClientsDouble) => void, readonly string[]])[] = [
    ["preflight", "a node is unhealthy", (w) => (w.planted.doctor = FAIL), []],
    [
      "deployed",
      "a stack has a pending change",
      (w) =>
        (w.planted.plans = new Map([
          ["foundation", "empty"],
          ["app", "changes"],
        ])),
      [],
    ],
    [
      "deployed",
      "a stack cannot be planned",
      (w) => (w.planted.plans = new Map([["foundation", { problem: "no token" }]])),
      [],
    ],
    [
      "data",
      "the evidence was withdrawn",
      (w) => (w.planted.dataMove = { verdict: "fail", snapshot: "legacy.zip" }),
      [],
    ],
    [
      "data",
      "a legacy process has another Convex",
      (w) => (w.planted.convexUrls = new Map([["api", "http://127.0.0.1:3210"]])),
      [],
    ],
    [
      "data",
      "it is not shown which Convex legacy has",
      (w) => (w.planted.convexUrls = new Map([["api", "unknown"]])),
      [],
    ],
    ["data", "the snapshot is gone", (w) => (w.planted.snapshotKept = false), []],
    ["smoke", "the new stack answers wrong", (w) => (w.planted.smoke = FAIL), []],
    ["feeds", "a pair lacks a feed", (w) => (w.planted.feeds = FAIL), []],
    [
      "guard-legacy",
      "a worker that no pid file names",
      (w) => (w.planted.legacyWorker = { foreign: ["process 9"] }),
      [],
    ],
    [
      "guard-legacy",
      "the pid file names somebody else",
      (w) => (w.planted.legacyWorker = { running: "process 9 (sshd)", ours: false }),
      [],
    ],
    [
      "guard-legacy",
      "a start is not refused",
      (w) => (w.planted.guardGaps = ["bunfig.toml is your own"]),
      ["guard installed"],
    ],
    [
      "thresholds",
      "the app ignores a threshold",
      (w) => (w.planted.ignoresThresholds = true),
      ["guard installed", "legacy worker stopped", "owner nomad"],
    ],
    [
      "stop-legacy-worker",
      "something starts it again",
      (w) => (w.planted.restarts = true),
      ["guard installed", "legacy worker stopped"],
    ],
    [
      "give-worker",
      "nobody takes the lease",
      (w) => (w.planted.notTaken = true),
      ["guard installed", "legacy worker stopped", "owner nomad"],
    ],
    [
      "one-writer",
      "two workers",
      (w) =>
        (w.planted.writers = {
          seen: [
            { side: "nomad", where: "server-1", exchangeSockets: 1 },
            { side: "legacy", where: "legacy", exchangeSockets: 1 },
          ],
        }),
      ["guard installed", "legacy worker stopped", "owner nomad"],
    ],
    [
      "one-writer",
      "a machine is not seen",
      (w) => (w.planted.writers = { hidden: ["server-2: no route"] }),
      ["guard installed", "legacy worker stopped", "owner nomad"],
    ],
    [
      "coverage",
      "a gap stays",
      (w) => (w.planted.coverage = FAIL),
      ["guard installed", "legacy worker stopped", "owner nomad"],
    ],
    [
      "switch-traffic",
      "requests land elsewhere",
      (w) => (w.planted.traffic = { requests: 200, failed: 0, bySide: { nomad: 100, legacy: 100 } }),
      ["guard installed", "legacy worker stopped", "owner nomad", "thresholds set", "traffic nomad"],
    ],
    [
      "switch-traffic",
      "requests fail",
      (w) => (w.planted.traffic = { requests: 200, failed: 1, bySide: { nomad: 199, legacy: 0 } }),
      ["guard installed", "legacy worker stopped", "owner nomad", "thresholds set", "traffic nomad"],
    ],
    [
      "switch-traffic",
      "none was made",
      (w) => (w.planted.traffic = { requests: 0, failed: 0, bySide: { nomad: 0, legacy: 0 } }),
      ["guard installed", "legacy worker stopped", "owner nomad", "thresholds set", "traffic nomad"],
    ],
    [
      "open-sections",
      "a pair is missing",
      (w) => (w.planted.sections = FAIL),
      ["guard installed", "legacy worker stopped", "owner nomad", "thresholds set", "traffic nomad", "sections open"],
    ],
    [
      "watch",
      "a trigger fails meanwhile",
      (w) => (w.planted.guardian = { apiErrorRatio: "fail: 0.4 is more than 0.05" }),
      ["guard installed", "legacy worker stopped", "owner nomad", "thresholds set", "traffic nomad", "sections open"],
    ],
    [
      "watch",
      "the guardian is silent",
      (w) => (w.planted.guardian = { at: new Date(w.now - 901_000).toISOString() }),
      ["guard installed", "legacy worker stopped", "owner nomad", "thresholds set", "traffic nomad", "sections open"],
    ],
    [
      "watch",
      "not everything could be judged",
      (w) => (w.planted.guardian = { rlErrorRatio: "inconclusive: no samples" }),
      ["guard installed", "legacy worker stopped", "owner nomad", "thresholds set", "traffic nomad", "sections open"],
    ],
  ];

  test("every cutover step except retire-legacy has a test case with an injected fault", () => {
    const held = new Set(faults.map(([step]) => step));
    expect(FORWARD.filter((id) => !held.has(id))).toEqual(["retire-legacy"]);
  });

  test.each(faults)("the step %s stops on the fault: %s", async (step, scene, plant, changed) => {
    plant(clients);
    await new Operator(clients, ledger).reads(scene, "run");
    expect(ledger.lines().at(-1)).toMatch(`ended ${step}: `);
    expect(clients.changes).toEqual(changed);
    expect([clients.most, clients.watchEvidence]).toEqual([1, "none"]);
    if (changed.length === 0) expect(await atLegacy()[0]).toEqual(LEGACY_SERVES);
    // Once the fault is fixed, the same command finishes the cutover, or the rollback reverts it.
    for (const key of Object.keys(clients.planted)) delete clients.planted[key as keyof typeof clients.planted];
    if (step === "stop-legacy-worker") clients.running.add("worker");
    expect(await perform(ledger, clients)).toEqual({ outcome: "finished" });
    expect([await clients.switches(), clients.most]).toEqual([NOMAD_SERVES, 1]);
  });

  test("the retire-legacy step reports user requests that fail while it shuts the legacy app down", async () => {
    let polls = 0;
    const seen = clients.traffic.bind(clients);
    clients.traffic = async (requests) =>
      ++polls === 3 ? { requests, failed: 3, bySide: { nomad: requests - 3, legacy: 0 } } : seen(requests);
    await new Operator(clients, ledger).reads("users notice", "run");
  });

  test.each(FORWARD)(
    "a roll-back trigger before %s stops the cutover, and a rollback then restores legacy",
    async (step) => {
      const began = new ClientsDouble();
      clients = began;
      let index = -1;
      clients.triggers = () =>
        Promise.resolve(
          FORWARD[++index] === step
            ? { verdict: "fail", detail: "3 duplicate runs in 5 min", fix: "go back" }
            : { verdict: "pass", detail: "" },
        );
      expect(await perform(ledger, clients)).toMatchObject({
        outcome: "triggered",
        step,
        detail: "3 duplicate runs in 5 min",
      });
      expect(await perform(ledger, clients, "roll-back")).toEqual({ outcome: "finished" });
      expect([await clients.switches(), clients.most]).toEqual([LEGACY_SERVES, 1]);
    },
  );
});

/**
 * Kills a procedure at its nth call to the clients' double.
 * @returns whether it reached that call
 */
async function killAt(nth: number, direction: "forward" | "roll-back"): Promise<boolean> {
  let calls = 0;
  const dead = new Promise<"dead">(
    (resolve) =>
      (clients.before = () => (calls++ === nth ? new Promise<never>(() => resolve("dead")) : Promise.resolve())),
  );
  const outcome = await Promise.race([dead, perform(ledger, clients, direction)]);
  clients.before = () => Promise.resolve();
  ledger.holder = undefined;
  return outcome === "dead";
}

test("a cutover killed at any call to an external system can be either finished by running it again or rolled back", async () => {
  for (let nth = 0; ; nth++) {
    ledger = new MemoryLedger();
    clients = new ClientsDouble();
    if (!(await killAt(nth, "forward"))) {
      expect(nth).toBeGreaterThan(20);
      break;
    }
    const [kept, running, state] = [[...ledger.texts], [...clients.running], await clients.switches()];
    const { isGuarded } = clients;
    expect([nth, await perform(ledger, clients)]).toEqual([nth, { outcome: "finished" }]);
    expect([nth, await clients.switches(), clients.most]).toEqual([nth, NOMAD_SERVES, 1]);
    expect([nth, clients.isGuarded, clients.wasExposed]).toEqual([nth, true, false]);

    ledger = new MemoryLedger();
    ledger.texts.push(...kept);
    clients = new ClientsDouble();
    clients.running.clear();
    for (const name of running) clients.running.add(name);
    [clients.owner, clients.traffic_, clients.sections_] = [state.owner!, state.traffic!, state.sections!];
    clients.isGuarded = isGuarded;
    expect([nth, await perform(ledger, clients, "roll-back")]).toEqual([nth, { outcome: "finished" }]);
    expect([nth, clients.isGuarded, clients.wasExposed]).toEqual([nth, false, false]);
    expect([nth, await clients.switches(), [...clients.running].sort(), clients.most]).toEqual([
      nth,
      LEGACY_SERVES,
      ["api", "frontend", "worker"],
      1,
    ]);
  }
});

test("a rollback killed at any call to an external system finishes when it is run again, with legacy serving", async () => {
  for (let nth = 0; ; nth++) {
    ledger = new MemoryLedger();
    clients = new ClientsDouble();
    await perform(ledger, clients);
    if (!(await killAt(nth, "roll-back"))) {
      expect(nth).toBeGreaterThan(8);
      break;
    }
    expect([nth, await perform(ledger, clients, "roll-back")]).toEqual([nth, { outcome: "finished" }]);
    expect([nth, await clients.switches(), clients.most]).toEqual([nth, LEGACY_SERVES, 1]);
    expect([nth, clients.isGuarded, clients.wasExposed]).toEqual([nth, false, false]);
  }
});

describe("a cutover of 1.3.0, which had no guard and set no thresholds", () => {
  const without = ["guard-legacy", "thresholds"];
  const UPKEEP = ["guard installed", "thresholds set"];

  test("gets both when it is resumed in its watch", async () => {
    clients.planted.guardian = { apiErrorRatio: "fail: 0.4 is more than 0.05" };
    await perform(ledger, clients, "forward", { without });
    clients.planted.guardian = undefined;
    clients.changes.length = 0;
    expect(await perform(ledger, clients)).toEqual({ outcome: "finished" });
    expect(clients.changes).toEqual([...UPKEEP, "legacy frontend stopped", "legacy api stopped"]);
  });

  test("gets both, as its plan shows, when it is run again after its end", async () => {
    await perform(ledger, clients, "forward", { without });
    const [operator, entries] = [new Operator(clients, ledger), [...ledger.texts]];
    clients.changes.length = 0;
    await operator.reads("finished by an earlier release", "plan");
    expect(clients.changes).toEqual([]);
    expect(await operator.types("run")).toMatchObject({ status: 0 });
    expect([clients.changes, ledger.texts, operator.kv.value]).toEqual([UPKEEP, entries, undefined]);
    clients.planted.guardGaps = ["bunfig.toml is your own"];
    expect(await operator.types("run")).toMatchObject({ status: 3 });
    expect(await operator.types("run", "--accept", "guard-legacy=unused")).toMatchObject({ status: 0 });
  });
});

test("a cutover that stopped after installing the guard repeats its checks when it is resumed", async () => {
  clients.planted.restarts = true;
  await perform(ledger, clients);
  clients.planted.smoke = FAIL;
  expect(await perform(ledger, clients)).toMatchObject({ outcome: "stopped", step: "smoke" });
});

test("a cutover resumed after a failed rollback trigger has recovered runs the full 48-hour observation period again", async () => {
  clients.planted.guardian = { apiErrorRatio: "fail: 0.4 is more than 0.05" };
  await perform(ledger, clients);
  clients.planted.guardian = undefined;
  clients.now = Date.parse("2026-01-01T18:00:00.000Z");
  expect(await perform(ledger, clients)).toEqual({ outcome: "finished" });
  expect(new Date(clients.now).toISOString()).toBe("2026-01-03T18:00:00.000Z");
});

test("roll-back completes a rollback that the guardian began by setting the owner to nobody and traffic to legacy", async () => {
  await perform(ledger, clients);
  [clients.owner, clients.traffic_] = ["nobody", "legacy"];
  expect(await perform(ledger, clients, "roll-back")).toEqual({ outcome: "finished" });
  expect(await clients.switches()).toEqual(LEGACY_SERVES);
});

test("a roll-back trigger that is still failing does not keep the rollback from finishing", async () => {
  await perform(ledger, clients);
  clients.planted.triggers = FAIL;
  expect(await perform(ledger, clients, "roll-back")).toEqual({ outcome: "finished" });
});

test("every cutover step documents its purpose, its expected result, and commands to check it", () => {
  expect(all.map(({ id }) => id)).toEqual([...new Set(all.map(({ id }) => id))]);
  for (const { id, title, normal, checkCommands } of all)
    expect([
      id,
      [title, normal, ...checkCommands].every((words) => words.length > 5),
      checkCommands.length > 0,
    ]).toEqual([id, true, true]);
  expect(order["roll-back"].map(({ id }) => id)).toEqual([
    "take-worker",
    "legacy-worker",
    "legacy-app",
    "traffic-back",
    "data-back",
    "legacy-serves",
  ]);
});

describe("a legacy worker that was started without the lease", () => {
  beforeEach(() => (clients.planted.legacyWorker = { underLease: false }));

  test("is detected by its process during a rollback, which does not wait for it to take the lease", async () => {
    clients.planted.legacyWorker = undefined;
    expect(await perform(ledger, clients)).toEqual({ outcome: "finished" });
    clients.planted.legacyWorker = { underLease: false };
    const calls: string[] = [];
    clients.before = (call) => Promise.resolve(void calls.push(call));
    expect(await perform(ledger, clients, "roll-back")).toEqual({ outcome: "finished" });
    expect(calls.filter((call) => call.startsWith("lease."))).toEqual(["lease.giveToNobody", "lease.assign legacy"]);
    expect([await clients.switches(), clients.most]).toEqual([LEGACY_SERVES, 1]);
  });

  test("stops the rollback before traffic is switched to legacy if its process is not running after being started", async () => {
    clients.planted.legacyWorker = undefined;
    await perform(ledger, clients);
    clients.planted.legacyWorker = { underLease: false, running: undefined, ours: false };
    await new Operator(clients, ledger).reads("a legacy worker that is not there", "roll-back");
    expect((await clients.switches()).traffic).toBe("nomad");
  });
});
