/** The platform's container images by role, and the digests that images.lock.json pins them to. */

/** Official images of the optional gvfx-metrics job. */
export const METRICS_IMAGES = {
  prometheus: { image: "prom/prometheus", tag: "v3.14.0" },
  postgresExporter: { image: "prometheuscommunity/postgres-exporter", tag: "v0.20.1" },
} as const;
const METRICS_ROLES = Object.keys(METRICS_IMAGES) as (keyof typeof METRICS_IMAGES)[];

/** The image that runs the guardian (monitoring service) and the backup's programs, which need only Bun. */
export const RUNTIME_IMAGE = { image: "oven/bun", tag: "1-debian" } as const;

/** The images that are built from a commit of the app. A release of the app changes only these images. */
export const APP_IMAGE_ROLES = ["backend", "frontend", "rlService"] as const;
export type AppImageRole = (typeof APP_IMAGE_ROLES)[number];

export const IMAGE_ROLES = [
  ...APP_IMAGE_ROLES,
  "convex",
  "postgres",
  "minio",
  "minioClient",
  "haproxy",
  "restic",
  "runtime",
  ...METRICS_ROLES,
] as const;
export type ImageRole = (typeof IMAGE_ROLES)[number];
/** The role of the image of a block in `services`. See environments/service-images.ts. */
export type ServiceImageRole = `svc-${string}`;
export type LockRole = ImageRole | ServiceImageRole;

export interface LockedImage {
  /** The manifest's digest in the registry: `sha256:` and 64 hex digits. Null until it is resolved. */
  readonly digest: string | null;
  /** The git revision or upstream version from which the digest was resolved. */
  readonly source: string | null;
  /**
   * Set to "backend" if the `runtime` entry reuses the backend image, so that its digest belongs to the backend's
   * repository.
   * @default the entry's own repository
   */
  readonly from?: "backend";
}
export type ImageLock = Readonly<Record<ImageRole, LockedImage> & Partial<Record<ServiceImageRole, LockedImage>>>;

/**
 * Name of the Terraform output that maps each image digest in a stack's jobs to its git revision or upstream version.
 */
export const IMAGE_VERSIONS_OUTPUT = "image-versions";

/**
 * Placeholder digest for an unpinned image. It matches no image, so a job that uses it cannot start, but still shows
 * the intended repository.
 */
export const UNPINNED_DIGEST = `sha256:${"0".repeat(64)}`;

/** An image lock in which no image is pinned. */
export const UNPINNED_IMAGES = Object.fromEntries(
  IMAGE_ROLES.map((role) => [role, { digest: null, source: null }]),
) as unknown as ImageLock;

/** Returns the roles (keys in images.lock.json) of the images that an environment uses. */
export function imageRolesOf(environment: { readonly metrics?: object }): readonly ImageRole[] {
  return environment.metrics ? IMAGE_ROLES : IMAGE_ROLES.filter((role) => !Object.hasOwn(METRICS_IMAGES, role));
}

/**
 * Unpinned defaults for the entries that images.lock.json may omit, so that a service can be declared before its image
 * is pinned.
 */
const OPTIONAL_LOCK_ENTRIES = Object.fromEntries(
  ["runtime", ...METRICS_ROLES].map((role) => [role, { digest: null, source: null }]),
);

/**
 * Validates the parsed content of images.lock.json.
 * @throws Error that lists every invalid entry
 */
export function parseImageLock(input: unknown): ImageLock {
  const given = typeof input === "object" && input !== null ? (input as Record<string, unknown>) : {};
  const errors = [
    ...IMAGE_ROLES.filter((role) => !Object.hasOwn(OPTIONAL_LOCK_ENTRIES, role) && !Object.hasOwn(given, role)).map(
      (role) => `${role} is missing; add "${role}": { "digest": null, "source": null }`,
    ),
    ...Object.entries(given).flatMap(([role, value]) => lockEntryErrors(role, value)),
  ];
  if (errors.length > 0)
    throw new Error(
      `images.lock.json has ${errors.length} error${errors.length === 1 ? "" : "s"}\n${errors.map((e) => `  ${e}`).join("\n")}`,
    );
  const lock = { ...OPTIONAL_LOCK_ENTRIES, ...given } as ImageLock;
  // Lock files of earlier releases have no `runtime` entry (the guardian's and backup's image): use the backend image.
  return Object.hasOwn(given, "runtime") ? lock : { ...lock, runtime: selectRuntimeImage(lock) };
}

/**
 * Returns the image that runs the guardian and the backup's programs. If the lock pins no `runtime` image, that is the
 * backend image, which contains Bun, is already on the nodes, and needs no other registry.
 */
export function selectRuntimeImage({ runtime, backend }: ImageLock): LockedImage {
  if (runtime.digest) return runtime;
  return backend.digest === null ? runtime : { ...backend, from: "backend" };
}

/** A valid entry may have any role, because the file may outlive a service, and several environments may share it. */
function lockEntryErrors(role: string, value: unknown): string[] {
  const { digest, source, from } = (value ?? {}) as Partial<LockedImage>;
  const errors: string[] = [];
  if (digest !== null && !/^sha256:[0-9a-f]{64}$/.test(String(digest)))
    errors.push(
      `${role}.digest is ${JSON.stringify(digest)}; use a digest such as "sha256:e3b0…b855" (a tag can be moved to another image), or null`,
    );
  if (digest === UNPINNED_DIGEST)
    errors.push(`${role}.digest is all zeros, which no image has; use the digest that the registry reports, or null`);
  if (source !== null && typeof source !== "string")
    errors.push(`${role}.source is ${JSON.stringify(source)}; use a string, or null`);
  if (from !== undefined && (role !== "runtime" || from !== "backend"))
    errors.push(`${role}.from is ${JSON.stringify(from)}; remove it: only runtime has one, and its value is "backend"`);
  const isKnown = (IMAGE_ROLES as readonly string[]).includes(role) || role.startsWith("svc-");
  return isKnown || errors.length === 0
    ? errors
    : [`${role} is not an image of the platform; remove it (roles: ${IMAGE_ROLES.join(", ")})`];
}

/** The maintained fork of MinIO. Its image contains both the server and the `mc` client. */
export const MINIO_FORK_IMAGE = { image: "pgsty/silo", tag: "RELEASE.2026-11-12T00-00-00Z" } as const;

/** The versions of the third-party images that the platform is tested with. */
export const TESTED_TAGS = {
  convex: "652b828b5129e6cdbcaa3c20efa8d116d09ff3bf",
  postgres: "17-bookworm",
  minio: MINIO_FORK_IMAGE.tag,
  minioClient: MINIO_FORK_IMAGE.tag,
  haproxy: "lts",
  restic: "0.18.1",
  runtime: RUNTIME_IMAGE.tag,
  prometheus: METRICS_IMAGES.prometheus.tag,
  postgresExporter: METRICS_IMAGES.postgresExporter.tag,
} satisfies Record<Exclude<ImageRole, AppImageRole>, string>;

/**
 * Shell expression that expands to the object store's server executable, in either a Silo image or a mirrored MinIO
 * image.
 */
export const OBJECT_STORE_EXECUTABLE = '"$(command -v silo || echo minio)"';

/** Maps the MinIO tags in lock files of earlier releases to their repositories. */
const MINIO_TAGS: ReadonlyMap<string | null, string> = new Map([
  ["RELEASE.2025-09-07T16-13-09Z", "minio/minio"],
  ["RELEASE.2025-08-13T08-35-41Z", "minio/mc"],
]);

/**
 * Returns the image repository that a pinned digest belongs to, normally `repository`. A MinIO digest from an older
 * lock file belongs to MinIO's repository instead of that of its fork, Silo, because the nodes still have the MinIO
 * image.
 */
export function pinnedRepository(repository: string, { digest, source }: LockedImage): string {
  return repository === MINIO_FORK_IMAGE.image && digest !== null ? (MINIO_TAGS.get(source) ?? repository) : repository;
}

/** Returns the image reference `repository@digest`, with UNPINNED_DIGEST if the image is not pinned. */
export function imageReference(repository: string, image: LockedImage): string {
  return `${pinnedRepository(repository, image)}@${image.digest ?? UNPINNED_DIGEST}`;
}

type ImageRepositories = Readonly<Record<ImageRole, string>>;

/** Returns the repository that a role's lock entry belongs to. */
export function repositoryOfRole(repositories: ImageRepositories, role: ImageRole, image: LockedImage): string {
  return pinnedRepository(repositories[image.from ?? role], image);
}

/** Returns the image reference that jobs use for a role. */
export function imageOfRole(repositories: ImageRepositories, lock: ImageLock, role: ImageRole): string {
  const image = role === "runtime" ? selectRuntimeImage(lock) : lock[role];
  return imageReference(repositoryOfRole(repositories, role, image), image);
}

/**
 * Returns the OS and architecture that images must be built for. It is derived from the URL of the Nomad archive, which
 * `gvfx doctor` compares with each node.
 */
export function nodePlatform({
  versions,
}: {
  readonly versions: { readonly nomad: { readonly url: string } };
}): string {
  return /arm64|aarch64/.test(versions.nomad.url) ? "linux/arm64" : "linux/amd64";
}

/** Matches `repository[:tag][@digest]`, and captures the three parts. */
export const IMAGE_NAME_PATTERN =
  /^((?:[a-z0-9][a-z0-9.-]*:\d+\/)?[a-z0-9][a-z0-9._-]*(?:\/[a-z0-9][a-z0-9._-]*)*)(?::(\w[\w.-]{0,127}))?(?:@(sha256:[0-9a-f]{64}))?$/;
