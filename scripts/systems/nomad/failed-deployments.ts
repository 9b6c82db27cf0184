/** Explains a failed Nomad deployment with its job version, health checks, failed allocations and their task events. */
import { z } from "zod";
import { findOomKills, formatOomKill, type OomKill } from "../../../runtime/guardian/oom-kills";
import type { NomadApi } from "./api";
import { allocationsSchema, deploymentSchema, formatTaskEvent } from "./schemas";
import { quoteValue } from "../../command/plain-text";

interface FailedAllocation {
  readonly id: string;
  readonly node: string;
  /** Task events, oldest first. */
  readonly events: readonly string[];
  readonly oomKills: readonly OomKill[];
}

interface FailedDeployment {
  readonly job: string;
  readonly version: number;
  /** Nomad's status description, for example that it is rolling back. */
  readonly description: string;
  readonly images: readonly string[];
  /** The job's main task. Undefined if Nomad no longer has that version. */
  readonly task?: string;
  /** The job's health checks, for example "GET /health of gvfx-api-alloc, every 5 s". */
  readonly checks: readonly string[];
  readonly allocations: readonly FailedAllocation[];
}

const deploymentsSchema = z.array(deploymentSchema);
const versionsSchema = z.object({
  Versions: z.array(
    z.object({
      Version: z.number(),
      TaskGroups: z.array(
        z.object({
          Services: z
            .array(
              z.object({
                Name: z.string(),
                Checks: z.array(z.object({ Type: z.string(), Path: z.string(), Interval: z.number() })).nullish(),
              }),
            )
            .nullish(),
          Tasks: z.array(
            z.object({
              Name: z.string(),
              Lifecycle: z.unknown().optional(),
              Config: z.object({ image: z.string().optional() }).loose(),
            }),
          ),
        }),
      ),
    }),
  ),
});

/** Routine task event types, which do not help to explain a failure. */
const ROUTINE_EVENT_TYPES: ReadonlySet<string> = new Set([
  "Received",
  "Task Setup",
  "Started",
  "Downloading Artifacts",
  "Driver",
  "Killing",
]);
/**
 * Number of recent events shown per task. A restarting allocation repeats its events, and the last ones show the
 * outcome.
 */
const MAX_EVENTS = 6;

/**
 * Returns the job's latest deployment if it failed; otherwise undefined.
 * @param since ignore deployments that began before this time, in epoch milliseconds.
 * @default no limit
 */
export async function findFailedDeployment(
  nomad: NomadApi,
  job: string,
  since?: number,
): Promise<FailedDeployment | undefined> {
  const deployments = deploymentsSchema
    .parse((await nomad.read(`/v1/job/${job}/deployments?all=true`, `Nomad's deployments of ${job}`)) ?? [])
    .sort((a, b) => b.CreateIndex - a.CreateIndex);
  const [newest, before] = deployments;
  // If the newest deployment is an auto-revert (it has the next job version), report the failed deployment before it.
  const reverted =
    before?.Status === "failed" &&
    /rolling back/i.test(before.StatusDescription) &&
    newest.JobVersion === before.JobVersion + 1
      ? before
      : undefined;
  const failed = newest?.Status === "failed" ? newest : reverted;
  if (failed && since !== undefined && failed.CreateTime !== undefined && failed.CreateTime / 1e6 < since)
    return undefined;
  if (!failed) return undefined;
  const allocations = allocationsSchema.parse(
    await nomad.read(`/v1/deployment/allocations/${failed.ID}`, `Nomad's allocations of ${job}`),
  );
  const { Versions } = versionsSchema.parse(
    await nomad.read(`/v1/job/${job}/versions?diffs=false`, `Nomad's versions of ${job}`),
  );
  const groups = Versions.find((v) => v.Version === failed.JobVersion)?.TaskGroups ?? [];
  return {
    job,
    version: failed.JobVersion,
    description: failed.StatusDescription,
    images: [...new Set(groups.flatMap((group) => group.Tasks.flatMap((task) => task.Config.image ?? [])))],
    task: groups[0]?.Tasks.find(({ Lifecycle }) => !Lifecycle)?.Name,
    checks: groups.flatMap((group) =>
      (group.Services ?? []).flatMap(({ Name, Checks }) =>
        (Checks ?? []).map(
          ({ Type, Path, Interval }) =>
            `${Type === "http" ? `GET ${Path}` : Type} of ${Name}, every ${Interval / 1e9} s`,
        ),
      ),
    ),
    allocations: allocations
      .filter((a) => a.DeploymentStatus?.Healthy === false || a.ClientStatus === "failed")
      .map((a) => ({
        id: a.ID,
        node: a.NodeName,
        oomKills: findOomKills(a),
        events: Object.entries(a.TaskStates ?? {}).flatMap(([task, { Events }]) =>
          (Events ?? [])
            .filter(({ Type }) => !ROUTINE_EVENT_TYPES.has(Type))
            .slice(-MAX_EVENTS)
            .map((event) => `${task}: ${formatTaskEvent(event)}`),
        ),
      })),
  };
}

/** Formats a failed deployment for the operator. @param logs returns the command that shows an allocation's logs */
export function formatFailedDeployment(
  { job, version, description, images, task, checks, allocations }: FailedDeployment,
  logs: (job: string, allocation: string, task?: string) => string,
): string {
  return [
    `${job} version ${version} failed to deploy: ${quoteValue(description)}`,
    ...images.map((image) => `  image ${image}`),
    ...checks.map((check) => `  health check: ${check}`),
    ...allocations.flatMap(({ id, node, events, oomKills }) => [
      `  allocation ${id.slice(0, 8)} on ${node}:`,
      ...events.map((event) => `    ${quoteValue(event)}`),
      ...new Set(oomKills.map((kill) => `    ${formatOomKill(kill)}`)),
    ]),
    ...(allocations.length > 0 ? [`  logs: ${logs(job, allocations[0].id, task)}`] : []),
  ].join("\n");
}

/** Extracts the names of the failed `nomad_job` resources from Terraform's output. */
export function parseFailedJobs(output: string): string[] {
  return [...new Set([...output.matchAll(/with nomad_job\.([a-z0-9-]+),/g)].map(([, job]) => job))];
}
