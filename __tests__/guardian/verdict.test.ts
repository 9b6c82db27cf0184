import {
  evaluateRollbackTrigger,
  combineVerdicts,
  type RollbackTriggerSample,
  type RollbackTriggerRule,
} from "../../runtime/guardian/verdict";
import { environment } from "../jobs/support/example-environment";

const NOW = Date.parse("2026-01-01T12:00:00Z");
const TRIGGER: RollbackTriggerRule = {
  windowMs: 300_000,
  threshold: 0.05,
  minimumSamples: 20,
  missingData: "inconclusive",
};

/** Builds probe samples one second apart, ending at `NOW`. */
const probes = (successes: number, errors: number): RollbackTriggerSample[] =>
  Array.from({ length: successes + errors }, (_, i) => ({
    at: NOW - (successes + errors - 1 - i) * 1_000,
    error: i < errors,
  }));
const missing = (n: number): RollbackTriggerSample[] =>
  Array.from({ length: n }, (_, i) => ({ at: NOW - (n - 1 - i) * 1_000, missing: "answered 401" }));

describe("a ratio-based rollback trigger", () => {
  test("passes when the ratio of errors to probes is at the threshold, and fails with one more error", () => {
    expect(evaluateRollbackTrigger(TRIGGER, probes(95, 5), NOW)).toMatchObject({ verdict: "pass", value: 0.05 });
    expect(evaluateRollbackTrigger(TRIGGER, probes(94, 6), NOW)).toMatchObject({
      verdict: "fail",
      value: 0.06,
      reason: "0.06 is more than 0.05 in 300 s",
    });
  });

  test("is inconclusive with one sample fewer than minimumSamples, even if all samples are errors", () => {
    expect(evaluateRollbackTrigger(TRIGGER, probes(0, 19), NOW)).toMatchObject({
      verdict: "inconclusive",
      value: null,
      attempted: 19,
    });
    expect(evaluateRollbackTrigger(TRIGGER, probes(0, 20), NOW).verdict).toBe("fail");
    expect(evaluateRollbackTrigger(TRIGGER, probes(20, 0), NOW).verdict).toBe("pass");
  });

  test("is inconclusive before any probe was sent", () => {
    for (const missingData of ["inconclusive", "fail"] as const)
      expect(evaluateRollbackTrigger({ ...TRIGGER, missingData }, [], NOW).verdict).toBe("inconclusive");
  });

  test("takes its verdict from its missingData setting if the probes returned no data", () => {
    expect(evaluateRollbackTrigger(TRIGGER, missing(20), NOW)).toMatchObject({
      verdict: "inconclusive",
      answered: 0,
      attempted: 20,
      reason: expect.stringContaining("answered 401"),
    });
    expect(evaluateRollbackTrigger({ ...TRIGGER, missingData: "fail" }, missing(20), NOW).verdict).toBe("fail");
    expect(
      evaluateRollbackTrigger({ ...TRIGGER, missingData: "fail" }, [...missing(20), ...probes(20, 0)], NOW).verdict,
    ).toBe("pass");
  });

  test("ignores a sample with a timestamp in the future", () => {
    expect(evaluateRollbackTrigger(TRIGGER, probes(0, 20), NOW - 1)).toMatchObject({
      verdict: "inconclusive",
      attempted: 19,
    });
  });

  test("that is inconclusive for missing data gives the reason of the newest sample that had no data", () => {
    const samples = [{ at: NOW - 30_000, missing: "timed out" }, ...missing(18), ...probes(1, 0)];
    expect(evaluateRollbackTrigger(TRIGGER, samples, NOW).reason).toMatch(/answered 401$/);
  });

  test("counts a sample until the sample is as old as the trigger's window", () => {
    const old: RollbackTriggerSample = { at: NOW - 300_000, error: true };
    const trigger = { ...TRIGGER, minimumSamples: 1 };
    expect(evaluateRollbackTrigger(trigger, [old], NOW).verdict).toBe("inconclusive");
    expect(evaluateRollbackTrigger(trigger, [{ ...old, at: old.at + 1 }], NOW).verdict).toBe("fail");
  });
});

describe("a count-based rollback trigger", () => {
  const trigger: RollbackTriggerRule = {
    windowMs: 600_000,
    threshold: 1,
    minimumSamples: 1,
    missingData: "inconclusive",
  };
  test("passes at its threshold, fails above it, and treats a count of zero as valid data", () => {
    const at = (count: number) => evaluateRollbackTrigger(trigger, [{ at: NOW, count }], NOW);
    expect([at(0), at(1), at(2)].map(({ verdict, value }) => [verdict, value])).toEqual([
      ["pass", 0],
      ["pass", 1],
      ["fail", 2],
    ]);
  });
  test("uses the count of the newest sample that has data", () => {
    expect(
      evaluateRollbackTrigger(
        trigger,
        [
          { at: NOW - 3, count: 9 },
          { at: NOW - 2, count: 0 },
          { at: NOW - 1, missing: "answered 500" },
        ],
        NOW,
      ),
    ).toMatchObject({ verdict: "pass", value: 0 });
  });
});

test.each(Object.entries(environment.cutover.rollback))(
  "production's rollback trigger %s passes at its threshold, fails just above it, and is inconclusive without samples",
  (name, { window, threshold, minimumSamples, missingData }) => {
    const trigger = { windowMs: window.milliseconds, threshold, minimumSamples, missingData };
    const ratio = name.endsWith("Ratio");
    const side = (over: boolean): RollbackTriggerSample[] =>
      ratio
        ? probes(
            ...((over ? [99 - threshold * 100, threshold * 100 + 1] : [100 - threshold * 100, threshold * 100]).map(
              Math.round,
            ) as [number, number]),
          )
        : [{ at: NOW, count: threshold + Number(over) }];
    expect(evaluateRollbackTrigger(trigger, side(false), NOW).verdict).toBe("pass");
    expect(evaluateRollbackTrigger(trigger, side(true), NOW).verdict).toBe("fail");
    expect(evaluateRollbackTrigger(trigger, [], NOW).verdict).toBe("inconclusive");
  },
);

test("the overall verdict fails if any trigger fails, and passes only if all pass", () => {
  expect(combineVerdicts(["pass", "inconclusive", "fail"])).toBe("fail");
  expect(combineVerdicts(["pass", "inconclusive"])).toBe("inconclusive");
  expect(combineVerdicts(["pass", "pass"])).toBe("pass");
  expect(combineVerdicts([])).toBe("inconclusive");
});
