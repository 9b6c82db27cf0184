/** Formats times, commits and descriptions for the drill report. */
import { formatDuration, pluralize } from "../../../scripts/command/format";
import type { ResultsReusedFromEarlierDrill, WorkerJobVariant } from "../result";

/** One-line description of the two worker jobs that the drill compares: with and without a lease. */
export const WORKER_VARIANT_DESCRIPTIONS: Readonly<Record<WorkerJobVariant, string>> = {
  lease: "the platform's worker, which runs only while it holds the lease",
  plain:
    "the same program under the usual hand-written policy: no lease, no disconnect block, rescheduled without limit",
};

/** Formats a duration no more precisely than it was measured, with a non-breaking space: "240 ms", "9.3 s", "312 s". */
export function formatDurationMs(ms: number): string {
  return formatDuration(ms, "precise").replaceAll(" ", "\u00a0");
}

/** Formats a duration, or returns the text `never` if it is null or undefined. */
export function formatOptionalDuration(ms: number | null | undefined, never: string): string {
  return ms === null || ms === undefined ? never : formatDurationMs(ms);
}

/** Formats an ISO timestamp as "2026-11-25 23:05 UTC". */
export function formatUtcTime(iso: string): string {
  const time = new Date(iso);
  return Number.isNaN(time.getTime()) ? iso : `${time.toISOString().slice(0, 16).replace("T", " ")} UTC`;
}

/** Shortens a commit hash to 12 digits, keeping any "+changes" suffix. */
export function shortCommit(commit: string): string {
  return commit.replace(/^([0-9a-f]{12})[0-9a-f]+/, "$1");
}

/**
 * Describes the runs that a resumed drill kept from an earlier commit, and the environment settings that have changed
 * since.
 * @param code formats an identifier, for example with backticks
 */
export function describeReusedDrillResults(
  { commit, values, runs }: ResultsReusedFromEarlierDrill,
  code: (text: string) => string = (text) => text,
): string {
  const count = runs.reduce((sum, { repetitions }) => sum + repetitions.length, 0);
  const other = Object.entries(values).map(([name, value]) => `${code(name)} was ${value}`);
  return (
    `${pluralize(count, "run")} ${count === 1 ? "is" : "are"} ` +
    `from earlier commit ${code(shortCommit(commit))}${other.length > 0 ? `, when ${other.join(" and ")} (the cases that this affects were rerun)` : ""}: ` +
    `${runs.map(({ caseId, repetitions }) => `${code(caseId)} (${repetitions.join(", ")})`).join(", ")}.`
  );
}
