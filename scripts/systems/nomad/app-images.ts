/** Reads which images the app's jobs are registered with, and which ones their allocations run. */
import { z } from "zod";
import { DECLARED_SERVICE_PREFIX, type WithServices } from "../../../contracts/declared-services";
import type { AppImageRole } from "../../../contracts/images";
import { listJobRecords } from "../../../contracts/services";
import type { NomadApi } from "./api";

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

const jobSchema = z.object({
  Version: z.number(),
  TaskGroups: z.array(
    z.object({
      Tasks: z.array(
        z.object({ Lifecycle: z.object({}).nullish(), Config: z.object({ image: z.string().optional() }) }),
      ),
    }),
  ),
});
/** A job's versions, newest first. */
const versionsSchema = z.object({ Versions: z.array(jobSchema) });

/**
 * Returns the images of the app's long-running jobs, with the API's first, and of the deployed services that have an
 * `appImage`. Periodic jobs are omitted: they pick up a new image at their next run.
 * @returns undefined if one of the app's own jobs does not exist
 */
export async function readAppJobImages(
  nomad: Pick<NomadApi, "read" | "allocations" | "latestDeployment">,
  { services }: WithServices,
): Promise<AppJobImages[] | undefined> {
  const readJob = async ([job, role]: [string, AppImageRole]): Promise<AppJobImages | undefined> => {
    // Read the deployment before the allocations, so that a finished deployment is never paired with stale allocations.
    const deployment = await nomad.latestDeployment(job);
    const allocations = (await nomad.allocations(job)).filter(
      (it) => it.DesiredStatus === "run" && ["pending", "running"].includes(it.ClientStatus),
    );
    const current = jobSchema.optional().parse(await nomad.read(`/v1/job/${job}`, `Nomad's job ${job}`));
    // Read the earlier versions only if one still runs. Nomad keeps six, and each contains the job's programs.
    const found =
      current &&
      (allocations.every(({ JobVersion }) => JobVersion === current.Version)
        ? { Versions: [current] }
        : await nomad.read(`/v1/job/${job}/versions?diffs=false`, `Nomad's versions of ${job}`));
    if (found === undefined) return undefined;
    const digests = versionsSchema.parse(found).Versions.map(({ Version, TaskGroups }) => {
      const main = TaskGroups[0].Tasks.find(({ Lifecycle }) => !Lifecycle);
      return [Version, main?.Config.image?.split("@")[1] ?? ""] as const;
    });
    return {
      job,
      role,
      registered: digests[0][1],
      deploying: deployment !== undefined && !FINISHED_DEPLOYMENT_STATUSES.includes(deployment.Status),
      allocations: allocations.map((it) => ({
        digest: new Map(digests).get(it.JobVersion),
        healthy: it.ClientStatus === "running" && it.DeploymentStatus?.Healthy !== false,
      })),
    };
  };
  const roles = listJobRecords({ services }).flatMap(({ job, appImage, runs }): [string, AppImageRole][] =>
    appImage && runs !== "periodic" ? [[job, appImage]] : [],
  );
  const jobs = await Promise.all(roles.map(readJob));
  // A release may be the first deploy of a service.
  const isDeployed = roles.every(([job], at) => jobs[at] || job.startsWith(DECLARED_SERVICE_PREFIX));
  return isDeployed ? jobs.filter((job) => job !== undefined) : undefined;
}
