/** Formats the result of a release, and the release history. */
import { JOBS } from "../../contracts/services";
import { formatTable } from "../command/format";
import {
  abbreviateCommit,
  findLastDeployedRelease,
  formatRelease,
  type Release,
  type ReleaseHistory,
} from "../systems/app/release-history";
import type { ReleaseResult } from "./procedure";

/**
 * Formats a release's result for the terminal.
 * @param lockFile path of the image lock file, which the operator commits
 * @param gvfx the command line that runs the CLI
 */
export function formatReleaseResult(result: ReleaseResult, lockFile: string, gvfx: string): string {
  if (result.outcome === "declined") return "Declined: nothing was changed.";
  const { outcome, serving, failure, failedJob = JOBS.api, warnings } = result;
  const name = `${formatRelease(serving)} ${serving.subject}`.trimEnd();
  const summary = {
    released: [
      `Released: ${name}`,
      `Commit ${lockFile}, or the next deploy from another checkout undoes this release.`,
    ],
    "rolled-back": [
      `Rolled back: ${name}`,
      `Commit ${lockFile}, or the next deploy from another checkout undoes this rollback.`,
    ],
    reverted: [
      `The release failed and was rolled back: ${failure}`,
      `Serving, and pinned in ${lockFile}: ${name}`,
      `Fix: find the cause, for example with ${gvfx} logs ${failedJob} --since 15m, and release a new commit`,
    ],
  }[outcome];
  const unhealthy = ["These checks did not pass:", ...warnings.map((warning) => `  ${warning}`), `Fix: ${gvfx} status`];
  return [...summary, ...(warnings.length > 0 ? unhealthy : [])].join("\n");
}

/** Lists the releases, newest first. */
export function formatReleaseHistory(history: ReleaseHistory): string {
  const { releases, pending } = history;
  if (releases.length === 0)
    return "No release is recorded yet. The first one also records the images that it replaces.";
  const serving = findLastDeployedRelease(history);
  const row = ({ id, kind, restores, commit, subject, at, by, failure }: Release, state: string): string[] => [
    `${id}`,
    at.slice(0, 16).replace("T", " "),
    restores === undefined ? kind : `rollback to ${restores}`,
    commit ? abbreviateCommit(commit) : "unknown",
    state,
    by,
    [subject, failure].filter(Boolean).join(": "),
  ];
  return formatTable([
    ["id", "began (UTC)", "kind", "commit", "state", "by", "subject"],
    ...(pending ? [row(pending, "unfinished")] : []),
    ...releases.map((release) => row(release, release === serving && !pending ? "current" : release.outcome)).reverse(),
  ]).join("\n");
}
