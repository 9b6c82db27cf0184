/**
 * Copies the platform's images to the lab's registry, pins the digests that it reports, and has both nodes pull them.
 */
import { setTimeout as sleep } from "node:timers/promises";
import pRetry from "p-retry";
import {
  imageReference,
  IMAGE_ROLES,
  UNPINNED_IMAGES,
  type ImageLock,
  type ImageRole,
  type LockedImage,
  type LockRole,
} from "../../contracts/images";
import { containerName } from "../constructs/names";
import type { Environment } from "../../environments/schema";
import { readImageLock } from "../../environments/files";
import { Duration } from "../../contracts/units";
import { updateImageLock } from "../../scripts/systems/image-lock";
import { pollUntil } from "../../scripts/command/poll";
import { selectImageTagToPin } from "../../scripts/deploy/first-deploy/pin-images";
import { pushWithRetries } from "../../scripts/deploy/images/push";
import { DockerError } from "../../scripts/systems/docker";
import { LabDockerClient } from "../systems/docker";
import { hasManifest, isRegistryUp } from "../systems/registry";
import { LOCALLY_BUILT_APP_IMAGE_TAG } from "./app-source";
import type { Lab } from "../environments/schema";
import { listServiceImages, type ServiceImage } from "../../environments/service-images";

/**
 * Number of polls while waiting for the registry or a node's Docker daemon: four minutes in total. The machines are
 * still being created, which takes over a minute on a slow host.
 */
const MAX_READINESS_POLLS = 480;
/**
 * HTTP options for registry requests. The timeout is short, because a connection opened while the tailnet is assigning
 * addresses hangs forever.
 */
const TRANSPORT = { responseTimeout: Duration.seconds(2) };
const READINESS_POLL_INTERVAL_MS = 500;

/** Images that the Postgres and MinIO jobs need to start. */
const STORAGE_IMAGES: readonly ImageRole[] = ["postgres", "minio", "minioClient"];
/** Images used by the data-plane stack, in the order needed. */
const DATA_PLANE_IMAGES: readonly ImageRole[] = [...STORAGE_IMAGES, "convex", "haproxy", "runtime", "restic"];

/**
 * Rewrites an image repository name to use the lab registry's loopback port, which every Docker daemon accepts without
 * TLS.
 */
export function rewriteImageRepositoryToLoopback(
  repository: string,
  { host }: Environment["images"]["registry"],
  lab: Lab,
): string {
  const published = lab.published.find((port) => port.machine === "registry");
  if (!published)
    throw new Error(
      "the lab's registry is published on no loopback port, so nothing can be pushed to it; " +
        'add { machine: "registry", port: 5000, on: 15000 } to lab.published of the environment',
    );
  return repository.replace(host, `127.0.0.1:${published.on}`);
}

export class LabRegistry {
  private readonly lockFile: string;
  /** The images of the environment's `services` that the lab's registry serves in place of their own. */
  private readonly services: readonly ServiceImage[];

  /**
   * @param sources the local image to push for each `ImageRole`, such as the backend
   * @param engine the operator's Docker daemon
   */
  constructor(
    private readonly env: Environment,
    private readonly lab: Lab,
    private readonly sources: Readonly<Record<ImageRole, string>> = lab.sources,
    private readonly engine = new LabDockerClient(),
  ) {
    if (!env.images.lockFile)
      throw new Error(
        'the lab has no lock file of its own (images.lockFile), and would overwrite the committed one; set it, for example to ".gvfx/lab/images.lock.json"',
      );
    this.lockFile = env.images.lockFile;
    this.services = listServiceImages(env, UNPINNED_IMAGES).filter(({ isCopiedToSandbox }) => isCopiedToSandbox);
  }

  lock(): ImageLock {
    return readImageLock(this.lockFile);
  }

  /**
   * Pulls the third-party images that the local Docker daemon lacks.
   * @throws Error that lists those that cannot be pulled, and how to get them
   */
  async pullMissingImages(onLine: (line: string) => void): Promise<void> {
    const { images, tailnet } = this.lab;
    const { consul, openbao, registry } = images;
    const missing: string[] = [];
    const others = [consul, openbao, registry, ...(tailnet ? [tailnet.member] : [])];
    for (const image of new Set([
      ...Object.values(this.sources),
      ...this.services.map(({ name }) => name),
      ...others,
    ])) {
      if (image.startsWith("gvfx-lab/") || (await this.imageId(image))) continue;
      onLine(`pulls ${image}`);
      if ((await this.engine.call(["pull", "--quiet", image])).status !== 0) missing.push(image);
    }
    if (missing.length > 0)
      throw new Error(
        `${missing.length} image${missing.length === 1 ? " is" : "s are"} neither in the Docker daemon nor ` +
          `available from a registry: ${missing.join(", ")}\nOn a machine with registry access: docker pull IMAGE && ` +
          `docker save IMAGE -o image.tar; here: docker load -i image.tar. To use other image names, set lab.sources ` +
          `and lab.images in lab/environments/lab.ts`,
      );
  }

  /**
   * Pushes the data-plane stack's images, starts pulling them on the data node, and waits until it has the Postgres and
   * MinIO images. Without that wait, a slow pull on a busy machine could make a Nomad deployment miss its
   * `healthy_deadline`.
   */
  distributeDataPlaneImages(onLine: (line: string) => void): Promise<string> {
    return this.transfer(onLine, this.inLabRegistry(DATA_PLANE_IMAGES), [this.env.dataPlane.node], STORAGE_IMAGES);
  }

  /** Pushes all images and waits until both nodes have them, so that no deploy or failover waits for a pull. */
  distribute(onLine: (line: string) => void): Promise<string> {
    const roles = [
      ...this.inLabRegistry([...DATA_PLANE_IMAGES, ...IMAGE_ROLES]),
      ...this.services.map(({ role }) => role),
    ];
    return this.transfer(
      onLine,
      roles,
      this.env.nodes.map(({ name }) => name),
      roles,
    );
  }

  /**
   * Pushes the third-party images to the lab's registry, under the version tags that the platform is tested with. Does
   * not update the image lock file.
   */
  async publish(onLine: (line: string) => void): Promise<void> {
    await this.waitForRegistry();
    for (const role of this.inLabRegistry(IMAGE_ROLES)) {
      const tag = selectImageTagToPin(role, UNPINNED_IMAGES);
      if (tag) await this.pushImage(role, UNPINNED_IMAGES[role], onLine, tag);
    }
    for (const { role, tag } of this.services) await this.pushImage(role, undefined, onLine, tag);
  }

  /**
   * Returns the image roles to push to the lab's registry. If the environment's `images.runtime` is in another
   * registry, such as Docker Hub in older environment files, the `runtime` role is replaced with `backend`, because the
   * lab must not push there.
   */
  private inLabRegistry(roles: readonly ImageRole[]): ImageRole[] {
    const { runtime, registry } = this.env.images;
    const ownRuntime = runtime.startsWith(`${registry.host}/`);
    return [...new Set(roles.map((role) => (role === "runtime" && !ownRuntime ? "backend" : role)))];
  }

  /**
   * Pushes changed images, and has the nodes pull each one as soon as it is pushed. Then writes the lock file. Waits
   * for the registry if it is still starting.
   * @param awaited images that the nodes must have pulled before this returns
   */
  private async transfer(
    onLine: (line: string) => void,
    roles: readonly LockRole[],
    nodes: readonly string[],
    awaited: readonly LockRole[],
  ): Promise<string> {
    await this.waitForRegistry();
    const before = this.lock();
    const entries: [LockRole, LockedImage][] = [];
    const pulls = nodes.map((name) => {
      const engine = new NodeImagePuller(name, this.engine.inside(containerName(name)));
      return { engine, done: engine.ready() };
    });
    const needed: Promise<void>[] = [];
    // Push one image at a time, so that shared layers are sent once and the nodes can pull while later images upload.
    for (const role of roles) {
      const image = await this.pushImage(role, before[role], onLine);
      entries.push([role, image]);
      for (const pull of pulls) {
        pull.done = pull.done.then(() => pull.engine.pull(imageReference(this.locate(role).repository, image), onLine));
        // Avoid an unhandled rejection. A failed pull still throws when it is awaited, at the end of this or a later
        // `transfer` call.
        pull.done.catch(() => undefined);
        if (awaited.includes(role)) needed.push(pull.done);
      }
    }
    updateImageLock(this.lockFile, new Map(entries));
    await Promise.all(needed);
    return `${entries.filter(([role, image]) => image !== before[role]).length} of ${roles.length} pushed`;
  }

  /** Returns a role's image in the local Docker daemon, and its repository in the lab's registry. */
  private locate(role: LockRole): { readonly source: string; readonly repository: string } {
    const service = this.services.find((image) => image.role === role);
    return service
      ? { source: service.name, repository: service.repository }
      : { source: this.sources[role as ImageRole], repository: this.env.images[role as ImageRole] };
  }

  private async pushImage(
    role: LockRole,
    known: LockedImage | undefined,
    onLine: (line: string) => void,
    name?: string,
  ): Promise<LockedImage> {
    const { source, repository: inLab } = this.locate(role);
    const id = await this.imageId(source);
    if (!id)
      throw new Error(
        `the image ${source} (${role}) is not in the Docker daemon; build the lab's images with: node lab/commands/images.mjs`,
      );
    const repository = rewriteImageRepositoryToLoopback(inLab, this.env.images.registry, this.lab);
    const named = [source, id, ...(await this.readAppCommit(source))].join(" ");
    if (known?.digest && known.source === named && (await hasManifest(repository, known.digest, TRANSPORT)))
      return known;
    onLine(`pushes ${role}`);
    const tag = `${repository}:${name ?? id.slice("sha256:".length, "sha256:".length + 12)}`;
    await this.engine.text(["tag", source, tag]);
    // Wait for the registry before retrying a push, because an upgrade of the lab replaces the registry and its port
    // forwarder while the first images are pushed.
    const wait = (ms: number): Promise<void> => sleep(ms).then(() => this.waitForRegistry());
    const digest = await pushWithRetries(tag, { engine: this.engine, say: onLine, wait });
    // Remove the temporary tag, which only the push needed. The image keeps its original tag.
    await this.engine.call(["image", "rm", "--no-prune", tag]);
    return { digest, source: named };
  }

  /**
   * Returns the app commit from which an image was built, if it was built from a checkout. `gvfx status` and
   * `gvfx release` read that commit from the image lock file.
   */
  private async readAppCommit(image: string): Promise<string[]> {
    if (!image.endsWith(`:${LOCALLY_BUILT_APP_IMAGE_TAG}`)) return [];
    const format = '{{index .Config.Labels "org.opencontainers.image.revision"}}';
    return this.engine.lines(["image", "inspect", "--format", format, image]);
  }

  private async imageId(image: string): Promise<string | undefined> {
    const { status, output } = await this.engine.call(["image", "inspect", "--format", "{{.Id}}", image]);
    return status === 0 ? output.trim() : undefined;
  }

  /** Waits until the registry responds. @throws Error on timeout */
  private async waitForRegistry(): Promise<void> {
    const [host] = rewriteImageRepositoryToLoopback(
      `${this.env.images.registry.host}/`,
      this.env.images.registry,
      this.lab,
    ).split("/");
    const isUp = await pollUntil(() => isRegistryUp(host, TRANSPORT), Boolean, {
      ms: MAX_READINESS_POLLS * READINESS_POLL_INTERVAL_MS,
      everyMs: READINESS_POLL_INTERVAL_MS,
    });
    if (!isUp)
      throw new Error(
        `the lab's registry does not respond at ${host}, so the nodes cannot pull images.\nFix: check its log: npm run gvfx -- lab logs registry`,
      );
  }
}

/** Pulls images with the Docker daemon inside a lab node. */
class NodeImagePuller {
  private present: ReadonlySet<string> = new Set();

  constructor(
    private readonly node: string,
    private readonly engine: LabDockerClient,
  ) {}

  /** Waits until the Docker daemon responds, then records which images it has. */
  async ready(): Promise<void> {
    await pRetry(() => this.engine.text(["info"]), {
      retries: MAX_READINESS_POLLS,
      shouldRetry: ({ error }) => error instanceof DockerError,
      minTimeout: READINESS_POLL_INTERVAL_MS,
      factor: 1,
    }).catch((cause: unknown) => {
      throw new Error(
        `the Docker daemon on ${this.node} does not respond, so the node cannot run tasks.\nFix: check its log: npm run gvfx -- lab logs ${this.node} --unit docker`,
        { cause },
      );
    });
    this.present = new Set(await this.engine.lines(["images", "--digests", "--format", "{{.Repository}}@{{.Digest}}"]));
  }

  async pull(reference: string, onLine: (line: string) => void): Promise<void> {
    if (this.present.has(reference)) return;
    onLine(`${this.node} pulls ${reference.split("@")[0]}`);
    await this.engine.text(["pull", "--quiet", reference]);
  }
}
