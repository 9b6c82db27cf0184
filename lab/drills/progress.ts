/** Shows a drill's progress as lines with elapsed times, plus a live status line on a terminal. */
import { CLEAR_LINE } from "../../scripts/command/output";
import { toPlainLine } from "../../scripts/command/plain-text";

export interface DrillProgressDisplay {
  readonly begin: (title: string) => void;
  readonly say: (line: string) => void;
  readonly end: (outcome: string, ok: boolean) => void;
  /** Clears the live status line and stops updating it. */
  readonly close: () => void;
}

interface DrillProgressProps {
  readonly terminal: boolean;
  /** Writes a line. */
  readonly write: (line: string) => void;
  /** Writes text without a newline. Used only on a terminal. */
  readonly writeRaw?: (text: string) => void;
  /** Terminal width in characters. @default 100 */
  readonly columns?: number;
  readonly clock?: () => number;
}

const SECOND_MS = 1_000;
/** Longest time without output while a drill case runs, if no live status line is shown (as in CI). */
const MAX_SILENCE_MS = 30_000;

export function createDrillProgressDisplay({
  terminal,
  write,
  writeRaw = () => undefined,
  columns = 100,
  clock = Date.now,
}: DrillProgressProps): DrillProgressDisplay {
  const began = clock();
  let title: string | undefined;
  let last = "";
  let caseBegan = began;
  let printedAt = began;
  const stamp = (): string => `[${((clock() - began) / 1_000).toFixed(0).padStart(5)} s]`;
  const live = (): void => {
    if (terminal && title !== undefined)
      writeRaw(
        `${CLEAR_LINE}${toPlainLine(`${stamp()} ${title}, ${((clock() - caseBegan) / 1_000).toFixed(0)} s: ${last}`).slice(0, columns - 1)}`,
      );
  };
  const line = (text: string): void => {
    if (terminal) writeRaw(CLEAR_LINE);
    write(text);
    printedAt = clock();
    live();
  };
  const remind = (): void => {
    if (title !== undefined && clock() - printedAt >= MAX_SILENCE_MS)
      line(`${stamp()}   still waiting, after: ${last}`);
  };
  const timer = setInterval(terminal ? live : remind, SECOND_MS).unref();
  return {
    begin: (what) => {
      [title, last, caseBegan] = [what, "setting up the case", clock()];
      if (terminal) live();
      else line(`${stamp()} ${what} ...`);
    },
    say: (what) => {
      last = what;
      if (terminal && title !== undefined) live();
      else line(`${stamp()}   ${what}`);
    },
    end: (outcome, ok) => {
      const [of, took] = [title ?? "", ((clock() - caseBegan) / 1_000).toFixed(0)];
      title = undefined;
      line(`${stamp()} ${ok ? "passed" : "FAILED"} ${of} (${took} s)\n${" ".repeat(10)}${outcome}`);
    },
    close: () => {
      clearInterval(timer);
      title = undefined;
      if (terminal) writeRaw(CLEAR_LINE);
    },
  };
}
