/**
 * Derives past events from Nomad's retained history: lost nodes, jobs without a running allocation, and deploys.
 * Performs no I/O.
 */
import { formatOomKill } from "../../../runtime/guardian/oom-kills";
import type { NomadHistory, PastAllocation, NomadHistoryEvent } from "../../systems/nomad/history";
import { groupBy } from "../../command/collections";

export interface HistoryEvent {
  /** Start of the event, in epoch milliseconds. */
  readonly at: number;
  /** End of the event. Absent if it is ongoing or has no duration. */
  readonly until?: number;
  /** The event's subject: a node, a job, or a comma-separated list of jobs. */
  readonly who: string;
  readonly what: "away" | "closed" | "nothing ran" | "deployed" | "deploy failed" | "alert" | "said" | "killed";
  /**
   * Additional text that depends on the event's type: the node that took over in a failover, the reason why a deploy
   * failed or a task was killed, or a message's text.
   */
  readonly then?: string;
}

interface Span {
  readonly from: number;
  readonly to: number;
}

/** Shortest job downtime to report. An in-place restart takes less, and users do not notice it. */
const MIN_REPORTED_GAP_MS = 1_000;
/** Nomad deployments of different jobs within this time window are reported as a single deploy event. */
const DEPLOY_GROUPING_WINDOW_MS = 120_000;

export function listEvents(past: NomadHistory, since: number, now: number): HistoryEvent[] {
  const downtime = new Map(past.nodes.map(({ name, events }) => [name, nodeDownIntervals(events, now)]));
  const nodes = past.nodes.flatMap(({ name, events }) => [
    ...downtime.get(name)!.map((span) => intervalEvent(name, "away", span, now)),
    ...intervalsBetweenEvents(events, /marked as ineligible|drain strategy set/, /marked as eligible/, now).map(
      (span) => intervalEvent(name, "closed", span, now),
    ),
  ]);
  const jobs = [...groupBy(past.allocations, ({ job }) => job)].flatMap(([job, allocations]) =>
    findJobGaps(allocations, downtime, now).map((gap): HistoryEvent => ({
      ...intervalEvent(job, "nothing ran", gap, now),
      ...(gap.then ? { then: gap.then } : {}),
    })),
  );
  const kills = (past.oomKills ?? []).map((kill): HistoryEvent => ({
    at: kill.at,
    who: kill.job,
    what: "killed",
    then: `on ${kill.node}, ${formatOomKill(kill)}`,
  }));
  return [...nodes, ...kills, ...jobs, ...deployEvents(past)]
    .filter(({ at, until }) => (until ?? at) >= since)
    .sort((a, b) => a.at - b.at);
}

function intervalEvent(who: string, what: HistoryEvent["what"], { from, to }: Span, now: number): HistoryEvent {
  return { at: from, who, what, ...(to < now ? { until: to } : {}) };
}

const nodeDownIntervals = (events: readonly NomadHistoryEvent[], now: number): Span[] =>
  intervalsBetweenEvents(events, /heartbeat missed/, /re-?registered/i, now);

/**
 * Returns time intervals, each from an event that matches `begins` to the next event that matches `ends`. An interval
 * that is still open ends at `now`.
 */
function intervalsBetweenEvents(
  events: readonly NomadHistoryEvent[],
  begins: RegExp,
  ends: RegExp,
  now: number,
): Span[] {
  const spans: Span[] = [];
  let from: number | undefined;
  for (const { at, what } of [...events].sort((a, b) => a.at - b.at)) {
    if (begins.test(what)) from ??= at;
    else if (from !== undefined && ends.test(what)) {
      spans.push({ from, to: at });
      from = undefined;
    }
  }
  return from === undefined ? spans : [...spans, { from, to: now }];
}

/**
 * Returns the intervals in which an allocation ran, taken from its longest-running task. Other tasks only prepare or
 * clean up.
 */
function allocationRunIntervals({ tasks, status, changedAt }: PastAllocation, now: number): Span[] {
  const end = status === "running" ? now : changedAt;
  const each = tasks.map(({ startedAt, finishedAt, events }): Span[] => {
    if (startedAt === undefined) return [];
    const steps = events.filter(({ what }) => /^(Started|Terminated|Killed)$/.test(what));
    const spans: Span[] = [];
    // Nomad keeps only ten events per task, so the first "Started" event may be missing. In that case, begin the first
    // running interval at the task's start time.
    let from: number | undefined = steps[0]?.what === "Started" ? undefined : startedAt;
    for (const { at, what } of steps) {
      if (what === "Started") from ??= at;
      else if (from !== undefined) {
        spans.push({ from, to: at });
        from = undefined;
      }
    }
    return from === undefined ? spans : [...spans, { from, to: finishedAt ?? end }];
  });
  const length = (spans: readonly Span[]): number => spans.reduce((sum, { from, to }) => sum + to - from, 0);
  return each.reduce((longest, spans) => (length(spans) > length(longest) ? spans : longest), []);
}

/** Subtracts a node's downtime from an allocation's running intervals, because the allocation was unreachable then. */
function subtractNodeDowntime(spans: readonly Span[], downtime: readonly Span[]): Span[] {
  return downtime.reduce<Span[]>(
    (left, outage) =>
      left.flatMap(({ from, to }) =>
        [
          { from, to: Math.min(to, outage.from) },
          { from: Math.max(from, outage.to), to },
        ].filter((part) => part.from < part.to),
      ),
    [...spans],
  );
}

function findJobGaps(
  allocations: readonly PastAllocation[],
  downtime: ReadonlyMap<string, readonly Span[]>,
  now: number,
): (Span & { readonly then?: string })[] {
  const runs = allocations
    .flatMap((it) =>
      subtractNodeDowntime(allocationRunIntervals(it, now), downtime.get(it.node) ?? []).map((span) => ({
        ...span,
        node: it.node,
      })),
    )
    .sort((a, b) => a.from - b.from);
  const gaps: (Span & { then?: string })[] = [];
  let to = runs[0]?.from ?? now;
  for (const run of runs) {
    if (run.from - to >= MIN_REPORTED_GAP_MS) gaps.push({ from: to, to: run.from, then: run.node });
    to = Math.max(to, run.to);
  }
  return now - to >= MIN_REPORTED_GAP_MS ? [...gaps, { from: to, to: now }] : gaps;
}

function deployEvents({ deployments }: NomadHistory): HistoryEvent[] {
  const found: { at: number; jobs: string[]; what: HistoryEvent["what"]; then?: string }[] = [];
  for (const { job, status, why, at } of [...deployments].sort((a, b) => a.at - b.at)) {
    const failed = status === "failed";
    const before = found.at(-1);
    if (!failed && before?.what === "deployed" && at - before.at < DEPLOY_GROUPING_WINDOW_MS) before.jobs.push(job);
    else found.push({ at, jobs: [job], what: failed ? "deploy failed" : "deployed", ...(failed ? { then: why } : {}) });
  }
  return found.map(({ jobs, ...rest }) => ({ ...rest, who: [...new Set(jobs)].join(", ") }));
}
