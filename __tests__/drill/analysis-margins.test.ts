import { readFileSync } from "node:fs";
import {
  measureShutdownTimes,
  computeWorstFailoverTimesAndLimits,
  measureReplacementStartDelays,
  measureTakeoverTimes,
} from "../../lab/drills/analysis-margins";
import type { DrillCaseRun, LeaseStateTransition, WorkerRunningInterval } from "../../lab/drills/result";
import { exampleReport } from "./support/report-example";

const phase = (
  at: number,
  node: string,
  name: string,
  reason: string | null = null,
  allocation = `on-${node}`,
): LeaseStateTransition => ({ at, node, allocation, phase: name, reason });
const ran = (node: string, from: number, to: number): WorkerRunningInterval => ({
  policy: "lease",
  instance: `${node}-${from}`,
  node,
  from,
  to,
  ticks: Math.floor((to - from) / 100) + 1,
});
const [example] = exampleReport().runs;
const run = (more: Partial<DrillCaseRun>): DrillCaseRun => ({
  ...example,
  from: 0,
  to: 60_000,
  events: [],
  stretches: [],
  phases: [],
  connections: [],
  ...more,
});

describe("measured time from the last lease renewal to the worker's death", () => {
  const given = {
    phases: [
      phase(0, "a", "active"),
      phase(18_000, "a", "draining", "no renewal for 8000 ms"),
      phase(19_000, "a", "killing", "no renewal for 9000 ms"),
      phase(19_180, "a", "releasing", "no renewal for 9000 ms"),
    ],
    stretches: [ran("a", 0, 19_100)],
  };

  test("runs from sending the renewal until all processes are confirmed dead, with one sample per lost lease", () => {
    expect(measureShutdownTimes(run(given))).toEqual([9_180]);
    const twice = {
      phases: [
        ...given.phases,
        phase(30_000, "a", "acquiring"),
        phase(31_000, "a", "active"),
        phase(49_000, "a", "killing", "no renewal for 9100 ms"),
        phase(49_500, "a", "releasing"),
      ],
      stretches: [...given.stretches, ran("a", 31_100, 49_200)],
    };
    expect(measureShutdownTimes(run(twice))).toEqual([9_180, 9_600]);
  });

  test("extends to the worker's last heartbeat if it kept writing heartbeats after it was logged as dead", () => {
    expect(measureShutdownTimes(run({ ...given, stretches: [ran("a", 0, 22_000)] }))).toEqual([12_000]);
  });

  test("ends one heartbeat interval after the worker's last heartbeat if its death was not logged", () => {
    expect(measureShutdownTimes(run({ ...given, phases: given.phases.slice(0, 2) }))).toEqual([9_200]);
  });

  test("is not measured when the lease wrapper process was frozen together with its worker", () => {
    expect(
      measureShutdownTimes(
        run({
          phases: [
            phase(0, "a", "active"),
            phase(50_000, "a", "killing", "no renewal for 40000 ms"),
            phase(50_050, "a", "releasing", "no renewal for 40000 ms"),
          ],
          stretches: [ran("a", 0, 10_050), ran("a", 50_000, 50_040)],
        }),
      ),
    ).toEqual([]);
  });

  test("is not measured when the worker was stopped by SIGTERM instead of losing its lease", () => {
    expect(
      measureShutdownTimes(
        run({
          phases: [
            phase(0, "a", "active"),
            phase(5_000, "a", "draining", "stopped by SIGTERM"),
            phase(5_500, "a", "releasing", "stopped by SIGTERM"),
          ],
          stretches: [ran("a", 0, 5_400)],
        }),
      ),
    ).toEqual([]);
  });

  test("the lease protocol's source still contains the 'no renewal for … ms' log text that this measurement parses", () => {
    expect(readFileSync("runtime/worker-lease/protocol.ts", "utf8")).toContain(
      "`no renewal for ${Math.round(sinceRenewalMs)} ms`",
    );
  });
});

describe("measured time until a standby takes over an expired lease", () => {
  const EXPIRY = 20_000;
  const standby = phase(15_000, "b", "standby");
  const taken = (): LeaseStateTransition => phase(41_500, "b", "active");
  test("counts from the last lease renewal if it is logged, and otherwise from the previous worker's last heartbeat", () => {
    expect(
      measureTakeoverTimes(
        run({
          phases: [
            phase(0, "a", "active"),
            phase(18_000, "a", "draining", "no renewal for 8000 ms"),
            phase(18_100, "a", "releasing", "no renewal for 8000 ms"),
            standby,
            taken(),
          ],
          stretches: [ran("a", 100, 18_050)],
        }),
        EXPIRY,
      ),
    ).toEqual([31_500]);
    expect(
      measureTakeoverTimes(
        run({ phases: [phase(0, "a", "active"), standby, taken()], stretches: [ran("a", 100, 10_200)] }),
        EXPIRY,
      ),
    ).toEqual([31_300]);
  });

  test("is measured from the previous worker's last heartbeat when its node's log is lost", () => {
    expect(
      measureTakeoverTimes(run({ phases: [standby, taken()], stretches: [ran("a", 100, 10_200)] }), EXPIRY),
    ).toEqual([31_300]);
  });

  test("ignores a contender that entered standby only after the lease expired", () => {
    expect(
      measureTakeoverTimes(
        run({
          phases: [phase(0, "a", "active"), phase(36_000, "b", "standby"), phase(37_000, "b", "active")],
          stretches: [ran("a", 100, 10_200)],
        }),
        EXPIRY,
      ),
    ).toEqual([]);
  });

  test("is also measured when the lease is retaken by a wrapper process that restarted in the same allocation", () => {
    expect(
      measureTakeoverTimes(
        run({
          phases: [
            phase(0, "a", "active"),
            phase(12_000, "a", "standby", "starting"),
            phase(36_000, "a", "releasing", "the lease was refused"),
            phase(42_000, "a", "active"),
          ],
          stretches: [ran("a", 100, 10_200), ran("a", 42_100, 60_000)],
        }),
        EXPIRY,
      ),
    ).toEqual([31_800]);
  });

  test("is not measured for a lease that was released voluntarily, or for the first acquisition", () => {
    expect(
      measureTakeoverTimes(
        run({
          phases: [
            phase(0, "a", "active"),
            phase(5_000, "a", "draining", "stopped by SIGTERM"),
            phase(5_300, "a", "releasing", "stopped by SIGTERM"),
            phase(5_800, "b", "standby"),
            phase(6_000, "b", "active"),
          ],
          stretches: [ran("a", 100, 5_200)],
        }),
        EXPIRY,
      ),
    ).toEqual([]);
  });
});

test("replacement time runs from the fault to the start of a new allocation, and is not measured if none starts", () => {
  const events = [{ at: 5_000, kind: "fault" as const, what: "killed" }];
  const phases = [
    phase(0, "a", "active"),
    phase(6_000, "a", "draining"),
    phase(16_000, "b", "standby", "starting"),
    phase(40_000, "b", "active"),
  ];
  expect(measureReplacementStartDelays(run({ events, phases }))).toEqual([11_000]);
  expect(measureReplacementStartDelays(run({ events, phases: phases.slice(0, 2) }))).toEqual([]);
});

describe("a drill report's timing margins (measured times against their limits)", () => {
  test("each margin gives the longest measured time, its limit and the number of samples", () => {
    const margins = computeWorstFailoverTimesAndLimits(exampleReport());
    expect(margins).toEqual({
      "hand-over": { measuredMs: 2_080, of: 5_000, samples: 3 },
      "node-lost": { measuredMs: 38_730, of: 45_000, samples: 12 },
      frozen: { measuredMs: 227, of: 250, samples: 3 },
      "dead-after": { measuredMs: 8_610, of: 10_000, samples: 6 },
      "take-over": { measuredMs: 32_771, of: 34_000, samples: 9 },
      detection: { measuredMs: 13_860, of: 15_000, samples: 9 },
      "detection-leader": { measuredMs: 37_460, of: 38_000, samples: 3 },
    });
  });

  test("aborted runs contribute no samples, and a margin is omitted if the report lacks the setting for its limit", () => {
    const report = exampleReport();
    const broken = { ...report, runs: report.runs.map((it) => ({ ...it, error: "no answer" })) };
    expect(computeWorstFailoverTimesAndLimits(broken)).toEqual({});
    const { "lease.deadAfter": _, ...values } = report.settings.values;
    expect(
      computeWorstFailoverTimesAndLimits({ ...report, settings: { ...report.settings, values } }),
    ).not.toHaveProperty("dead-after");
  });
});
