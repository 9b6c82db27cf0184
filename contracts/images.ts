/** Images by role, and the digests that images.lock.json pins them to. */
import { CONTAINER_KEYS } from "./services";

/** Official images of the job gvfx-metrics, which an environment may leave out. */
export const METRICS_IMAGES = {
  prometheus: { image: "prom/prometheus", tag: "v3.14.0" },
  postgresExporter: { image: "prometheuscommunity/postgres-exporter", tag: "v0.20.1" },
} as const;
const METRICS_ROLES = Object.keys(METRICS_IMAGES) as (keyof typeof METRICS_IMAGES)[];

export const IMAGE_ROLES = [
  "backend",
  "frontend",
  "rlService",
  "convex",
  "postgres",
  "minio",
  "minioClient",
  "haproxy",
  "restic",
  ...METRICS_ROLES,
  ...CONTAINER_KEYS,
] as const;
export type ImageRole = (typeof IMAGE_ROLES)[number];

export interface LockedImage {
  /** `sha256:` and 64 hex digits, as the registry names the manifest. Null: not resolved yet. */
  readonly digest: string | null;
  /** What the digest was resolved from: a git revision or an upstream version. */
  readonly source: string | null;
}
export type ImageLock = Readonly<Record<ImageRole, LockedImage>>;

/** A digest that no image has: a job that names it cannot start anything, and says which image is meant. */
export const UNPINNED_DIGEST = `sha256:${"0".repeat(64)}`;

/** A lock that pins nothing. */
export const UNPINNED_IMAGES = Object.fromEntries(
  IMAGE_ROLES.map((role) => [role, { digest: null, source: null }]),
) as unknown as ImageLock;

/** Roles that an environment has a use for. */
export function imageRolesOf(environment: { readonly metrics?: object }): readonly ImageRole[] {
  return environment.metrics ? IMAGE_ROLES : IMAGE_ROLES.filter((role) => !Object.hasOwn(METRICS_IMAGES, role));
}

/** What the file need not name yet: a service is a record before its image is pinned. */
const UNPINNED = Object.fromEntries(
  [...METRICS_ROLES, ...CONTAINER_KEYS].map((role) => [role, { digest: null, source: null }]),
);

/**
 * Reads images.lock.json.
 * @throws Error that lists every wrong entry
 */
export function parseImageLock(input: unknown): ImageLock {
  const given = typeof input === "object" && input !== null ? (input as Record<string, unknown>) : {};
  const errors = [
    ...IMAGE_ROLES.filter((role) => !Object.hasOwn(UNPINNED, role) && !Object.hasOwn(given, role)).map(
      (role) => `${role} is missing; add "${role}": { "digest": null, "source": null }`,
    ),
    ...Object.entries(given).flatMap(([role, value]) => entryErrors(role, value)),
  ];
  if (errors.length > 0)
    throw new Error(
      `images.lock.json has ${errors.length} error${errors.length === 1 ? "" : "s"}\n${errors.map((e) => `  ${e}`).join("\n")}`,
    );
  return { ...UNPINNED, ...given } as ImageLock;
}

function entryErrors(role: string, value: unknown): string[] {
  if (!(IMAGE_ROLES as readonly string[]).includes(role))
    return [`${role} is not an image of the platform; remove it (roles: ${IMAGE_ROLES.join(", ")})`];
  const { digest, source } = (value ?? {}) as Partial<LockedImage>;
  const errors: string[] = [];
  if (digest !== null && !/^sha256:[0-9a-f]{64}$/.test(String(digest)))
    errors.push(
      `${role}.digest is ${JSON.stringify(digest)}; use a digest such as "sha256:e3b0…b855" (a tag can be moved to another image), or null`,
    );
  if (digest === UNPINNED_DIGEST)
    errors.push(`${role}.digest is all zeros, which no image has; use the digest that the registry reports, or null`);
  if (source !== null && typeof source !== "string")
    errors.push(`${role}.source is ${JSON.stringify(source)}; use a string, or null`);
  return errors;
}

/** The maintained fork of MinIO. One image has the server and `mc`. */
export const SILO = { image: "pgsty/silo", tag: "RELEASE.2026-10-26T00-00-00Z" } as const;

/** Shell word for the object store's server, in Silo's image or in a mirrored MinIO image. */
export const OBJECT_SERVER = '"$(command -v silo || echo minio)"';

/** Repositories of the MinIO tags that lock files of earlier releases name. */
const MINIO_TAGS: ReadonlyMap<string | null, string> = new Map([
  ["RELEASE.2025-09-07T16-13-09Z", "minio/minio"],
  ["RELEASE.2025-08-13T08-35-41Z", "minio/mc"],
]);

/** The repository that a pinned digest belongs to. A MinIO digest stays MinIO's until Silo is resolved: the nodes still have that image. */
export function pinnedRepository(repository: string, { digest, source }: LockedImage): string {
  return repository === SILO.image && digest !== null ? (MINIO_TAGS.get(source) ?? repository) : repository;
}

/** `repository@digest`; without a digest, the one that no image has. */
export function imageReference(repository: string, image: LockedImage): string {
  return `${pinnedRepository(repository, image)}@${image.digest ?? UNPINNED_DIGEST}`;
}

/** The platform that images must have: that of the nodes' Nomad archive, which doctor compares with each node. */
export function nodePlatform({
  versions,
}: {
  readonly versions: { readonly nomad: { readonly url: string } };
}): string {
  return /arm64|aarch64/.test(versions.nomad.url) ? "linux/arm64" : "linux/amd64";
}
