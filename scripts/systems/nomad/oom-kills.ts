/** Reports recent out-of-memory kills, including those of tasks that have since restarted. */
import { Duration } from "../../../contracts/units";
import { formatOomKill, type OomKill } from "../../../runtime/guardian/oom-kills";
import type { NomadAllocation } from "./client";

const RECENT_KILL_WINDOW = Duration.hours(24);

/** Returns a heading and a line for the newest kill of each task in the last day; nothing if there was none. */
export function formatRecentOomKills(allocations: readonly NomadAllocation[], now: Date): string[] {
  const kills = allocations
    .flatMap(({ oomKills = [] }) => oomKills)
    .filter(({ at }) => now.getTime() - at <= RECENT_KILL_WINDOW.milliseconds)
    // A confirmed kill takes precedence over a later, unconfirmed one.
    .sort((a, b) => Number(a.confirmed) - Number(b.confirmed) || a.at - b.at);
  const newest = new Map(kills.map((kill) => [`${kill.job}/${kill.task}`, kill]));
  return newest.size === 0 ? [] : [`Killed in the last ${RECENT_KILL_WINDOW}`, ...[...newest.values()].map(formatLine)];
}

function formatLine(kill: OomKill): string {
  const time = new Date(kill.at).toISOString().slice(0, 19).replace("T", " ");
  return `  ${time} UTC, ${kill.job} on ${kill.node}: ${formatOomKill(kill)}`;
}
