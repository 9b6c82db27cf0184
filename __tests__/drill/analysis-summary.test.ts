import fc from "../support/properties";
import {
  countUnstartedDrillRuns,
  worstAndMedian,
  summarizeCases,
  computeDrillVerdict as verdict,
} from "../../lab/drills/analysis-summary";
import type { DrillReport } from "../../lab/drills/result";
import { exampleReport } from "./support/report-example";

const report = exampleReport({ notRun: [] });
const [run] = report.runs;
const held = report.runs.filter(({ error }) => error === null);

test("the summary gives the worst and the median value across a drill case's repetitions", () => {
  expect(worstAndMedian([300, 100, 200])).toEqual({ worst: 300, median: 200 });
  expect(worstAndMedian([4, 1])).toEqual({ worst: 4, median: 2.5 });
  fc.assert(
    fc.property(fc.array(fc.nat(), { minLength: 1 }), (values) => {
      const { worst, median } = worstAndMedian(values);
      expect(values).toContain(worst);
      expect(values.every((value) => value <= worst)).toBe(true);
      expect(values.filter((value) => value < median).length).toBeLessThanOrEqual(values.length / 2);
      expect(values.filter((value) => value > median).length).toBeLessThanOrEqual(values.length / 2);
    }),
  );
});

test("a case's summary aggregates its repetitions", () => {
  const summary = summarizeCases(report).find(({ caseId }) => caseId === "partition-90s")!;
  expect(summary).toMatchObject({
    runs: 3,
    measured: 3,
    passed: 3,
    expectations: { held: 6, of: 6 },
    recoveredMs: { worst: 4_200, median: 4_200 },
  });
  expect(summary.policies!.lease.overlapMs).toEqual({ worst: 0, median: 0 });
  expect(summary.policies!.plain.overlapMs).toEqual({ worst: 86_460, median: 86_030 });
  expect(summary.duplicates).toMatchObject({ ordersSent: 360, orders: 0, plainOrders: 86 + 86 + 86 });
});

test("an aborted run counts as started, not as passed or measured", () => {
  const summary = summarizeCases(report).find(({ caseId }) => caseId === "engine-killed")!;
  expect(summary).toMatchObject({ runs: 3, measured: 2, passed: 2 });
  const none = summarizeCases({ runs: [{ ...run, error: "no answer" }] });
  expect(none).toMatchObject([{ runs: 1, measured: 0, passed: 0, policies: null, recoveredMs: null }]);
});

test("if the worker or the lab never recovers in one repetition, the case's summary gives no downtime or recovery time", () => {
  const down = {
    ...run,
    recoveredMs: null,
    measures: { ...run.measures, lease: { ...run.measures.lease, downForMs: null } },
  };
  const [summary] = summarizeCases({ runs: [run, down] });
  expect(summary.policies!.lease.downForMs).toBeNull();
  expect(summary.policies!.plain.downForMs).not.toBeNull();
  expect(summary.recoveredMs).toBeNull();
});

describe("the drill's verdict", () => {
  const verdictOf = (more: Pick<DrillReport, "runs" | "notRun"> & Partial<DrillReport>): string =>
    verdict({
      settings: { ...report.settings, cases: [...new Set(held.map(({ caseId }) => caseId))], repetitions: 2 },
      ...more,
    });
  const failing = { ...run, expectations: [...run.expectations, { what: "never two", held: false, found: "40 ms" }] };

  test("is 'held' (passed) when every run meets all its expectations", () =>
    expect(verdictOf({ runs: held, notRun: [] })).toBe("held"));
  test("is 'failed' when one run misses one expectation, even if another run was aborted", () =>
    expect(
      verdictOf({
        runs: [...held, { ...run, error: "no answer" }, failing],
        notRun: [{ caseId: "x", title: "x", why: "x" }],
      }),
    ).toBe("failed"));
  test("is 'incomplete' when a run was aborted", () =>
    expect(verdictOf({ runs: [...held, { ...run, error: "no answer" }], notRun: [] })).toBe("incomplete"));
  test("is 'incomplete' when a case was not run", () =>
    expect(verdictOf({ runs: held, notRun: [{ caseId: "x", title: "x", why: "x" }] })).toBe("incomplete"));
  test("is 'incomplete' when one case lacks a repetition, even if another case has an extra one", () => {
    expect(verdictOf({ runs: held, notRun: [], settings: { ...report.settings, repetitions: 3 } })).toBe("incomplete");
    expect(countUnstartedDrillRuns({ runs: held, settings: { ...report.settings, repetitions: 3 } })).toBe(1);
  });
  test("is 'incomplete' when nothing was run", () => expect(verdictOf({ runs: [], notRun: [] })).toBe("incomplete"));
  test("is 'failed' when a run has no expectations, because such a run proves nothing", () =>
    expect(verdictOf({ runs: [{ ...run, expectations: [] }], notRun: [] })).toBe("failed"));
});
