/** The first deploy's final health check. Unlike `gvfx status`, it needs neither a backup nor the legacy host. */
import { ProblemError } from "../../contracts/problem";
import { Duration } from "../../contracts/units";
import { pollUntil } from "../command/poll";
import { createCommandHints } from "../systems/connect";
import type { SuggestedCommandLines, Connection } from "../systems/connection";
import { observePlatform } from "./status/observation";
import { assessJobs, findPlatformProblems, type ObservedPlatform, type StatusProblem } from "./status/report";
import { createPlatformStatusClients } from "./status/sources";

/**
 * Time allowed for the platform to become healthy. Terraform does not wait for system jobs, whose images may still be
 * downloading.
 */
const HEALTHY_TIMEOUT = Duration.minutes(3);
const POLL_INTERVAL = Duration.seconds(3);

/** Returns the platform's problems after a deploy. Anything that could not be checked counts as one. */
export function findDeployProblems(seen: ObservedPlatform, hints: SuggestedCommandLines): StatusProblem[] {
  const unchecked = [seen.nomad, seen.consul, seen.lease].flatMap((part) =>
    "error" in part && part.unchecked ? [{ what: `not checked: ${part.error}`, help: hints.status }] : [],
  );
  // Skip the trading worker's health check while the worker still runs on the legacy host, because this deploy does not
  // affect it there. Still report two workers running at once.
  const isLegacys = "value" in seen.lease && seen.lease.value.owner === "legacy" && seen.lease.value.verdict !== "two";
  const lease = isLegacys ? ({ error: "legacy owns the worker", unchecked: true } as const) : seen.lease;
  return [...findPlatformProblems({ ...seen, lease }, assessJobs(seen), hints), ...unchecked];
}

/**
 * Polls until the platform is healthy, and returns a one-line summary.
 * @throws ProblemError listing what is still unhealthy at the deadline
 */
export async function waitUntilHealthy(connection: Connection, signal: AbortSignal): Promise<string> {
  const hints = createCommandHints(connection.env);
  const seen = await pollUntil(
    () => observePlatform(createPlatformStatusClients(connection)),
    (platform) => findDeployProblems(platform, hints).length === 0,
    { ms: HEALTHY_TIMEOUT.milliseconds, everyMs: POLL_INTERVAL.milliseconds, signal },
  );
  const problems = findDeployProblems(seen, hints);
  if (problems.length === 0)
    return `Nomad and Consul have leaders, ${seen.expected.jobs.length} jobs are healthy, and the API answers through ${seen.gateways.length} gateways`;
  throw new ProblemError(
    "unhealthy-after-deploy",
    { problems },
    [
      `all stacks are applied, but the platform is not healthy after ${HEALTHY_TIMEOUT}:`,
      ...problems.map(({ what, help }) => `  ${what}\n    Fix: ${help}`),
    ].join("\n"),
  );
}
