/** Runs every repetition of every drill case, and saves the report after each run. */
import { formatDuration } from "../../scripts/command/format";
import type { DrillCase } from "./case";
import type { DrillProgressDisplay } from "./progress";
import {
  hasRunPassed,
  type AbortedRun,
  type DrillCaseRun,
  type DrillReport,
  type SkippedRun,
  type WorkerUptimeMeasurements,
} from "./result";
import { runCase } from "./run-case";
import type { DrillLab } from "./drill-lab";
import { CommandInterrupted } from "../../scripts/command/errors";

interface DrillOptions {
  readonly cases: readonly DrillCase[];
  readonly repetitions: number;
  readonly scene: DrillLab;
  readonly progress: DrillProgressDisplay;
  /** Saves the report. Called after each run. */
  readonly keep: (report: DrillReport) => void;
  readonly today: () => Date;
}

/**
 * Runs the drill case repetitions that are missing from a report.
 * @param begun the report so far. Completed runs are kept; aborted ones are repeated and recorded in `brokeOff`
 * @returns the report; after an interruption, it lists the remaining runs in `notRun`
 */
export async function runDrill(
  begun: DrillReport,
  { cases, repetitions, scene, progress, keep, today }: DrillOptions,
): Promise<DrillReport> {
  let report: DrillReport = {
    ...begun,
    brokeOff: [...(begun.brokeOff ?? []), ...begun.runs.flatMap(toAbortedRun)],
    runs: begun.runs.filter(({ error }) => error === null),
    // Keep only the cases that were left out. An interruption listed the others.
    notRun: begun.notRun.filter(
      ({ caseId, repetition }) => repetition === undefined && !begun.settings.cases.includes(caseId),
    ),
  };
  // Run every case once before repeating any, so that an interrupted drill covers as many cases as possible.
  const all = Array.from({ length: repetitions }, (_, i) =>
    cases.map((drillCase) => ({ drillCase, repetition: i + 1 })),
  ).flat();
  const left = all.filter(
    ({ drillCase, repetition }) =>
      !report.runs.some((run) => run.caseId === drillCase.id && run.repetition === repetition),
  );
  if (left.length < all.length) progress.say(`${all.length - left.length} of ${all.length} runs are already complete`);
  for (const [index, { drillCase, repetition }] of left.entries()) {
    progress.begin(
      `${all.length - left.length + index + 1}/${all.length} ${drillCase.id} (${repetition} of ${repetitions}): ${drillCase.title}`,
    );
    let run: DrillCaseRun;
    try {
      run = await runCase(drillCase, scene, {
        repetition,
        say: (line) => progress.say(line),
        startedAt: today().toISOString(),
      });
    } catch (error) {
      if (!(error instanceof CommandInterrupted)) throw error;
      report = { ...report, notRun: [...report.notRun, ...toNotRunEntries(left.slice(index))] };
      break;
    }
    progress.end(formatRunOutcome(run), hasRunPassed(run));
    report = { ...report, runs: [...report.runs, run] };
    keep(report);
  }
  keep(report);
  return report;
}

function toAbortedRun({ caseId, title, repetition, startedAt, error }: DrillCaseRun): AbortedRun[] {
  return error === null ? [] : [{ caseId, title, repetition, startedAt, error }];
}

function toNotRunEntries(
  left: readonly { readonly drillCase: DrillCase; readonly repetition: number }[],
): SkippedRun[] {
  return left.map(({ drillCase: { id, title }, repetition }) => ({
    caseId: id,
    title,
    repetition,
    why: `repetition ${repetition}: the drill was interrupted; resume with: npm run gvfx -- drill singleton --continue`,
  }));
}

/** Formats a run's outcome as one line. */
export function formatRunOutcome(run: DrillCaseRun): string {
  if (run.error !== null) return `inconclusive: ${run.error}`;
  const failed = run.expectations.filter(({ held }) => !held);
  const measured = `with the lease: ${formatMeasures(run.measures.lease)}; the plain policy: ${formatMeasures(run.measures.plain)}`;
  return failed.length === 0
    ? measured
    : `${measured}; expected ${failed.map(({ what, found }) => `"${what}", found ${found}`).join("; ")}`;
}

function formatMeasures({ overlapMs, longestGapMs }: WorkerUptimeMeasurements): string {
  return `two workers at once for ${formatDuration(overlapMs)}, no worker for ${formatDuration(longestGapMs)}`;
}
