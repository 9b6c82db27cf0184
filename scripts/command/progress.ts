/**
 * Displays the progress of long operations: a bar on a terminal, a line every few seconds in a log, and nothing with
 * --json.
 */
import { formatDuration } from "./format";
import { CLEAR_LINE } from "./output";
import { toPlainLine } from "./plain-text";

export interface ProgressReporter {
  /**
   * Begins a step.
   * @param total size of the step in the unit that `advance` counts (mostly bytes); undefined when it is not known
   */
  step(what: string, total?: number): ProgressStep;
}

export interface ProgressStep {
  /** Adds `n` units to the completed amount. */
  advance(n: number): void;
  /** Marks the step as successful. @param note a short summary, for example "12 tables" */
  done(note?: string): void;
  /** Marks the step as failed. @param note a short reason; the error itself gives the details */
  failed(note: string): void;
}

const SILENT_STEP: ProgressStep = { advance: () => undefined, done: () => undefined, failed: () => undefined };

/** Displays no progress. Used with --json, and when the caller shows its own progress. */
export const silentProgress: ProgressReporter = { step: () => SILENT_STEP };

/**
 * The stream that receives progress output. It is standard error, so that standard output contains only the command's
 * result.
 */
interface ProgressStream {
  /** Whether the stream is a terminal. */
  readonly isTTY?: boolean;
  /** Terminal width in characters. @default 100 */
  readonly columns?: number;
  write(text: string): unknown;
}

/** Minimum time between redraws of the progress bar. Faster redraws would cost time without being visible. */
const DRAW_EVERY_MS = 100;
/**
 * Minimum time between progress lines in a log. It shows that work continues, yet keeps an hour's log under 1,000
 * lines.
 */
const LINE_EVERY_MS = 5_000;
const BAR_CELLS = 24;
/** Fraction of a step that must be complete before the remaining time is estimated. */
const MIN_FRACTION_FOR_ESTIMATE = 0.02;

/**
 * Writes one line for each finished step. On a terminal, one live line shows all running steps.
 * @param clock returns a monotonic time in milliseconds
 */
export function createTerminalProgress(
  stream: ProgressStream = process.stderr,
  clock: () => number = Date.now,
): ProgressReporter {
  const terminal = stream.isTTY === true;
  const running = new Set<RunningStep>();
  let lastDrawn = -Infinity;

  const clear = (): void => void (terminal && stream.write(CLEAR_LINE));
  const draw = (): void => {
    if (!terminal || running.size === 0) return;
    lastDrawn = clock();
    const text = [...running].map((step) => formatRunningStep(step, clock())).join(" | ");
    stream.write(`${CLEAR_LINE}${text.slice(0, (stream.columns ?? 100) - 1)}`);
  };

  return {
    step: (title, total) => {
      const what = toPlainLine(title);
      const step: RunningStep = { what, total, done: 0, began: clock(), lastLoggedAt: clock() };
      let finished = false;
      running.add(step);
      if (terminal) draw();
      else stream.write(`       ${what} ...\n`);
      const end = (mark: string, note: string | undefined): void => {
        if (finished) return;
        finished = true;
        running.delete(step);
        clear();
        stream.write(
          `${mark} ${what}${note ? `: ${toPlainLine(note)}` : ""} (${formatDuration(clock() - step.began)})\n`,
        );
        draw();
      };
      return {
        advance: (n) => {
          step.done += n;
          const now = clock();
          if (finished) return;
          if (terminal) {
            if (now - lastDrawn >= DRAW_EVERY_MS) draw();
          } else if (now - step.lastLoggedAt >= LINE_EVERY_MS) {
            step.lastLoggedAt = now;
            stream.write(`       ${formatRunningStep(step, now)}\n`);
          }
        },
        done: (note) => end("ok    ", note),
        failed: (note) => end("FAILED", note),
      };
    },
  };
}

interface RunningStep {
  readonly what: string;
  readonly total: number | undefined;
  readonly began: number;
  done: number;
  lastLoggedAt: number;
}

function formatRunningStep({ what, total, done, began }: RunningStep, now: number): string {
  const took = formatDuration(now - began);
  if (total === undefined || total <= 0) return `${what}${done > 0 ? `: ${formatAmount(done)}` : ""}, ${took}`;
  const share = Math.min(1, done / total);
  const cells = Math.floor(share * BAR_CELLS);
  return `[${"#".repeat(cells)}${"-".repeat(BAR_CELLS - cells)}] ${Math.floor(share * 100)
    .toString()
    .padStart(3)} % ${what}, ${took}${formatRemainingTime(share, now - began)}`;
}

/**
 * Formats the estimated remaining time. Returns "" early in a step, when an estimate would be wrong by orders of
 * magnitude.
 */
function formatRemainingTime(share: number, elapsedMs: number): string {
  if (elapsedMs < 1_000 || share < MIN_FRACTION_FOR_ESTIMATE || share >= 1) return "";
  return `, about ${formatDuration((elapsedMs * (1 - share)) / share)} left`;
}

const formatAmount = (n: number): string => n.toLocaleString("en-US");
