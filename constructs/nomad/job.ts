/** Deploys a Nomad job as a Terraform resource, and waits until the deployment is healthy. */
import { Job } from "@cdktf/provider-nomad/lib/job";
import { TerraformLocal, type ITerraformDependable, type TerraformResourceLifecycle } from "cdktf";
import { Construct } from "constructs";
import { escapeJsonDocument } from "../../contracts/escaping";
import { UNPINNED_DIGEST } from "../../contracts/images";
import { Duration } from "../../contracts/units";
import { renderJobJson } from "./render";
import { isScheduledGroup, type GroupSpec, type JobSpec, type PeriodicGroup, type SysbatchGroup } from "./spec";

/** @deprecated Import from contracts/escaping.ts. */
export { escapeTemplates, unescapeTemplates } from "../../contracts/escaping";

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
    const timeout = deployTimeout(job).toString();
    const unpinned = unpinnedImages(job);
    const preconditions = [
      ...(props.preconditions ?? []),
      ...(unpinned.length > 0 && (props.requireImageDigests ?? true)
        ? unpinnedImagePrecondition(this, job.id, unpinned)
        : []),
    ];
    this.resource = new Job(this, "job", {
      jobspec: escapeJsonDocument(renderJobJson(job)),
      json: true,
      // Wait for the deployment. With the default `detach = true`, the apply returns before the deployment is healthy,
      // and hides an auto-revert.
      detach: false,
      deregisterOnDestroy: true,
      purgeOnDestroy: true,
      timeouts: { create: timeout, update: timeout },
      dependsOn: props.dependsOn,
      lifecycle: {
        ...(props.preventDestroy ? { preventDestroy: true } : {}),
        ...(preconditions.length > 0 ? { precondition: preconditions } : {}),
      },
    });
    this.resource.overrideLogicalId(job.id);
  }
}

const DEPLOY_TIMEOUT_MARGIN = Duration.minutes(5);

/**
 * Returns how long an apply waits for a job's deployment. It exceeds the longest possible deployment, so that Terraform
 * does not time out just before a success or a revert. Replicas are updated one at a time, and each may wait for its
 * predecessor's full drain and then for its own healthy deadline.
 */
export function deployTimeout({ group }: JobSpec): Duration {
  // A periodic job has no deployment. It is only registered, and its next run uses the new version.
  if (isScheduledGroup(group)) return DEPLOY_TIMEOUT_MARGIN;
  const drain = Duration.ms(
    Math.max(...group.tasks.map((task) => task.killTimeout.milliseconds)) + group.shutdownDelay.milliseconds,
  );
  const step = drain.plus(group.update.healthyDeadline);
  const longest = step.isLongerThan(group.update.progressDeadline) ? step : group.update.progressDeadline;
  return longest.times(countUpdateSteps(group)).plus(DEPLOY_TIMEOUT_MARGIN);
}

function countUpdateSteps(group: Exclude<GroupSpec, PeriodicGroup | SysbatchGroup>): number {
  switch (group.kind) {
    case "replicated":
      return group.count + group.canary.count;
    case "system":
      return group.nodes;
    case "singleton":
      return 1;
  }
}

/** Returns the repositories of the job's images that have no digest yet. */
export function unpinnedImages(job: JobSpec): string[] {
  return [
    ...new Set(
      job.group.tasks
        .map((task) => task.image)
        .filter((image) => image.endsWith(UNPINNED_DIGEST))
        .map((image) => image.split("@")[0]),
    ),
  ];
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
        `gvfx images resolve ROLE=TAG for existing images; review images.lock.json, and deploy again.`,
    },
  ];
}

/** Returns the specifications of all Nomad jobs below `scope`. */
export function listJobSpecs(scope: Construct): JobSpec[] {
  return scope.node.findAll().flatMap((job) => (job instanceof NomadJob ? [job.spec] : []));
}
