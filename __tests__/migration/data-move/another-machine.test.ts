/**
 * Tests moves of one environment from several machines, each with its own journal, and changes made while a move is
 * suspended.
 */
import { performMove, undoMove } from "../../../scripts/migration/data-move/procedure";
import { replayJournal } from "../../../scripts/migration/data-move/state";
import { MemoryJournal, options } from "./drive";
import { FakeWorld } from "./fake-world";
import { moved, Operator } from "./operator";

/** Laptop A's move, which stopped at open orders: nothing is stopped yet. */
async function stoppedOnA(): Promise<{ readonly world: FakeWorld; readonly a: MemoryJournal }> {
  const world = new FakeWorld();
  world.faults.ordersStay = true;
  const a = new MemoryJournal(world);
  await expect(performMove(options(world, a))).rejects.toThrow("trade-9");
  world.faults = {};
  return { world, a };
}

const moveOnB = (world: FakeWorld): Promise<void> =>
  performMove(options(world, new MemoryJournal(world, false, false, "m2"), { folder: "/moves/m2" }));

test("a second machine's move is refused while the first is unfinished, and the error names the first machine", async () => {
  const { world, a } = await stoppedOnA();
  await expect(moveOnB(world)).rejects.toThrow(/anna@laptop-a.*consul kv delete gvfx\/evidence\/data-move\.lock/s);
  expect(world.state.running).toEqual({ worker: true, api: true });
  await undoMove(options(world, a), false);
  await moveOnB(world);
  expect(world.state.lock).toBeUndefined();
});

test("an undo from one machine is refused during another machine's move", async () => {
  const { world } = await stoppedOnA();
  await expect(undoMove(options(world, new MemoryJournal(world, false, false, "m0")), true)).rejects.toThrow(
    "anna@laptop-a",
  );
});

test("a move resumed after another one, whose lock an operator removed, overwrites nothing", async () => {
  const a = new Operator();
  const { faults, state } = a.world;
  faults.ordersStay = true;
  await a.types("move");
  faults.ordersStay = false;
  state.lock = undefined;
  await moved(a.world);
  const live = structuredClone(state.target.rows);
  await a.reads("another move was made meanwhile", "move", "--resume");
  expect([state.running, state.target.rows.trades]).toEqual([{ worker: true, api: true }, live.trades]);
});

/** Each change, with the text that identifies it in the refusal. */
const CHANGED: readonly (readonly [string, (world: FakeWorld) => void, string])[] = [
  ["the worker's owner", (world) => (world.state.owners.worker = "nomad"), "worker-owner"],
  ["the evidence", (world) => (world.state.evidence = { verdict: "pass", record: '{"move":"m0"}' }), "data-move: pass"],
  ["the platform's Convex", (world) => (world.state.target.rows = { trades: ["t9"] }), "trades: 0 -> 1"],
  [
    "an env file",
    (world) => (world.state.files["backend/.env"] = "CONVEX_URL=http://100.64.0.99:3210\n"),
    "CONVEX_URL=http://100.64.0.99:3210",
  ],
];

describe.each(CHANGED)("%s that changed", (_, change, known) => {
  test("keeps legacy from being stopped", async () => {
    const { world, a } = await stoppedOnA();
    change(world);
    await expect(performMove(options(world, a))).rejects.toThrow(known);
    expect([replayJournal(a.entries()).failure?.step, world.calls.includes("host.stop")]).toEqual(["stop", false]);
  });

  test("prevents the import", async () => {
    const world = new FakeWorld();
    const { validate } = world.snapshots;
    Object.assign(world.snapshots, {
      validate: async (file: string) => {
        if (file.endsWith("legacy.zip")) change(world);
        return validate(file);
      },
    });
    const journal = new MemoryJournal(world);
    await expect(performMove(options(world, journal))).rejects.toThrow(known);
    expect([replayJournal(journal.entries()).failure?.step, world.calls.includes("nomad.importFrom")]).toEqual([
      "import",
      false,
    ]);
  });
});
