/** Summarizes the repetitions of each drill case. */
import { groupBy } from "../../scripts/command/collections";
import {
  hasRunPassed,
  WORKER_JOB_VARIANTS,
  type DrillCaseRun,
  type DrillReport,
  type DuplicateWorkCounts,
  type WorkerJobVariant,
  type WorkerUptimeMeasurements,
} from "./result";

/** The worst and the median value of a measurement across repetitions. */
export interface WorstAndMedian {
  readonly worst: number;
  readonly median: number;
}

interface WorkerPolicySummary {
  readonly overlapMs: WorstAndMedian;
  readonly overlapAtMostMs: WorstAndMedian;
  readonly connectionOverlapMs: WorstAndMedian;
  readonly longestGapMs: WorstAndMedian;
  /**
   * Time from the first fault or action until the worker ran again; null if any repetition ended with no worker
   * running.
   */
  readonly downForMs: WorstAndMedian | null;
  readonly starts: WorstAndMedian;
  /** Number of repetitions in which the worker ran without interruption. */
  readonly undisturbed: number;
}

export interface DrillCaseSummary {
  readonly caseId: string;
  readonly title: string;
  readonly group: string;
  /** Number of repetitions that were started. */
  readonly runs: number;
  /** Number of repetitions in which the drill itself had no error. Only these contribute measurements. */
  readonly measured: number;
  /** Number of repetitions that met every expectation. */
  readonly passed: number;
  readonly expectations: { readonly held: number; readonly of: number };
  /** Summaries for the worker job with a lease and the one without; null if no repetition produced measurements. */
  readonly policies: Readonly<Record<WorkerJobVariant, WorkerPolicySummary>> | null;
  /** Numbers of duplicate orders, ingestion runs and rows, summed over the repetitions. */
  readonly duplicates: DuplicateWorkCounts;
  /** Time until the lab was healthy after the fault or operator action; null if any repetition timed out first. */
  readonly recoveredMs: WorstAndMedian | null;
}

/** Returns one summary per case, in the order in which the cases first ran. */
export function summarizeCases({ runs }: Pick<DrillReport, "runs">): DrillCaseSummary[] {
  return [...groupBy(runs, ({ caseId }) => caseId).values()].map(summarizeCase);
}

function summarizeCase(runs: readonly DrillCaseRun[]): DrillCaseSummary {
  const [{ caseId, title, group }] = runs;
  const measured = runs.filter(({ error }) => error === null);
  const expectations = measured.flatMap((run) => run.expectations);
  const count = (of: keyof DuplicateWorkCounts): number =>
    measured.reduce((sum, { duplicates }) => sum + duplicates[of], 0);
  return {
    caseId,
    title,
    group,
    runs: runs.length,
    measured: measured.length,
    passed: runs.filter(hasRunPassed).length,
    expectations: { held: expectations.filter(({ held }) => held).length, of: expectations.length },
    policies:
      measured.length === 0
        ? null
        : mapPolicies((policy) => policySummary(measured.map(({ measures }) => measures[policy]))),
    duplicates: {
      orders: count("orders"),
      ordersSent: count("ordersSent"),
      ordersInOverlap: count("ordersInOverlap"),
      plainOrders: count("plainOrders"),
      runs: count("runs"),
      rows: count("rows"),
    },
    recoveredMs: worstAndMedianOrNull(measured.map(({ recoveredMs }) => recoveredMs)),
  };
}

function policySummary(all: readonly WorkerUptimeMeasurements[]): WorkerPolicySummary {
  const of = (value: (measures: WorkerUptimeMeasurements) => number): WorstAndMedian => worstAndMedian(all.map(value));
  return {
    overlapMs: of(({ overlapMs }) => overlapMs),
    overlapAtMostMs: of(({ overlapAtMostMs }) => overlapAtMostMs),
    connectionOverlapMs: of(({ connectionOverlapMs }) => connectionOverlapMs),
    longestGapMs: of(({ longestGapMs }) => longestGapMs),
    downForMs: worstAndMedianOrNull(all.map(({ downForMs }) => downForMs)),
    starts: of(({ starts }) => starts),
    undisturbed: all.filter(({ undisturbed }) => undisturbed).length,
  };
}

function mapPolicies<T>(of: (policy: WorkerJobVariant) => T): Record<WorkerJobVariant, T> {
  return Object.fromEntries(WORKER_JOB_VARIANTS.map((policy) => [policy, of(policy)])) as Record<WorkerJobVariant, T>;
}

function worstAndMedianOrNull(values: readonly (number | null)[]): WorstAndMedian | null {
  const known = values.filter((value) => value !== null);
  return known.length === 0 || known.length < values.length ? null : worstAndMedian(known);
}

/** Returns the maximum and the median of a non-empty list. */
export function worstAndMedian(values: readonly number[]): WorstAndMedian {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = (sorted.length - 1) / 2;
  return { worst: sorted[sorted.length - 1], median: (sorted[Math.floor(middle)] + sorted[Math.ceil(middle)]) / 2 };
}

/**
 * Overall result of a drill.
 * `held`: every requested repetition met its expectations.
 * `incomplete`: no run failed, but some were aborted or have not run.
 */
export type DrillVerdict = "held" | "failed" | "incomplete";

type VerdictInput = Pick<DrillReport, "runs" | "notRun" | "settings">;

export function computeDrillVerdict(report: VerdictInput): DrillVerdict {
  const { runs, notRun } = report;
  if (runs.some((run) => run.error === null && !hasRunPassed(run))) return "failed";
  return runs.length > 0 && notRun.length === 0 && countUnstartedDrillRuns(report) === 0 && runs.every(hasRunPassed)
    ? "held"
    : "incomplete";
}

/** Counts the repetitions that were requested but never started, as in an interrupted drill. */
export function countUnstartedDrillRuns({
  runs,
  settings: { cases, repetitions },
}: Pick<VerdictInput, "runs" | "settings">): number {
  return cases.reduce(
    (sum, id) => sum + Math.max(0, repetitions - runs.filter(({ caseId }) => caseId === id).length),
    0,
  );
}
