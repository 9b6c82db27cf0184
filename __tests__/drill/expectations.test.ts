/** Tests that each expectation fails for its own defect only. */
import { Duration } from "../../contracts/units";
import type { CaseExpectations } from "../../lab/drills/case";
import { evaluateExpectations, type RunMeasurements } from "../../lab/drills/expectations";
import type { WorkerUptimeMeasurements } from "../../lab/drills/result";
import { NO_DUPLICATES } from "./support/scene-double";

const quiet: WorkerUptimeMeasurements = {
  overlapMs: 0,
  overlapAtMostMs: 0,
  connectionOverlapMs: 0,
  longestGapMs: 0,
  starts: 0,
  undisturbed: true,
  downForMs: 0,
};
const good: RunMeasurements = {
  measures: { lease: quiet, plain: { ...quiet, overlapMs: 95_000, overlapAtMostMs: 95_100, undisturbed: false } },
  duplicates: { ...NO_DUPLICATES, plainOrders: 95 },
  recoveredMs: 5_000,
  refused: "no",
  overlapBeforeMs: 0,
  lastWorkerRuns: 7,
  silentForMs: 3_000,
};
const all: CaseExpectations = {
  gap: Duration.seconds(45),
  bound: "node-lost",
  undisturbed: true,
  refused: true,
  silentFor: Duration.seconds(3),
};
const failed = (expected: CaseExpectations, judged: RunMeasurements): string[] =>
  evaluateExpectations(expected, judged)
    .filter(({ held }) => !held)
    .map(({ id }) => id!);
const lease = (change: Partial<WorkerUptimeMeasurements>): RunMeasurements => ({
  ...good,
  measures: { ...good.measures, lease: { ...quiet, ...change } },
});

test("a run in which the leased worker behaves meets all expectations, even if the lease-free comparison job ran two workers", () =>
  expect(failed(all, good)).toEqual([]));

test.each<[string, RunMeasurements]>([
  // A possible overlap fails too: a worker may have run without writing its tick.
  ["two", lease({ overlapAtMostMs: 0.1 })],
  ["two-at-exchange", lease({ connectionOverlapMs: 1 })],
  ["two-between", { ...good, overlapBeforeMs: 0.1 }],
  ["cut-off", { ...good, silentForMs: 2_999 }],
  ["order-twice", { ...good, duplicates: { ...NO_DUPLICATES, orders: 1 } }],
  ["order-too-late", { ...good, duplicates: { ...NO_DUPLICATES, ordersInOverlap: 1 } }],
  ["orders-came", { ...good, duplicates: { ...NO_DUPLICATES, ordersSent: 0 } }],
  ["ingested-twice", { ...good, duplicates: { ...NO_DUPLICATES, runs: 1 } }],
  ["ingested-twice", { ...good, duplicates: { ...NO_DUPLICATES, rows: 1 } }],
  ["ingesting", { ...good, lastWorkerRuns: 0 }],
  ["gap", lease({ longestGapMs: 45_001 })],
  ["undisturbed", lease({ undisturbed: false })],
  ["refused", { ...good, refused: undefined }],
  ["well-again", { ...good, recoveredMs: null }],
  ["well-again", lease({ downForMs: null })],
])("a run that violates the expectation %s fails only that expectation", (id, judged) =>
  expect(failed(all, judged)).toEqual([id]),
);

test("a run fails if its fault had no effect on the worker, unless the case expects the worker to be undisturbed", () => {
  const harmless: CaseExpectations = { gap: Duration.seconds(45), bound: "node-lost" };
  expect(failed(harmless, good)).toEqual(["reached"]);
  expect(failed(harmless, lease({ starts: 1, undisturbed: false, longestGapMs: 30_000 }))).toEqual([]);
  expect(failed({ undisturbed: true }, good)).toEqual([]);
});

test("a case that tolerates two workers at once, as for a paused node, passes only below its overlap limit, and reports both values", () => {
  const frozen: CaseExpectations = { ...all, overlap: Duration.ms(250) };
  expect(failed(frozen, lease({ overlapMs: 20, overlapAtMostMs: 249, connectionOverlapMs: 3 }))).toEqual([]);
  expect(failed(frozen, lease({ overlapAtMostMs: 250 }))).toEqual(["two"]);
  expect(
    evaluateExpectations(frozen, lease({ overlapAtMostMs: 120, longestGapMs: 33_000 })).flatMap(
      ({ bound }) => bound ?? [],
    ),
  ).toEqual([
    { id: "frozen", measuredMs: 120, ofMs: 250 },
    { id: "node-lost", measuredMs: 33_000, ofMs: 45_000 },
  ]);
});
