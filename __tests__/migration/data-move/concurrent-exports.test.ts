/** The two verifying exports overlap only if legacy's change log covers the time until the switch. */
import { performMove } from "../../../migration/data-move/procedure";
import { MemoryJournal, options } from "./support/run-move";
import { KEPT_LINE } from "./support/fake-state";
import { ClientsDouble } from "./support/clients-double";

/** Runs a move, and calls `atStep` when a step begins. */
function move(clients: ClientsDouble, atStep: (step: string) => void = () => undefined): Promise<void> {
  const journal = new MemoryJournal(clients);
  const append = journal.append.bind(journal);
  journal.append = (entry) => {
    if (entry.event === "begin") atStep(entry.step);
    append(entry);
  };
  return performMove(options(clients, journal));
}

/** Runs a move, and returns the steps in which legacy's Convex was exported. */
async function exportingSteps(clients: ClientsDouble, atStep?: (step: string) => void): Promise<string[]> {
  const steps: string[] = [];
  let current = "";
  const { exportTo } = clients.source;
  clients.source.exportTo = (file) => (steps.push(current), exportTo(file));
  await move(clients, (step) => ((current = step), atStep?.(step)));
  return steps;
}

const withChangeLog = (): ClientsDouble => Object.assign(new ClientsDouble(), { hasChangeLog: true });

test("when legacy's Convex has a change log, its position is recorded first, and both verification exports start before any comparison", async () => {
  const clients = withChangeLog();
  expect(await exportingSteps(clients)).toEqual(["trial", "export", "compare"]);
  const calls = clients.calls.slice(clients.calls.lastIndexOf("legacy.markWrites"));
  expect(calls.slice(0, calls.indexOf("snapshots.diff"))).toEqual(
    expect.arrayContaining(["nomad.exportTo", "legacy.exportTo"]),
  );
});

test("when legacy's Convex has no change log, its verification export runs later, in the step that records the verdict", async () => {
  expect(await exportingSteps(new ClientsDouble())).toEqual(["trial", "export", "evidence"]);
});

test("when the change log of legacy's Convex becomes unreadable during a move, legacy is exported again to check for new writes", async () => {
  const clients = withChangeLog();
  const steps = await exportingSteps(clients, (step) => void (clients.hasChangeLog = step !== "evidence"));
  expect(steps).toEqual(["trial", "export", "compare", "evidence"]);
});

test.each(["import", "compare", "timescale", "evidence", "switch"])(
  "a legacy row that is updated in place at the start of the step %s stops the move before CONVEX_URL is switched",
  async (at) => {
    const clients = withChangeLog();
    const update = (step: string): void => void (step === at && (clients.state.source.rows.trades[0] += " filled"));
    await expect(move(clients, update)).rejects.toThrow(/trades: .*since the export/);
    expect(clients.state.files["backend/.env"]).toBe(KEPT_LINE);
  },
);
