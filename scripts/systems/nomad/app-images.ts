/** Reads which images the app's jobs are registered with, and which ones their allocations run. */
import { z } from "zod";
import type { AppImageRole } from "../../../contracts/images";
import { listJobRecords } from "../../../contracts/services";
import type { NomadApi } from "./api";

/**
 * Maps each long-running app job to the image it uses. Periodic jobs are omitted: they pick up a new image at their
 * next run.
 */
const ROLE_BY_JOB: Readonly<Record<string, AppImageRole>> = Object.fromEntries(
  listJobRecords({}).flatMap(({ job, appImage, runs }) => (appImage && runs !== "periodic" ? [[job, appImage]] : [])),
);
const FINISHED_DEPLOYMENT_STATUSES = ["successful", "failed", "cancelled"];

export interface AppJobImages {
  readonly job: string;
  readonly role: AppImageRole;
  /** The image digest in the job's current version. */
  readonly registered: string;
  /** Whether a deployment of the job is in progress. */
  readonly deploying: boolean;
  /** The allocations that are not being stopped. `digest` is unknown if Nomad has discarded their job version. */
  readonly allocations: readonly { readonly digest: string | undefined; readonly healthy: boolean }[];
}

const versionsSchema = z.object({
  /** The job's versions, newest first. */
  Versions: z.array(
    z.object({
      Version: z.number(),
      TaskGroups: z.array(z.object({ Tasks: z.array(z.object({ Config: z.object({ image: z.string() }) })) })),
    }),
  ),
});

/** Returns the images of the app's jobs, with the API's first; undefined if one of the jobs does not exist. */
export async function readAppJobImages(
  nomad: Pick<NomadApi, "read" | "allocations" | "latestDeployment">,
): Promise<AppJobImages[] | undefined> {
  const readJob = async ([job, role]: [string, AppImageRole]): Promise<AppJobImages | undefined> => {
    // Read the deployment before the allocations, so that a finished deployment is never paired with stale allocations.
    const deployment = await nomad.latestDeployment(job);
    const allocations = await nomad.allocations(job);
    const found = await nomad.read(`/v1/job/${job}/versions?diffs=false`, `Nomad's versions of ${job}`);
    if (found === undefined) return undefined;
    const digests = versionsSchema
      .parse(found)
      .Versions.map(({ Version, TaskGroups }) => [Version, TaskGroups[0].Tasks[0].Config.image.split("@")[1]] as const);
    return {
      job,
      role,
      registered: digests[0][1],
      deploying: deployment !== undefined && !FINISHED_DEPLOYMENT_STATUSES.includes(deployment.Status),
      allocations: allocations
        .filter((it) => it.DesiredStatus === "run" && ["pending", "running"].includes(it.ClientStatus))
        .map((it) => ({
          digest: new Map(digests).get(it.JobVersion),
          healthy: it.ClientStatus === "running" && it.DeploymentStatus?.Healthy !== false,
        })),
    };
  };
  const jobs = await Promise.all(Object.entries(ROLE_BY_JOB).map(readJob));
  return jobs.every((job) => job !== undefined) ? jobs : undefined;
}
