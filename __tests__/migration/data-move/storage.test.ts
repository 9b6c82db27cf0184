/** A move fills no disk, is followed by a base backup, and erases the platform's Convex only while nothing uses it. */
import { MOVE_STEPS } from "../../../scripts/migration/data-move/plan";
import { performMove, undoMove } from "../../../scripts/migration/data-move/procedure";
import { replayJournal } from "../../../scripts/migration/data-move/state";
import { MemoryJournal, moveThroughDeath, options, problems, revive, undoThroughDeath, type Plant } from "./drive";
import { KEPT_LINE } from "./fake-state";
import { FakeWorld, NEW_URL, OLD_URL } from "./fake-world";
import { Operator } from "./operator";

const ERASE = "storage.eraseConvex";
const REHEARSED = { rows: { trades: ["t1"] }, variables: { MODEL_KEY: "s3cret-of-convex" }, functions: "v2" };

function rehearsed(): { world: FakeWorld; journal: MemoryJournal } {
  const world = new FakeWorld();
  Object.assign(world.state.target, structuredClone(REHEARSED));
  world.imports.nomad.push("rehearsal");
  return { world, journal: new MemoryJournal(world, true) };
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
])("the preflight refuses %s", async (_, plant, problem) => {
  expect(await problems(plant)).toEqual([expect.stringMatching(problem)]);
});

test("a disk that fills after the preflight stops the move before the halt", async () => {
  const world = new FakeWorld();
  const plan = plantBefore("functions", () => void (world.nodes.free.data = 1e9));
  await expect(performMove(options(world, new MemoryJournal(world), { plan }))).rejects.toThrow(/data needs/);
  expect(world.calls).not.toContain("api.setKillSwitch");
});

test("the base backup is requested after trading has resumed, and a move without one says so", async () => {
  const operator = new Operator();
  const { nodes, calls } = operator.world;
  nodes.run = "fails";
  const { code, out } = await operator.types("move");
  expect([code, out]).toEqual([0, expect.stringContaining("NO BASE BACKUP")]);
  expect(calls.indexOf("storage.requestBaseBackup")).toBeGreaterThan(calls.lastIndexOf("api.setKillSwitch"));
});

test("a first move erases nothing, and its undo does", async () => {
  const world = new FakeWorld();
  const journal = new MemoryJournal(world);
  await performMove(options(world, journal));
  expect(world.calls).not.toContain(ERASE);
  await undoMove(options(world, journal), true);
  expect(world.calls.indexOf(ERASE)).toBeGreaterThan(world.calls.lastIndexOf("host.start"));
  expect(world.state.target).toEqual({ rows: {}, variables: {}, functions: "v2" });
});

test("a rehearsal is erased before the halt; killed at any call, the move resumes or is undone without loss", async () => {
  const whole = rehearsed();
  await performMove(options(whole.world, whole.journal));
  const { calls } = whole.world;
  const halt = calls.indexOf("api.setKillSwitch");
  expect(calls.slice(0, halt)).toContain(ERASE);
  for (let call = calls.indexOf(ERASE); call < halt; call++) {
    const [resumed, undone] = [rehearsed(), rehearsed()];
    resumed.world.killAt = undone.world.killAt = { call, after: true };
    await moveThroughDeath(resumed.world, resumed.journal);
    expect(resumed.world.state.target).toMatchObject({ ...REHEARSED, rows: { trades: ["t1", "t2"] } });
    await expect(performMove(options(undone.world, undone.journal))).rejects.toThrow();
    revive(undone.world, undone.journal);
    await undoMove(options(undone.world, undone.journal), false);
    expect({ call, ...undone.world.state.target }).toEqual({ call, ...REHEARSED });
  }
});

test("an undo that is killed at any call restores the previous rows, variables and functions", async () => {
  for (let call = 1, killed = true; killed; call++) {
    const { world, journal } = rehearsed();
    await performMove(options(world, journal));
    const at = world.calls.length + call;
    world.killAt = { call: at, after: true };
    await undoThroughDeath(world, journal, true);
    expect({ call, ...world.state.target }).toEqual({ call, ...REHEARSED });
    killed = world.calls.length > at;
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
  const { world, journal } = rehearsed();
  const plan = plantBefore("erase", () => plant(world));
  await expect(performMove(options(world, journal, { plan }))).rejects.toThrow();
  expect(replayJournal(journal.entries()).failure?.step).toBe("erase");
  const { rows } = structuredClone(world.state.target);
  await undoMove(options(world, journal), false).catch(() => undefined);
  expect([world.calls.includes(ERASE), world.state.target.rows]).toEqual([false, rows]);
});

describe.each(["first", "rehearsed"])(
  "another client writes to the platform's Convex before a %s move's import",
  (kind) => {
    test.each(["undo", "resume"])("its rows survive the refusal and the %s", async (action) => {
      const fresh = new FakeWorld();
      const { world, journal } = kind === "first" ? { world: fresh, journal: new MemoryJournal(fresh) } : rehearsed();
      const plan = plantBefore("import", () => void (world.state.target.rows.orders = ["foreign"]));
      await expect(performMove(options(world, journal, { plan }))).rejects.toThrow(/another client/);
      if (action === "undo") await undoMove(options(world, journal), false);
      else await expect(performMove(options(world, journal))).rejects.toThrow(/another client/);
      expect(world.state.target.rows).toEqual({ orders: ["foreign"] });
    });
  },
);

test("an undo finishes without erasing if the nodes cannot be reached", async () => {
  const { world, journal } = rehearsed();
  await performMove(options(world, journal));
  world.nodes.failure = "no route";
  await undoMove(options(world, journal), true);
  expect([world.state.target, world.said]).toEqual([
    REHEARSED,
    expect.arrayContaining([expect.stringMatching(/not erased.*no route/)]),
  ]);
});

test("a variable that only the platform's Convex has is never erased", async () => {
  const { world, journal } = rehearsed();
  world.state.target.variables.OWN = "value";
  await performMove(options(world, journal));
  await undoMove(options(world, journal), true);
  expect([world.calls.includes(ERASE), world.state.target.variables.OWN]).toEqual([false, "value"]);
});

test.each(["resumed", "undone"])(
  "a journal without the new steps and facts is %s, and erases nothing",
  async (action) => {
    const { world, journal } = rehearsed();
    world.hasChangeLog = false;
    const plan = plantBefore("evidence", () => {
      throw new Error("killed");
    }).filter(({ id }) => !["erase", "capacity", "backup"].includes(id));
    await expect(performMove(options(world, journal, { plan }))).rejects.toThrow("killed");
    delete (replayJournal(journal.entries()).done.get("preflight") as { erasure?: unknown }).erasure;
    world.hasChangeLog = true;
    world.nodes.free.data = 0;
    await (action === "resumed" ? performMove(options(world, journal)) : undoMove(options(world, journal), false));
    expect(world.calls).not.toContain(ERASE);
    expect(world.state.target.rows.trades).toEqual(action === "resumed" ? ["t1", "t2"] : ["t1"]);
  },
);
