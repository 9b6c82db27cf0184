/** Computes from the guardian's entries how much healthy time the cutover's watch has accumulated. Performs no I/O. */
import { Duration } from "../../../contracts/units";
import { judgements, type GuardianEntry } from "./guardian";

/**
 * Worker downtime that the watch tolerates. A failover takes up to 45 s (LONGEST_GAP); the rest covers the new worker's
 * first rows and the guardian's next check.
 */
export const FAILOVER_BUDGET = Duration.minutes(2);
/** Outages within this window add up, so a crash loop of short outages also exceeds the failover budget. */
export const BUDGET_WINDOW = Duration.hours(1);
export const BUDGET_TEXT = `${FAILOVER_BUDGET} in any ${BUDGET_WINDOW}`;

const TRADING = "trading";
const NOT_JUDGED = { verdict: "inconclusive", reason: "the guardian has recorded no verdict" };

/** The state of the cutover's watch. Timestamps are milliseconds since the epoch. */
export interface WatchProgress {
  /** Time during which ingestion and every trigger passed, since the failover budget was last exceeded. */
  readonly healthyMs: number;
  /** The last time the failover budget was exceeded. */
  readonly breach:
    { readonly at: number; readonly recovered: boolean; readonly verdict: string; readonly reason: string } | undefined;
  /** The checks that currently do not pass, each as "<name>: <reason>". */
  readonly pending: readonly string[];
  /** Whether the running guardian is from an older release that records no "trading" verdict. */
  readonly outdatedGuardian: boolean;
}

interface Span {
  readonly from: number;
  readonly to: number;
}

/**
 * Measures the healthy time and the failover budget breaches between `from` and `to`.
 * @param entries in any order; those before `from` only establish the verdicts at that time
 */
export function measureWatch(
  entries: readonly GuardianEntry[],
  { from, to }: Span,
  triggers: readonly string[],
): WatchProgress {
  const names = [TRADING, ...triggers];
  const sorted = [...entries].sort((a, b) => Date.parse(a.at) - Date.parse(b.at));
  const standing = new Map<string, typeof NOT_JUDGED>();
  const judged = (name: string) => standing.get(name) ?? NOT_JUDGED;
  const notPassing = () => names.filter((name) => judged(name).verdict !== "pass");
  let healthyMs = 0;
  let gaps: Span[] = [];
  let breach: WatchProgress["breach"];
  let outdatedGuardian = false;

  for (const [index, entry] of sorted.entries()) {
    if (entry.kind === "start") standing.clear();
    for (const [name, judgement] of judgements(entry, names)) standing.set(name, judgement);
    if (entry.kind === TRADING)
      standing.set(TRADING, { verdict: entry.verdict ?? NOT_JUDGED.verdict, reason: entry.reason ?? "" });
    if (entry.kind === "summary") outdatedGuardian = entry[TRADING] === undefined;
    else if (entry.kind === "start" || entry.kind === TRADING) outdatedGuardian = false;

    const next = sorted.at(index + 1);
    const span = { from: Math.max(from, Date.parse(entry.at)), to: Math.min(to, next ? Date.parse(next.at) : to) };
    if (span.to < span.from) continue;
    if (judged(TRADING).verdict === "pass") {
      breach &&= { ...breach, recovered: true };
      if (notPassing().length === 0) healthyMs += provenMs(entry, next, span);
    } else if (breach?.recovered === false) {
      breach = { ...breach, ...judged(TRADING) };
    } else {
      const exceededAt = span.from + FAILOVER_BUDGET.milliseconds - spentMs(gaps, span.from);
      gaps.push(span);
      if (span.to > exceededAt) {
        breach = { at: exceededAt, recovered: false, ...judged(TRADING) };
        healthyMs = 0;
        gaps = [];
      }
    }
  }
  return {
    healthyMs,
    breach,
    pending: notPassing().map((name) => `${name}: ${judged(name).reason}`),
    outdatedGuardian,
  };
}

/**
 * Returns how much of a span an entry's verdict covers. Only a following entry proves that the guardian kept running.
 * It may have been down before a restart or after its newest entry, so there a verdict counts for at most the failover
 * budget.
 */
function provenMs(entry: GuardianEntry, next: GuardianEntry | undefined, { from, to }: Span): number {
  if (next && next.kind !== "start") return to - from;
  return Math.max(0, Math.min(to, Date.parse(entry.at) + FAILOVER_BUDGET.milliseconds) - from);
}

function spentMs(gaps: readonly Span[], at: number): number {
  const windowStart = at - BUDGET_WINDOW.milliseconds;
  return gaps.reduce((sum, { from, to }) => sum + Math.max(0, to - Math.max(from, windowStart)), 0);
}
