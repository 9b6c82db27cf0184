/**
 * Infers from the Nomad agent's log when templates that failed during an outage are rendered again. The agent logs each
 * scheduled retry, but not its success.
 */

/**
 * Matches `<time> server-1 nomad: ... (view) vault.read(...): ... (retry attempt 7 after "16s")`. In a multi-line
 * error, the retry suffix is on the last line, which has its own timestamp.
 */
const RETRY_LINE_PATTERN =
  /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)([+-]\d\d):?(\d\d) .*\(retry attempt \d+ after "([^"]+)"\)/;
const GO_UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 };

/**
 * Returns the time of the latest scheduled template retry in epoch milliseconds, or undefined if no template failed.
 * After that time, all templates are rendered unless a newer failure is logged.
 * @param journal timestamped log lines of a node's Nomad agent
 */
export function findLastTemplateRetryTime(journal: readonly string[]): number | undefined {
  const due = journal.flatMap((line) => {
    const match = RETRY_LINE_PATTERN.exec(line);
    return match ? Date.parse(`${match[1]}${match[2]}:${match[3]}`) + parseGoDurationMs(match[4]) : [];
  });
  return due.length === 0 ? undefined : Math.max(...due);
}

/** Converts a Go duration, such as "1m0s", "250ms" or "1.5s", to milliseconds. */
export function parseGoDurationMs(text: string): number {
  return [...text.matchAll(/([\d.]+)(ms|s|m|h)/g)].reduce(
    (sum, [, count, unit]) => sum + Number(count) * GO_UNITS_MS[unit],
    0,
  );
}
