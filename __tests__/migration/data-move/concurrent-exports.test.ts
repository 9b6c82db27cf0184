/** The two verifying exports overlap only if legacy's change log covers the time until the switch. */
import { performMove } from "../../../scripts/migration/data-move/procedure";
import { MemoryJournal, options } from "./drive";
import { KEPT_LINE } from "./fake-state";
import { FakeWorld } from "./fake-world";

/** Runs a move, and calls `atStep` when a step begins. */
function move(world: FakeWorld, atStep: (step: string) => void = () => undefined): Promise<void> {
  const journal = new MemoryJournal(world);
  const append = journal.append.bind(journal);
  journal.append = (entry) => {
    if (entry.event === "begin") atStep(entry.step);
    append(entry);
  };
  return performMove(options(world, journal));
}

/** Runs a move, and returns the steps in which legacy's Convex was exported. */
async function exportingSteps(world: FakeWorld, atStep?: (step: string) => void): Promise<string[]> {
  const steps: string[] = [];
  let current = "";
  const { exportTo } = world.source;
  world.source.exportTo = (file) => (steps.push(current), exportTo(file));
  await move(world, (step) => ((current = step), atStep?.(step)));
  return steps;
}

const withChangeLog = (): FakeWorld => Object.assign(new FakeWorld(), { hasChangeLog: true });

test("with a change log, both exports start before either is compared, and after the marker", async () => {
  const world = withChangeLog();
  expect(await exportingSteps(world)).toEqual(["trial", "export", "compare"]);
  const calls = world.calls.slice(world.calls.lastIndexOf("legacy.markWrites"));
  expect(calls.slice(0, calls.indexOf("snapshots.diff"))).toEqual(
    expect.arrayContaining(["nomad.exportTo", "legacy.exportTo"]),
  );
});

test("without a change log, legacy is exported last", async () => {
  expect(await exportingSteps(new FakeWorld())).toEqual(["trial", "export", "evidence"]);
});

test("a change log that becomes unreadable is replaced by an export", async () => {
  const world = withChangeLog();
  const steps = await exportingSteps(world, (step) => void (world.hasChangeLog = step !== "evidence"));
  expect(steps).toEqual(["trial", "export", "compare", "evidence"]);
});

test.each(["import", "compare", "timescale", "evidence", "switch"])(
  "an in-place update at the start of %s stops the move before the switch",
  async (at) => {
    const world = withChangeLog();
    const update = (step: string): void => void (step === at && (world.state.source.rows.trades[0] += " filled"));
    await expect(move(world, update)).rejects.toThrow(/trades: .*since the export/);
    expect(world.state.files["backend/.env"]).toBe(KEPT_LINE);
  },
);
