/** Selects the lines of one log that match `--since` and `--grep`, keeping at most `--tail` of them in memory. */

export interface LogQuery {
  /** Unix milliseconds. @default the start of the log */
  readonly since?: number;
  /** @default every line matches */
  readonly grep?: RegExp;
  readonly tail: number;
}

interface SelectedLine {
  readonly text: string;
  /** When the line was written, if that is known. */
  readonly time?: number;
  /** The earliest time at which it can have been written. Never decreases within a log, so a merge keeps its order. */
  readonly notBefore: number;
}

/**
 * Returns a function that tells whether each line continues the previous one: an indented line, or the exception that
 * ends a Python traceback.
 */
function createContinuationTracker(): (text: string) => boolean {
  let isInTraceback = false;
  return (text) => {
    const isIndented = /^[ \t]/.test(text);
    const continues = isIndented || isInTraceback;
    if (!isIndented) isInTraceback = text.endsWith("Traceback (most recent call last):");
    return continues;
  };
}

/** Returns a filter for consecutive lines, which also passes the lines that continue a match. */
export function createLineMatcher(grep: RegExp | undefined): (text: string) => boolean {
  const isContinuation = createContinuationTracker();
  let matched = false;
  return (text) => (matched = (isContinuation(text) && matched) || !grep || grep.test(text));
}

export class LineSelection {
  private kept: SelectedLine[] = [];
  private matches = 0;
  private afterOlderLine = false;
  private readonly isContinuation = createContinuationTracker();
  private readonly isMatch: (text: string) => boolean;

  /** @param notBefore the earliest time at which the log can have started */
  constructor(
    private readonly query: LogQuery,
    private notBefore = 0,
  ) {
    this.isMatch = createLineMatcher(query.grep);
  }

  /** The last matching lines. */
  get lines(): readonly SelectedLine[] {
    return this.kept.slice(Math.max(0, this.kept.length - this.query.tail));
  }

  /** The number of earlier matching lines that the line count excludes. */
  get omitted(): number {
    return Math.max(0, this.matches - this.query.tail);
  }

  /** Records that all further lines were written at or after `time`. */
  advanceTo(time: number): void {
    this.notBefore = Math.max(this.notBefore, time);
  }

  /** Takes the log's next line. One without a time is dropped only when a later line proves that it is too old. */
  add(text: string, time?: number): void {
    const { since = 0, tail } = this.query;
    const continues = this.isContinuation(text);
    // A continuation keeps the position of its first line, so that a merge does not split a stack trace.
    if (time !== undefined && !continues) this.advanceTo(time);
    const isMatch = this.isMatch(text);
    if (time === undefined) this.afterOlderLine &&= continues;
    else this.afterOlderLine = Math.max(time, this.notBefore) < since;
    if (this.afterOlderLine) {
      this.kept.length = 0;
      this.matches = 0;
    } else if (isMatch) {
      this.matches++;
      // Trim in batches, because removing one line at a time would move the whole array each time.
      if (this.kept.push({ text, time, notBefore: this.notBefore }) > 2 * tail) this.kept = [...this.lines];
    }
  }
}
