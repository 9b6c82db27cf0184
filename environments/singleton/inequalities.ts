/**
 * Inequalities between an environment's timings, which guarantee a single worker and short outages. Synth rejects an
 * environment that violates one or leaves less than its margin. runtime/worker-lease/README.md lists them.
 */
import { Duration } from "../../contracts/units";
import type { ValidationFinding } from "../schema/finding";
import { AVAILABILITY_INEQUALITIES } from "./availability";
import type { TimingInequality, LeaseAndNomadTimings } from "./inequality";
import { SAFETY_INEQUALITIES } from "./safety";

export const LEASE_TIMING_INEQUALITIES: readonly TimingInequality[] = [
  ...SAFETY_INEQUALITIES.map((row) => ({ ...row, kind: "safety" as const })),
  ...AVAILABILITY_INEQUALITIES.map((row) => ({ ...row, kind: "availability" as const })),
];

/**
 * Returns the amount by which the right side exceeds the left, in milliseconds. Negative if the inequality is violated.
 */
export function inequalityMarginMs(inequality: TimingInequality, env: LeaseAndNomadTimings): number {
  return inequality.right(env).milliseconds - inequality.left(env).milliseconds;
}

/** Returns a finding for each inequality that is violated or has too small a margin. */
export function validateLeaseTimings(env: LeaseAndNomadTimings): ValidationFinding[] {
  return LEASE_TIMING_INEQUALITIES.flatMap((inequality) => {
    const margin = inequalityMarginMs(inequality, env);
    if (margin >= inequality.atLeast.milliseconds) return [];
    const verdict =
      margin < 0
        ? `is violated by ${Duration.ms(-margin)}`
        : `has a margin of ${Duration.ms(margin)} but needs ${inequality.atLeast}`;
    return [
      {
        path: inequality.field,
        message: `[${inequality.id}] ${inequality.statement} ${verdict} (${inequality.left(env)} ≤ ${inequality.right(env)}): ${inequality.why}. Fix: ${inequality.fix}`,
        example: inequality.example,
      },
    ];
  });
}
