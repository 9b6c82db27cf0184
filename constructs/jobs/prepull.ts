/**
 * The job that pre-pulls every platform image onto every app node, so that a failover does not wait for a registry.
 * This includes the images of pinned jobs, which move to the other node when `dataPlane.node` is changed after a node
 * loss.
 *
 * The job is periodic, although one pull after each deploy would suffice, because:
 * - Nomad garbage-collects a finished batch job after four hours, and Terraform would then plan to recreate it.
 * - gvfx-image-gc removes the images that no container starts, and a node that was down misses a pull.
 *
 * If an image is already present, its container exits immediately.
 */
import {
  imageOfRole,
  imageRolesOf,
  UNPINNED_IMAGES,
  type ImageLock,
  type LockRole,
  imageReference,
} from "../../contracts/images";
import { JOBS } from "../../contracts/services";
import { Duration, Size } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import type { ApiJob } from "../nomad/api";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import { renderJob } from "../nomad/render";
import type { JobSpec, TaskSpec } from "../nomad/spec";
import { PRIORITY, PERIODIC_JOB_RESTART_POLICY } from "./policies";
import { isDisposableEnvironment } from "../../environments/sandbox";
import { listServiceImages } from "../../environments/service-images";

/**
 * Time between pre-pull runs, which limits how long a new image exists only on the nodes that run it. More frequent
 * runs would grow Nomad's state: each leaves one allocation per image and node.
 */
const PREPULL_INTERVAL = Duration.hours(1);
/**
 * Time between pre-pull runs in a sandbox. A run starts two dozen containers at once, which stalls its single host,
 * and the sandbox's own deploy pulls the images anyway.
 */
const SANDBOX_PREPULL_INTERVAL = Duration.days(1);

/**
 * Image pull timeout. The largest image, with the ML libraries, is about 4 GB: 27 minutes at 20 Mbit/s. Docker keeps
 * completed layers, so a retry resumes from them.
 */
const PULL_TIMEOUT = Duration.minutes(30);

/** Builds the periodic job that pre-pulls every platform image onto every app node. */
export function imagePrepullJob(env: Environment, lock: ImageLock): JobSpec {
  const [first, ...others] = distinctImages(env, lock);
  const interval = isDisposableEnvironment(env) ? SANDBOX_PREPULL_INTERVAL : PREPULL_INTERVAL;
  return {
    ...jobIdentity(env, JOBS.images),
    priority: PRIORITY.images,
    rationale:
      `every ${interval}: how long a new image may be on one node only; ${PULL_TIMEOUT} for a pull: ` +
      `the largest image over a home line; the next run retries a failed pull, and no deploy waits for it`,
    group: {
      kind: "sysbatch",
      parallel: true,
      name: "images",
      interval,
      constraints: onAppNodes(env),
      ports: [],
      services: [],
      restart: PERIODIC_JOB_RESTART_POLICY,
      tasks: [pullTask(first), ...others.map(pullTask)],
    },
  };
}

/** Timeout of the image pull that precedes a release's deploy. It allows 4 GB at 2 Mbit/s. */
const RELEASE_PULL_TIMEOUT = Duration.hours(5);

/** Builds the job that pulls a release's images onto every app node once. */
export function buildReleaseImagePullJob(env: Environment, id: string, images: readonly ImageToPull[]): ApiJob {
  const job = imagePrepullJob(env, UNPINNED_IMAGES);
  const [first, ...others] = images.map((image) => ({ ...pullTask(image), imagePullTimeout: RELEASE_PULL_TIMEOUT }));
  // This job has only some of the groups that a patch of the periodic job may name.
  const groups = Object.entries(job.patch?.TaskGroups ?? {}).filter(([group]) =>
    [first, ...others].some(({ name }) => name === group),
  );
  const { Periodic: _, ...once } = renderJob({
    ...job,
    patch: job.patch && { ...job.patch, TaskGroups: Object.fromEntries(groups) },
    rationale: "pulls the images of a release before its deploy",
    group: { ...job.group, restart: { ...job.group.restart, delay: Duration.seconds(5) }, tasks: [first, ...others] },
  });
  return { ...once, ID: `${job.id}-${id}`, Name: `${job.id}-${id}` };
}

/**
 * Returns each distinct image reference once, with the first key in images.lock.json that uses it. The `runtime` image
 * is always listed, even if it equals the backend image, so that the pre-pull job's tasks stay the same when the two
 * differ.
 */
function distinctImages(env: Environment, lock: ImageLock): readonly [ImageToPull, ...ImageToPull[]] {
  const all = [
    ...imageRolesOf(env).map((role) => ({ role, image: imageOfRole(env.images, lock, role) })),
    ...listServiceImagesToPull(env, lock),
  ];
  const [first, ...others] = all.filter(
    ({ role, image }, index) => role === "runtime" || all.findIndex((other) => other.image === image) === index,
  );
  return [first, ...others];
}

export function listServiceImagesToPull(env: Environment, lock: ImageLock): ImageToPull[] {
  return listServiceImages(env, lock).map(({ role, repository, pin }) => ({
    role,
    image: imageReference(repository, pin),
  }));
}

interface ImageToPull {
  readonly role: LockRole;
  readonly image: string;
}

function pullTask({ role, image }: ImageToPull): TaskSpec {
  return {
    name: role.replace(/[A-Z]/g, (capital) => `-${capital.toLowerCase()}`),
    image,
    imagePullTimeout: PULL_TIMEOUT,
    // Override the entrypoint so that the image's program never starts. Every platform image has a shell. A service's
    // image may have none, so it runs the init program that Docker mounts into the container.
    ...(role.startsWith("svc-")
      ? { init: true, entrypoint: ["/sbin/docker-init"], args: ["--version"] }
      : { entrypoint: ["/bin/sh", "-c"], args: ["exit 0"] }),
    // The container exits immediately, but its memory limit must cover what runc needs to start it.
    resources: { cpuMhz: 20, memory: Size.mebibytes(32) },
    killSignal: "SIGTERM",
    // The task exits by itself, so a short kill timeout is enough.
    killTimeout: Duration.seconds(5),
    dnsServer: NODE_TAILNET_ADDRESS,
  };
}
