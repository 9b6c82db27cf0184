/** Selects the lines of one log that match `--since` and `--grep`, keeping at most `--tail` of them in memory. */

export interface LogQuery {
  /** Earliest time of the log lines to select, in epoch milliseconds. @default the start of the log */
  readonly since?: number;
  /** Pattern that a log line must match. @default every line matches */
  readonly grep?: RegExp;
  readonly tail: number;
}

interface SelectedLine {
  readonly text: string;
  /** When the line was written, if that is known. */
  readonly time?: number;
  /**
   * Sort key for merging logs: the earliest time at which this line could have been written. It never decreases within
   * a log, so each log's order is kept.
   */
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

/**
 * Returns a stateful filter for a log's lines. It passes those that match `grep`, and their continuation lines, such as
 * the rest of a stack trace.
 */
export function createLineMatcher(grep: RegExp | undefined): (text: string) => boolean {
  const isContinuation = createContinuationTracker();
  let matched = false;
  return (text) => (matched = (isContinuation(text) && matched) || !grep || grep.test(text));
}

export class MatchingLogLineBuffer {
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

  /** The last `--tail` log lines that match the query. */
  get lines(): readonly SelectedLine[] {
    return this.kept.slice(Math.max(0, this.kept.length - this.query.tail));
  }

  /** The number of earlier matching lines that `--tail` excludes. */
  get omitted(): number {
    return Math.max(0, this.matches - this.query.tail);
  }

  /** Records that all log lines added from here on were written at or after `time`. */
  advanceTo(time: number): void {
    this.notBefore = Math.max(this.notBefore, time);
  }

  /**
   * Adds the log's next line. A line without a timestamp is kept until a later line's timestamp proves that it was
   * written before `--since`.
   */
  add(text: string, time?: number): void {
    const { since = 0, tail } = this.query;
    const continues = this.isContinuation(text);
    // A continuation line keeps the sort time of its first line, so that merging logs does not split a stack trace.
    if (time !== undefined && !continues) this.advanceTo(time);
    const isMatch = this.isMatch(text);
    if (time === undefined) this.afterOlderLine &&= continues;
    else this.afterOlderLine = Math.max(time, this.notBefore) < since;
    if (this.afterOlderLine) {
      this.kept.length = 0;
      this.matches = 0;
    } else if (isMatch) {
      this.matches++;
      // Discard old lines in batches, because removing one line at a time would shift the whole array each time.
      if (this.kept.push({ text, time, notBefore: this.notBefore }) > 2 * tail) this.kept = [...this.lines];
    }
  }
}
