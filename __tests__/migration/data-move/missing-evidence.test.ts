/**
 * Every gate of the data move stops when the thing it checks for is absent, even if nothing reports an error. Runs on
 * the double.
 */
import type { DataMoveStepResults } from "../../../migration/data-move/facts";
import { performMove, undoMove } from "../../../migration/data-move/procedure";
import { replayJournal } from "../../../migration/data-move/state";
import { MOVE_STEPS } from "../../../migration/data-move/plan";
import type { DataMoveStep } from "../../../migration/data-move/step";
import { MemoryJournal, options, type Plant } from "./support/run-move";
import { ClientsDouble, SETTINGS } from "./support/clients-double";

type Id = keyof DataMoveStepResults;
const doNothing = async (): Promise<void> => undefined;
const emptyExport =
  (side: "source" | "target"): Plant =>
  (w) =>
    (w[side].exportTo = async (file) => void w.disk.set(file, {}));

/**
 * The step before which the fault is planted, what is absent, the fault, the message, and the gate if it is a later
 * step.
 */
const ABSENT: readonly (readonly [Id, string, Plant, RegExp, Id?])[] = [
  ["preflight", "legacy's rows", (w) => (w.state.source.rows = {}), /has no rows: it is the wrong instance/],
  ["preflight", "the API", (w) => (w.state.running.api = false), /API is not running/],
  ["trial", "exported rows", emptyExport("source"), /has no rows/],
  ["keep-target", "exported rows", emptyExport("target"), /no rows of notes/],
  ["variables", "the copies", (w) => (w.target.setVariable = doNothing), /MODEL_KEY/],
  ["erase", "an empty Convex", (w) => (w.nodes.eraseConvex = async () => undefined), /has not restarted empty/],
  ["capacity", "the free space", (w) => (w.nodes.failure = "no route"), /no route/],
  ["note-trading", "the kill switch", (w) => (w.faults.tradingImpossible = "fallback"), /cannot be read/],
  ["note-trading", "agents", (w) => (w.api.agents = async () => []), /it is off/, "halt-trading"],
  ["halt-trading", "the halt", (w) => (w.api.setKillSwitch = doNothing), /it is off/],
  ["orders", "settlement", (w) => (w.faults.ordersStay = true), /still open/],
  ["stop", "the stop", (w) => (w.host.stop = doNothing), /although it was stopped/],
  ["quiet", "row counts", (w) => (w.state.source.rows = {}), /reports no rows/],
  ["export", "exported rows", emptyExport("source"), /the snapshot has 0/],
  ["import", "the import", (w) => (w.target.importFrom = doNothing), /no completed import/, "validate"],
  ["validate", "imported rows", (w) => (w.state.target.rows = {}), /Convex counts 0/],
  ["compare", "exported rows", emptyExport("target"), /2 missing/],
  ["timescale", "the copy", (w) => (w.timescale!.copy = doNothing), /after none/],
  ["timescale", "tables on both sides", (w) => (w.timescale!.fingerprint = async () => new Map()), /no tables/],
  ["evidence", "exported rows", emptyExport("source"), /2 missing/],
  ["evidence", "the record", (w) => (w.keys.setEvidence = doNothing), /not in Consul/, "switch"],
  ["switch", "the new address", (w) => (w.host.replaceFile = doNothing), /still reads/],
  [
    "start",
    "the worker",
    (w) => (w.host.start = async () => void (w.state.running.api = true)),
    /worker is not running/,
  ],
  ["writing", "a new run", (w) => (w.faults.workerWritesNothing = true), /no ingestion run/],
  ["resume-trading", "the release", (w) => (w.api.setKillSwitch = doNothing), /still halted/],
];

/** Steps that are not gates, each with the reason. */
const NOT_GATES: Partial<Record<Id, string>> = {
  archive: "does nothing by default; archive.test.ts has its case",
  functions: "without the functions the worker cannot begin the run that `writing` requires",
  announce: "the move does not depend on the alert receiver",
  "close-runs": "there may be no run to close; `writing` requires a new one",
  backup: "trading has resumed; without evidence it reports that no base backup is confirmed",
  record: "only adds timings to the evidence that `switch` has read back",
};

function createMove() {
  const clients = new ClientsDouble().withTimescale();
  clients.state.files["backend/.env"] += "\nTIMESCALE_RL_OPS_ENABLED=true\nTIMESCALE_URL=postgres://legacy/app";
  clients.state.target.rows = { notes: ["n1"] };
  const journal = new MemoryJournal(clients, true);
  const settings = { ...SETTINGS, switchesOn: ["TIMESCALE_RL_OPS_ENABLED"] };
  return { clients, mover: options(clients, journal, { settings }), situation: () => replayJournal(journal.entries()) };
}

test("every data move step has a test case in which the thing that it verifies is absent, or a stated reason for having none", () => {
  expect([...new Set(ABSENT.map(([id]) => id)), ...Object.keys(NOT_GATES)].sort()).toEqual(
    MOVE_STEPS.map(({ id }) => id).sort(),
  );
});

for (const [id, what, plant, message, gate = id] of ABSENT)
  test(`the step ${id} stops the move if its expected result is missing although no call failed: ${what}`, async () => {
    const { clients, mover, situation } = createMove();
    const plan = MOVE_STEPS.map((step): DataMoveStep => ({
      ...step,
      run(context) {
        // Only a Convex with leftovers is erased.
        if (id === "erase") clients.nodes.convexDatabaseBytes = 1e9;
        if (step.id === id) plant(clients);
        return step.run(context);
      },
    }));
    await expect(performMove({ ...mover, plan })).rejects.toThrow(message);
    expect(situation().failure?.step).toBe(gate);
  });

test.each<readonly [string, Plant, RegExp]>([
  ["legacy's own rows", (w) => (w.state.source.rows = {}), /it has 0/],
  ["the halt", (w) => (w.api.setKillSwitch = doNothing), /it is off/],
  ["an export of the new writes", emptyExport("target"), /no rows of/],
  ["the old address", (w) => (w.host.replaceFile = doNothing), /still reads/],
  ["the worker", (w) => (w.host.start = async () => void (w.state.running.api = true)), /worker is not running/],
])(
  "an undo that cannot confirm %s stops before it replaces the rows in the platform's Convex",
  async (_, plant, message) => {
    const { clients, mover } = createMove();
    await performMove(mover);
    plant(clients);
    await expect(undoMove(mover, true)).rejects.toThrow(message);
    expect(clients.state.target.rows.trades).toEqual(["t1", "t2"]);
  },
);
