/** Limits how often a drill reports its progress. */

/**
 * Minimum time between progress lines. A request that blocks for its 15 s timeout can stretch the interval to about 30
 * s.
 */
const PROGRESS_INTERVAL_MS = 15_000;

/** Returns a function that passes a line to `say` at most once every `PROGRESS_INTERVAL_MS`. */
export function createProgressReporter(clock: { now(): number }, say: (line: string) => void): (line: string) => void {
  let last = clock.now();
  return (line) => {
    if (clock.now() - last < PROGRESS_INTERVAL_MS) return;
    last = clock.now();
    say(line);
  };
}
