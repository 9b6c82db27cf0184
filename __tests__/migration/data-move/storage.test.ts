/** A move fills no disk, is followed by a base backup, and erases the platform's Convex only while nothing uses it. */
import { MOVE_STEPS } from "../../../migration/data-move/plan";
import { performMove, undoMove } from "../../../migration/data-move/procedure";
import { replayJournal } from "../../../migration/data-move/state";
import {
  MemoryJournal,
  moveThroughDeath,
  options,
  problems,
  revive,
  undoThroughDeath,
  type Plant,
} from "./support/run-move";
import { KEPT_LINE } from "./support/fake-state";
import { ClientsDouble, NEW_URL, OLD_URL } from "./support/clients-double";
import { Operator } from "./support/operator";

const ERASE = "storage.eraseConvex";
const REHEARSED = { rows: { trades: ["t1"] }, variables: { MODEL_KEY: "s3cret-of-convex" }, functions: "v2" };

function rehearsed(): { clients: ClientsDouble; journal: MemoryJournal } {
  const clients = new ClientsDouble();
  Object.assign(clients.state.target, structuredClone(REHEARSED));
  clients.imports.nomad.push("rehearsal");
  return { clients, journal: new MemoryJournal(clients, true) };
}

/** Returns the steps of a move, with `plant` running just before one of them. */
const plantBefore = (id: string, plant: () => void) =>
  MOVE_STEPS.map((step): typeof step =>
    step.id === id ? { ...step, run: (context) => (plant(), step.run(context)) } : step,
  );

test.each<[string, Plant, RegExp]>([
  ["a full data node", ({ nodes }) => void (nodes.free.data = 1e9), /^data needs/],
  ["a full backup node", ({ nodes }) => void (nodes.free.backup = 1e9), /^backup needs/],
  ["an unreachable node", ({ nodes }) => void (nodes.failure = "no route"), /cannot be read \(no route\)/],
])("the data move's disk space preflight reports a blocker for %s", async (_, plant, problem) => {
  expect(await problems(plant)).toEqual([expect.stringMatching(problem)]);
});

test("a disk that fills up after the preflight stops the move before trading is halted", async () => {
  const clients = new ClientsDouble();
  const plan = plantBefore("functions", () => void (clients.nodes.free.data = 1e9));
  await expect(performMove(options(clients, new MemoryJournal(clients), { plan }))).rejects.toThrow(/data needs/);
  expect(clients.calls).not.toContain("api.setKillSwitch");
});

test("a move requests a base backup after trading has resumed, and succeeds with a warning if that backup fails", async () => {
  const operator = new Operator();
  const { nodes, calls } = operator.clients;
  nodes.run = "fails";
  const { code, out } = await operator.types("move");
  expect([code, out]).toEqual([0, expect.stringContaining("NO BASE BACKUP")]);
  expect(calls.indexOf("storage.requestBaseBackup")).toBeGreaterThan(calls.lastIndexOf("api.setKillSwitch"));
});

test("a first move does not erase the platform's Convex, and its undo erases it after legacy has restarted", async () => {
  const clients = new ClientsDouble();
  const journal = new MemoryJournal(clients);
  await performMove(options(clients, journal));
  expect(clients.calls).not.toContain(ERASE);
  await undoMove(options(clients, journal), true);
  expect(clients.calls.indexOf(ERASE)).toBeGreaterThan(clients.calls.lastIndexOf("host.start"));
  expect(clients.state.target).toEqual({ rows: {}, variables: {}, functions: "v2" });
});

test("data that a trial move left in the platform's Convex is erased before trading halts, and a move killed after that can be resumed or undone", async () => {
  const whole = rehearsed();
  await performMove(options(whole.clients, whole.journal));
  const { calls } = whole.clients;
  const halt = calls.indexOf("api.setKillSwitch");
  expect(calls.slice(0, halt)).toContain(ERASE);
  for (let call = calls.indexOf(ERASE); call < halt; call++) {
    const [resumed, undone] = [rehearsed(), rehearsed()];
    resumed.clients.killAt = undone.clients.killAt = { call, after: true };
    await moveThroughDeath(resumed.clients, resumed.journal);
    expect(resumed.clients.state.target).toMatchObject({ ...REHEARSED, rows: { trades: ["t1", "t2"] } });
    await expect(performMove(options(undone.clients, undone.journal))).rejects.toThrow();
    revive(undone.clients, undone.journal);
    await undoMove(options(undone.clients, undone.journal), false);
    expect({ call, ...undone.clients.state.target }).toEqual({ call, ...REHEARSED });
  }
});

test("an undo that is killed at any call restores the previous rows, variables and functions", async () => {
  for (let call = 1, killed = true; killed; call++) {
    const { clients, journal } = rehearsed();
    await performMove(options(clients, journal));
    const at = clients.calls.length + call;
    clients.killAt = { call: at, after: true };
    await undoThroughDeath(clients, journal, true);
    expect({ call, ...clients.state.target }).toEqual({ call, ...REHEARSED });
    killed = clients.calls.length > at;
  }
});

test.each<[string, Plant]>([
  ["Nomad's worker writes", ({ state }) => void (state.owners.worker = "nomad")],
  ["Nomad's API gets the traffic", ({ state }) => void (state.owners.traffic = "nomad")],
  ["legacy points at it", ({ state }) => void (state.files["backend/.env"] = KEPT_LINE.replace(OLD_URL, NEW_URL))],
  ["another move has passed", ({ state }) => void (state.evidence = { verdict: "pass", record: undefined })],
  ["it has rows that its backup lacks", ({ state }) => void state.target.rows.trades.push("new")],
  ["legacy's URL leads to it", ({ imports }) => void imports.legacy.push("rehearsal")],
  ["its backup is damaged", ({ snapshots }) => void (snapshots.validate = () => Promise.reject(new Error("no file")))],
])("the platform's Convex is not erased if %s", async (_, plant) => {
  const { clients, journal } = rehearsed();
  const plan = plantBefore("erase", () => plant(clients));
  await expect(performMove(options(clients, journal, { plan }))).rejects.toThrow();
  expect(replayJournal(journal.entries()).failure?.step).toBe("erase");
  const { rows } = structuredClone(clients.state.target);
  await undoMove(options(clients, journal), false).catch(() => undefined);
  expect([clients.calls.includes(ERASE), clients.state.target.rows]).toEqual([false, rows]);
});

describe.each(["first", "rehearsed"])(
  "another client writes to the platform's Convex before a %s move's import",
  (kind) => {
    test.each(["undo", "resume"])(
      "the move is refused, and that client's rows are still there after the %s",
      async (action) => {
        const fresh = new ClientsDouble();
        const { clients, journal } =
          kind === "first" ? { clients: fresh, journal: new MemoryJournal(fresh) } : rehearsed();
        const plan = plantBefore("import", () => void (clients.state.target.rows.orders = ["foreign"]));
        await expect(performMove(options(clients, journal, { plan }))).rejects.toThrow(/another client/);
        if (action === "undo") await undoMove(options(clients, journal), false);
        else await expect(performMove(options(clients, journal))).rejects.toThrow(/another client/);
        expect(clients.state.target.rows).toEqual({ orders: ["foreign"] });
      },
    );
  },
);

test("an undo finishes without erasing the platform's Convex if the platform's nodes are unreachable", async () => {
  const { clients, journal } = rehearsed();
  await performMove(options(clients, journal));
  clients.nodes.failure = "no route";
  await undoMove(options(clients, journal), true);
  expect([clients.state.target, clients.said]).toEqual([
    REHEARSED,
    expect.arrayContaining([expect.stringMatching(/not erased.*no route/)]),
  ]);
});

test("neither a move nor its undo erases the platform's Convex if it has an environment variable that legacy's Convex lacks", async () => {
  const { clients, journal } = rehearsed();
  clients.state.target.variables.OWN = "value";
  await performMove(options(clients, journal));
  await undoMove(options(clients, journal), true);
  expect([clients.calls.includes(ERASE), clients.state.target.variables.OWN]).toEqual([false, "value"]);
});

test.each(["resumed", "undone"])(
  "a move that was started by a release without the erase, capacity and backup steps can be %s, and erases nothing",
  async (action) => {
    const { clients, journal } = rehearsed();
    clients.hasChangeLog = false;
    const plan = plantBefore("evidence", () => {
      throw new Error("killed");
    }).filter(({ id }) => !["erase", "capacity", "backup"].includes(id));
    await expect(performMove(options(clients, journal, { plan }))).rejects.toThrow("killed");
    delete (replayJournal(journal.entries()).done.get("preflight") as { erasure?: unknown }).erasure;
    clients.hasChangeLog = true;
    clients.nodes.free.data = 0;
    await (action === "resumed" ? performMove(options(clients, journal)) : undoMove(options(clients, journal), false));
    expect(clients.calls).not.toContain(ERASE);
    expect(clients.state.target.rows.trades).toEqual(action === "resumed" ? ["t1", "t2"] : ["t1"]);
  },
);
