/** How much of the watch the guardian's entries prove. Pure. */
import { Duration } from "../../../contracts/units";
import { judgements, type GuardianEntry } from "./guardian";

/** A failover takes up to 45 s (LONGEST_GAP); the rest is for the new worker's first rows and the guardian's next round. */
export const FAILOVER_BUDGET = Duration.minutes(2);
/** Gaps within this window add up, so a crash loop of short gaps exceeds the budget too. */
export const BUDGET_WINDOW = Duration.hours(1);
export const BUDGET_TEXT = `${FAILOVER_BUDGET} in any ${BUDGET_WINDOW}`;

const TRADING = "trading";
const NOT_JUDGED = { verdict: "inconclusive", reason: "the guardian has recorded no verdict" };

/** Times are milliseconds since the epoch. */
export interface WatchProgress {
  /** Time in which ingestion and every trigger passed, since the last breach. */
  readonly healthyMs: number;
  /** The last time the failover budget was exceeded. */
  readonly breach:
    { readonly at: number; readonly recovered: boolean; readonly verdict: string; readonly reason: string } | undefined;
  /** What does not pass now, each as "<name>: <reason>". */
  readonly pending: readonly string[];
  /** The running guardian is of a release that does not judge trading. */
  readonly outdatedGuardian: boolean;
}

interface Span {
  readonly from: number;
  readonly to: number;
}

/** @param entries in any order; those before `from` only establish the verdicts at that time */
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
 * Only its next entry proves that the guardian kept running. Before a restart, and after the newest entry, it may have been
 * down, so a verdict counts for no longer than a gap that the budget allows anyway.
 */
function provenMs(entry: GuardianEntry, next: GuardianEntry | undefined, { from, to }: Span): number {
  if (next && next.kind !== "start") return to - from;
  return Math.max(0, Math.min(to, Date.parse(entry.at) + FAILOVER_BUDGET.milliseconds) - from);
}

function spentMs(gaps: readonly Span[], at: number): number {
  const windowStart = at - BUDGET_WINDOW.milliseconds;
  return gaps.reduce((sum, { from, to }) => sum + Math.max(0, to - Math.max(from, windowStart)), 0);
}
