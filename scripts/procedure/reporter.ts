/** Displays a procedure's progress. */
import type { ProgressReporter } from "../command/progress";
import type { RunnableProcedureStep, StepContext } from "./step";

export interface StepReporter {
  start(step: RunnableProcedureStep): StepDisplay | undefined;
  close?(): Promise<void>;
}

export interface StepDisplay extends Partial<Pick<StepContext, "report" | "advance">> {
  done?(note: string | undefined, seconds: number): void;
  failed?(error: Error): void;
}

/** Prints each step's title as it begins. */
export function createStepTitleReporter(write: (line: string) => void): StepReporter {
  return { start: ({ title }) => void write(title) };
}

/** Minimum time between two progress lines of a step. Some steps report every line of an image build. */
const REPORT_INTERVAL_MS = 10_000;

/** Prints a line with the elapsed time when a step begins and ends, and a sample of its progress in between. */
export function createLogReporter(write: (line: string) => void): StepReporter {
  const began = Date.now();
  const log = (text: string): void => write(`[${((Date.now() - began) / 1_000).toFixed(0).padStart(4)} s] ${text}`);
  return {
    start({ title }) {
      log(`${title} ...`);
      let lastPrinted = Date.now();
      return {
        report(line) {
          if (Date.now() - lastPrinted < REPORT_INTERVAL_MS) return;
          lastPrinted = Date.now();
          log(`  ${line}`);
        },
        done: (note, seconds) => log(formatCompletedStep(title, note, seconds)),
        failed: () => log(`${title}: failed`),
      };
    },
  };
}

/** Shows each step as a progress bar. */
export function createProgressBarReporter(
  progress: ProgressReporter,
  formatFailure = (_: Error) => "aborted",
): StepReporter {
  return {
    start({ title, total }) {
      const bar = progress.step(title, total);
      return {
        advance: (count) => bar.advance(count),
        done: (note) => bar.done(note),
        failed: (error) => bar.failed(formatFailure(error)),
      };
    },
  };
}

export function formatCompletedStep(title: string, note: string | undefined, seconds: number): string {
  return `${title}${note ? `: ${note}` : ""} (${seconds.toFixed(1)} s)`;
}
