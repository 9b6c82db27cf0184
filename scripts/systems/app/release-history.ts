/** The record of the app's releases. It is one Consul key, so every machine of the operator sees the same history. */
import { z } from "zod";
import { APP_IMAGE_ROLES, type AppImageRole } from "../../../contracts/images";
import { kvPaths } from "../../../contracts/kv";
import { ProblemError } from "../../../contracts/problem";
import { parseJson } from "../../command/json";
import type { Connection } from "../connection";
import { ConsulCluster, type ConsulKvEntry } from "../consul/cluster";

/**
 * Value of `Release.functions` when the Convex functions came from the folder in `dataMove.app`, not from a release.
 */
export const DEPLOYED_BY_DATA_MOVE_MARKER = "data-move";

const commitSchema = z.string().regex(/^[0-9a-f]{40}$/);
const imageSchema = z.object({ digest: z.string().regex(/^sha256:[0-9a-f]{64}$/), source: z.string().nullable() });

const releaseSchema = z.object({
  id: z.number().int(),
  /** "deploy" marks images that were found running, without a release that deployed them. */
  kind: z.enum(["release", "rollback", "deploy"]),
  /** The released commit; null if it is unknown. */
  commit: commitSchema.nullable(),
  subject: z.string(),
  images: z.object({ backend: imageSchema, frontend: imageSchema, rlService: imageSchema }),
  /** The commit whose Convex functions run with the images. */
  functions: z.union([commitSchema, z.literal(DEPLOYED_BY_DATA_MOVE_MARKER)]),
  /** ID of the release that `release roll-back` restores while this one is deployed. */
  previous: z.number().int().nullable(),
  /** For a rollback, the release that it restores. */
  restores: z.number().int().optional(),
  /** When the release began, in ISO 8601. */
  at: z.string(),
  /** User and host that ran the release. */
  by: z.string(),
  /** The failure for which the release is being, or was, rolled back. */
  failure: z.string().optional(),
  /** The job at fault in that failure, if it is known. */
  failedJob: z.string().optional(),
});

const baselineSchema = z.object({
  /** Fraction of requests that failed, by service. */
  errorRates: z.record(z.string(), z.number()),
  /** Ids of the smoke checks that did not pass. */
  failingChecks: z.array(z.string()),
});

const historySchema = z.object({
  version: z.literal(1),
  /** Finished releases, oldest first. An "abandoned" one was unfinished when another replaced it. */
  releases: z.array(releaseSchema.extend({ outcome: z.enum(["deployed", "failed", "abandoned"]) })),
  /** The release that has begun to change the platform, and has not finished. */
  pending: releaseSchema.extend({ baseline: baselineSchema.optional() }).optional(),
});

export type Release = z.output<typeof releaseSchema>;
export type AppImages = Release["images"];
/** The platform's health before a release, with which the release is compared. */
export type PreReleaseHealthBaseline = z.output<typeof baselineSchema>;
export type ReleaseHistory = z.output<typeof historySchema>;

export interface ReleaseHistoryStore {
  read(): Promise<ReleaseHistory>;
  /** Stores the history. @throws ProblemError if another process changed it after this one's last read or write */
  write(history: ReleaseHistory): Promise<void>;
}

export function openReleaseHistory(connection: Connection): ReleaseHistoryStore {
  const { addresses, token, transport } = connection.consul();
  const key = kvPaths(connection.env.nomad.namespace).releases;
  return createReleaseHistoryStore(new ConsulCluster(addresses, token, transport), key);
}

export function createReleaseHistoryStore(kv: Pick<ConsulCluster, "read" | "write">, key: string): ReleaseHistoryStore {
  /**
   * Values of the Consul key that this process has read or tried to write. A failed write may still have been applied.
   */
  const known = new Set<ConsulKvEntry["value"] | undefined>();
  return {
    async read() {
      const value = (await kv.read(key))?.value;
      known.clear();
      known.add(value);
      if (value === undefined) return { version: 1, releases: [] };
      const history = historySchema.safeParse(parseJson(value)).data;
      if (history) return history;
      throw new ProblemError(
        "release-history-unreadable",
        { key },
        `Consul's key ${key} is not a release history that this version can read\nA release could not be rolled back.\n` +
          `Fix: use the newest gvfx. If the key is damaged, start a new history: consul kv delete ${key}`,
      );
    },
    async write(history) {
      const [entry, value] = [await kv.read(key), JSON.stringify(history)];
      const unchanged = known.has(entry?.value);
      known.add(value);
      // If the check-and-set is refused, read the key back: a retry may have conflicted with its own first attempt.
      if (unchanged && ((await kv.write(key, value, entry)) || (await kv.read(key))?.value === value)) return;
      throw new ProblemError(
        "release-history-changed",
        { key },
        "another process has changed the release history\nTwo releases at once would undo each other.\nFix: wait for the other release to finish",
      );
    },
  };
}

/** Returns the release that was last deployed completely. */
export function findLastDeployedRelease({ releases }: ReleaseHistory): Release | undefined {
  return releases.findLast(({ outcome }) => outcome === "deployed");
}

type AppDigests = Readonly<Record<AppImageRole, { readonly digest: string | null }>>;

export function hasSameImages(a: AppDigests, b: AppDigests): boolean {
  return APP_IMAGE_ROLES.every((role) => a[role].digest === b[role].digest);
}

/**
 * Formats an image's `source` field in the image lock file: the image's tag, and the release's commit. If the image was
 * reused, that commit is newer than the one it was built from.
 */
export function formatImageLockSourceField(tag: string | undefined, commit: string): string {
  return tag === undefined || tag === commit ? commit : `${tag} ${commit}`;
}

/**
 * Extracts the commit from an image's `source` in the lock file, or returns null. The last word of `source` is the
 * commit, or a tag `gvfx-<commit>-<image id>` as written by platform release 67f78c0f.
 */
export function parseCommitFromImageSource(source: string | null): string | null {
  const [, released, pushed] =
    /(?:^| )(?:gvfx-([0-9a-f]{40})(?:-[0-9a-f]{12})?|([0-9a-f]{40}))$/.exec(source ?? "") ?? [];
  return released ?? pushed ?? null;
}

export const abbreviateCommit = (commit: string): string => commit.slice(0, 12);

/** Formats a release for messages, for example "release 7 (1a2b3c4d5e6f)". */
export function formatRelease({ id, commit }: Pick<Release, "id" | "commit">): string {
  return `release ${id} (${commit ? abbreviateCommit(commit) : "unknown commit"})`;
}

/** Returns the commands that finish an unfinished release. @param gvfx the CLI's invocation */
export function formatUnfinishedReleaseHint({ commit, restores, failure }: Release, gvfx: string): string {
  if (restores !== undefined) return `${gvfx} release roll-back ${restores}`;
  if (failure !== undefined) return `${gvfx} release roll-back; or release another commit`;
  return `${gvfx} release ${abbreviateCommit(commit ?? "")} resumes it; ${gvfx} release roll-back undoes it`;
}
