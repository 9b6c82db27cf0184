/** Formats the output of `gvfx status --since`, one line per event. */
import type { Environment } from "../../../environments/schema";
import { formatDuration, formatTable } from "../../command/format";
import type { HistoryEvent } from "./events";
import { quoteValue } from "../../command/plain-text";

/** Maximum number of events to print, so that the output is quick to read during an incident. */
const MAX_EVENT_LINES = 10;

/** Maximum number of jobs to name in a line. More are shown as a count, and --json lists them. */
const MAX_NAMED_JOBS = 3;

export function formatEventHistory(
  { name, nomad }: Pick<Environment, "name" | "nomad">,
  all: readonly HistoryEvent[],
  since: Date,
  now: Date,
  missing: readonly string[] = [],
): string {
  const moment = (at: number): string => new Date(at).toISOString().slice(5, 19).replace("T", " ");
  const head = `${name}, since ${moment(since.getTime())} UTC`;
  const unchecked = missing.map((why) => `Not checked: ${why}`);
  if (all.length === 0) return [`${head}: no node or job was down, and nothing was deployed.`, ...unchecked].join("\n");
  const more = all.length - MAX_EVENT_LINES;
  return [
    head,
    ...(more > 0 ? [`  ${more} earlier: use --json to list them`] : []),
    ...formatTable(
      all
        .slice(-MAX_EVENT_LINES)
        .map((it) => [moment(it.at), abbreviateJobList(it.who), quoteValue(describeEvent(it, now.getTime()))]),
    ),
    ...(all.some(({ what }) => what === "away")
      ? [
          `Nomad takes up to ${nomad.minHeartbeatTtl.times(2).plus(nomad.heartbeatGrace)} to detect a lost node, so the node and its jobs may have been down that much longer.`,
        ]
      : []),
    ...unchecked,
  ].join("\n");
}

function abbreviateJobList(who: string): string {
  const jobs = who.split(", ");
  return jobs.length > MAX_NAMED_JOBS ? `${jobs.length} jobs` : who;
}

function describeEvent({ at, until, what, then }: HistoryEvent, now: number): string {
  const lasted =
    until === undefined ? `for ${formatDuration(now - at)} (ongoing)` : `for ${formatDuration(until - at)}`;
  switch (what) {
    case "away":
      return `was down ${lasted}`;
    case "closed":
      return `was ineligible ${lasted}`;
    case "nothing ran":
      return `had no running allocation ${lasted}${then ? `, then ran on ${then}` : ""}`;
    case "deployed":
      return "deployed";
    case "deploy failed":
      return `deploy failed: ${then}`;
    case "alert":
      return `alert ${then} ${lasted}`;
    case "killed":
    case "said":
      return then ?? "";
  }
}
