/** Deploys a Nomad job as a Terraform resource, and waits until the deployment is healthy. */
import { Job, type JobConfig } from "@cdktf/provider-nomad/lib/job";
import { TerraformLocal, type ITerraformDependable, type TerraformResourceLifecycle } from "cdktf";
import { Construct } from "constructs";
import { DECLARED_SERVICE_PREFIX } from "../../contracts/declared-services";
import { escapeJsonDocument } from "../../contracts/escaping";
import { UNPINNED_DIGEST } from "../../contracts/images";
import { Duration } from "../../contracts/units";
import { isBatch, listTasks, type UnvalidatedJob } from "../guardrails/rule";
import type { ApiJob } from "./api";
import { renderJob, stableJson } from "./render";
import type { JobSpec } from "./spec";

export interface NomadJobProps {
  readonly job: JobSpec;
  /** Whether Terraform refuses to destroy the job. */
  readonly preventDestroy: boolean;
  /** Whether to refuse to deploy an image that images.lock.json does not pin. @default true */
  readonly requireImageDigests?: boolean;
  /** Terraform preconditions for the job, in addition to the image digest check. @default none */
  readonly preconditions?: NonNullable<TerraformResourceLifecycle["precondition"]>;
  /** Resources to apply before this job. */
  readonly dependsOn?: ITerraformDependable[];
}

export class NomadJob extends Construct {
  readonly resource: Job;
  readonly spec: JobSpec;

  constructor(scope: Construct, id: string, props: NomadJobProps) {
    super(scope, id);
    const { job } = props;
    this.spec = job;
    const unpinned = unpinnedImages(job);
    const preconditions = [
      ...(props.preconditions ?? []),
      ...(unpinned.length > 0 && (props.requireImageDigests ?? true)
        ? unpinnedImagePrecondition(this, job.id, unpinned)
        : []),
    ];
    this.resource = declareJobResource(this, renderJob(job), deployTimeout(job), {
      dependsOn: props.dependsOn,
      lifecycle: {
        ...(props.preventDestroy ? { preventDestroy: true } : {}),
        ...(preconditions.length > 0 ? { precondition: preconditions } : {}),
      },
    });
  }
}

/** Declares the nomad_job resource that submits a job and waits for its deployment. Its name is the job's ID. */
export function declareJobResource(
  scope: Construct,
  job: ApiJob,
  timeout: Duration,
  meta: Pick<JobConfig, "dependsOn" | "lifecycle">,
): Job {
  const resource = new Job(scope, "job", {
    jobspec: escapeJsonDocument(stableJson(job)),
    json: true,
    // Wait for the deployment. With the default `detach = true`, the apply returns before the deployment is healthy,
    // and hides an auto-revert.
    detach: false,
    deregisterOnDestroy: true,
    purgeOnDestroy: true,
    timeouts: { create: `${timeout}`, update: `${timeout}` },
    ...meta,
  });
  resource.overrideLogicalId(job.ID);
  return resource;
}

const DEPLOY_TIMEOUT_MARGIN = Duration.minutes(5);
/** Nomad's defaults, in nanoseconds. */
const DEFAULT_DEADLINES = { HealthyDeadline: 300e9, ProgressDeadline: 600e9 } as const;

/** Returns how long an apply waits for a generated job's deployment. */
export function deployTimeout(job: JobSpec): Duration {
  return computeDeployTimeout(renderJob(job), job.group.kind === "system" ? job.group.nodes : 2);
}

/**
 * Returns a time that exceeds a job's longest possible deployment, so that Terraform does not time out just before a
 * success or a revert. Replicas are updated one at a time, and each may wait for its predecessor's full drain and then
 * for its own healthy deadline.
 * @param nodes number of nodes that a system job runs on
 */
export function computeDeployTimeout(job: UnvalidatedJob, nodes: number): Duration {
  // A periodic job has no deployment. It is only registered, and its next run uses the new version.
  if (isBatch(job)) return DEPLOY_TIMEOUT_MARGIN;
  const longest = (job.TaskGroups ?? []).map(({ Count = 1, Update, ShutdownDelay = 0, Tasks = [] }) => {
    const { HealthyDeadline, ProgressDeadline, Canary = 0 } = { ...DEFAULT_DEADLINES, ...Update };
    const drain = Math.max(0, ...Tasks.map(({ KillTimeout = 0 }) => KillTimeout)) + ShutdownDelay;
    const steps = job.Type === "system" ? nodes : Math.max(1, Count + Canary);
    return Math.max(drain + HealthyDeadline, ProgressDeadline) * steps;
  });
  // The guardrails report a value that is not a number.
  return Duration.ms(Math.ceil(Math.max(0, ...longest) / 1e6) || 0).plus(DEPLOY_TIMEOUT_MARGIN);
}

/** Returns the repositories of the job's images that have no digest yet. */
export function unpinnedImages(job: JobSpec): string[] {
  const images = listTasks(renderJob(job)).map(({ Config }) => String(Config?.image));
  return [...new Set(images.filter((image) => image.endsWith(UNPINNED_DIGEST)).map((image) => image.split("@")[0]))];
}

/**
 * Returns a precondition for a job with unpinned images. It allows a plan but fails the apply, because it uses
 * timestamp(), which is unknown until apply. The Terraform local exists only because a condition must reference another
 * object.
 */
function unpinnedImagePrecondition(
  scope: Construct,
  job: string,
  unpinned: readonly string[],
): NonNullable<TerraformResourceLifecycle["precondition"]> {
  const images = new TerraformLocal(scope, "unpinned-images", [...unpinned]);
  return [
    {
      condition: `\${length(${images.fqn}) == 0 || timestamp() == ""}`,
      errorMessage:
        `${job} cannot be deployed: ${unpinned.join(", ")} ${unpinned.length === 1 ? "has" : "have"} no digest in images.lock.json. ` +
        `A tag can be moved to another image, so only digests are deployed. ` +
        `Pin what your registry has: gvfx images push --source CHECKOUT for images that you built, ` +
        `gvfx images resolve ${job.startsWith(DECLARED_SERVICE_PREFIX) ? job.slice(DECLARED_SERVICE_PREFIX.length) : "ROLE=TAG"} for existing images; review images.lock.json, and deploy again.`,
    },
  ];
}

/** Returns the specifications of all Nomad jobs below `scope`. */
export function listJobSpecs(scope: Construct): JobSpec[] {
  return scope.node.findAll().flatMap((job) => (job instanceof NomadJob ? [job.spec] : []));
}
