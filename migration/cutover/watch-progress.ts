/**
 * Computes how long the platform has been healthy since the cutover, from the event log of the guardian (the monitoring
 * job). Performs no I/O.
 */
import { Duration } from "../../contracts/units";
import { extractRollbackTriggerVerdicts } from "./guardian";
import type { GuardianLedgerEntry } from "./guardian-entry";

/**
 * Worker downtime that is tolerated during post-cutover monitoring. A failover takes up to 45 s (MAX_WORKER_DOWNTIME); the rest
 * covers the new worker's first rows and the guardian's next check.
 */
export const WORKER_DOWNTIME_BUDGET = Duration.minutes(2);
/**
 * Sliding window over which worker outages are summed and compared with `WORKER_DOWNTIME_BUDGET`, so that a crash loop of
 * short outages also exceeds it.
 */
const WORKER_DOWNTIME_BUDGET_WINDOW = Duration.hours(1);
export const WORKER_DOWNTIME_BUDGET_TEXT = `${WORKER_DOWNTIME_BUDGET} in any ${WORKER_DOWNTIME_BUDGET_WINDOW}`;

const TRADING_CHECK = "trading";
const MISSING_VERDICT = { verdict: "inconclusive", reason: "the guardian has recorded no verdict" };

/** Progress of the monitoring period after the cutover. Timestamps are milliseconds since the epoch. */
export interface PostCutoverMonitoringProgress {
  /**
   * Total time in which the ingestion check and every rollback trigger passed. It restarts from zero whenever worker
   * downtime exceeds `WORKER_DOWNTIME_BUDGET`.
   */
  readonly healthyMs: number;
  /** When and why worker downtime last exceeded `WORKER_DOWNTIME_BUDGET`, and whether trading has recovered since. */
  readonly breach:
    { readonly at: number; readonly recovered: boolean; readonly verdict: string; readonly reason: string } | undefined;
  /** The checks that currently do not pass, each as "<name>: <reason>". */
  readonly pending: readonly string[];
}

interface TimeSpan {
  readonly from: number;
  readonly to: number;
}

/**
 * Measures the healthy time between `from` and `to`, and when worker downtime exceeded `WORKER_DOWNTIME_BUDGET`.
 * @param entries in any order; those before `from` only establish the verdicts at that time
 */
export function computePostCutoverMonitoringProgress(
  entries: readonly GuardianLedgerEntry[],
  { from, to }: TimeSpan,
  triggers: readonly string[],
): PostCutoverMonitoringProgress {
  const names = [TRADING_CHECK, ...triggers];
  const sorted = [...entries].sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
  const latestVerdicts = new Map<string, typeof MISSING_VERDICT>();
  const verdictOf = (name: string) => latestVerdicts.get(name) ?? MISSING_VERDICT;
  const notPassing = () => names.filter((name) => verdictOf(name).verdict !== "pass");
  let healthyMs = 0;
  let gaps: TimeSpan[] = [];
  let breach: PostCutoverMonitoringProgress["breach"];

  for (const [index, entry] of sorted.entries()) {
    if (entry.kind === "start") latestVerdicts.clear();
    for (const [name, judgement] of extractRollbackTriggerVerdicts(entry, names)) latestVerdicts.set(name, judgement);
    if (entry.kind === TRADING_CHECK)
      latestVerdicts.set(TRADING_CHECK, {
        verdict: entry.verdict ?? MISSING_VERDICT.verdict,
        reason: entry.reason ?? "",
      });

    const next = sorted.at(index + 1);
    const span = { from: Math.max(from, Date.parse(entry.at)), to: Math.min(to, next ? Date.parse(next.at) : to) };
    if (span.to < span.from) continue;
    if (verdictOf(TRADING_CHECK).verdict === "pass") {
      breach &&= { ...breach, recovered: true };
      if (notPassing().length === 0) healthyMs += monitoredMs(entry, next, span);
    } else if (breach?.recovered === false) {
      breach = { ...breach, ...verdictOf(TRADING_CHECK) };
    } else {
      const exceededAt = span.from + WORKER_DOWNTIME_BUDGET.milliseconds - spentBudgetMs(gaps, span.from);
      gaps.push(span);
      if (span.to > exceededAt) {
        breach = { at: exceededAt, recovered: false, ...verdictOf(TRADING_CHECK) };
        healthyMs = 0;
        gaps = [];
      }
    }
  }
  return {
    healthyMs,
    breach,
    pending: notPassing().map((name) => `${name}: ${verdictOf(name).reason}`),
  };
}

/**
 * Returns how many milliseconds of a time span after the log entry `entry` count as monitored. If the guardian (the
 * monitoring job) wrote its next entry without restarting, the whole span counts. Otherwise only the part within
 * `WORKER_DOWNTIME_BUDGET` of `entry` does.
 */
function monitoredMs(
  entry: GuardianLedgerEntry,
  next: GuardianLedgerEntry | undefined,
  { from, to }: TimeSpan,
): number {
  if (next && next.kind !== "start") return to - from;
  return Math.max(0, Math.min(to, Date.parse(entry.at) + WORKER_DOWNTIME_BUDGET.milliseconds) - from);
}

function spentBudgetMs(gaps: readonly TimeSpan[], at: number): number {
  const windowStart = at - WORKER_DOWNTIME_BUDGET_WINDOW.milliseconds;
  return gaps.reduce((sum, { from, to }) => sum + Math.max(0, to - Math.max(from, windowStart)), 0);
}
