/**
 * Inequalities between an environment's timings, which guarantee a single worker and short outages. Synth rejects an
 * environment that violates one or leaves less than its margin. docs/design/worker.md lists them.
 */
import { Duration } from "../../contracts/units";
import type { Finding } from "../schema/cross-checks";
import { AVAILABILITY_INEQUALITIES } from "./availability";
import type { Inequality, SingletonTimes } from "./inequality";
import { SAFETY_INEQUALITIES } from "./safety";

export const INEQUALITIES: readonly Inequality[] = [
  ...SAFETY_INEQUALITIES.map((row) => ({ ...row, kind: "safety" as const })),
  ...AVAILABILITY_INEQUALITIES.map((row) => ({ ...row, kind: "availability" as const })),
];

/**
 * Returns the amount by which the right side exceeds the left, in milliseconds. Negative if the inequality is violated.
 */
export function marginMs(inequality: Inequality, env: SingletonTimes): number {
  return inequality.right(env).milliseconds - inequality.left(env).milliseconds;
}

/** Returns a finding for each inequality that is violated or has too small a margin. */
export function singletonFindings(env: SingletonTimes): Finding[] {
  return INEQUALITIES.flatMap((inequality) => {
    const margin = marginMs(inequality, env);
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
