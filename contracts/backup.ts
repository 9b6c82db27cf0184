/**
 * The backup format: the location of the restic repository, the contents of a snapshot, and the status of the latest
 * run. The backup job writes them (constructs/jobs/backup.ts, runtime/backup); the restore and the guardian read them.
 */
import * as z from "zod";

/**
 * Path at which the backup job mounts the gvfx-backup volume. On the node, the restic repository in that volume is at
 * `<volumesRoot>/gvfx-backup/restic`.
 */
export const BACKUP_MOUNT = "/backups";
/** Name of the restic repository's folder in the backup volume. */
export const REPOSITORY_FOLDER = "restic";
/** Path of the restic repository inside the backup job's containers. */
export const LOCAL_REPOSITORY = `${BACKUP_MOUNT}/${REPOSITORY_FOLDER}`;

/** restic tag of every base backup. The snapshot's restic host name is the Nomad namespace. */
export const SNAPSHOT_TAG = "gvfx";

/**
 * Prefixes of a base backup's restic tags, in addition to those in backup-stream.ts. Backups made by earlier releases
 * lack these tags.
 */
export const BASE_BACKUP_TAG_PREFIXES = {
  /** Tag prefix for the backup's start time (`startedAt` in its manifest). */
  started: "started:",
  /** Tag prefix for the Postgres cluster's system identifier. */
  system: "system:",
} as const;

/** Prefixes of the restic tags that later backup runs read to apply retention. Earlier releases set none of them. */
export const RETENTION_TAG_PREFIXES = {
  /** Tag prefix for a backup stream snapshot's sequence number, which grows even if the clock steps back. */
  order: "order:",
  /** Tag prefix for the hash of a backup stream's files. An unchanged stream is not stored again. */
  content: "content:",
  /** Tag prefix for the run id of the last base backup that passed a test restore from the local repository. */
  verifiedLocal: "verified-local:",
  /** Tag prefix for the run id of the last base backup that passed a test restore from the off-site repository. */
  verifiedS3: "verified-s3:",
  /**
   * Tag prefix for the data node's name. The tag is set if the base backup was stored on the data node because the
   * backup node was down.
   */
  fallback: "fallback:",
} as const;

/** restic tag of an off-site snapshot whose data was uploaded again to repair the off-site repository. */
export const RECOPIED_TAG = "gvfx-recopied";

/** Folder shared by the tasks of a backup run, and the root of all paths inside a snapshot. */
export const BACKUP_RUN_DATA_FOLDER = "/alloc/data";

/** Paths inside a base backup's restic snapshot. */
export const BACKUP_PATHS = {
  /**
   * Physical base backup in plain format, with its WAL and backup_manifest; verified by pg_verifybackup before it was
   * stored.
   */
  postgres: `${BACKUP_RUN_DATA_FOLDER}/postgres`,
  /** MinIO objects: one folder per bucket, with each object stored under its key. */
  objects: `${BACKUP_RUN_DATA_FOLDER}/objects`,
  /** Inventory of the objects: one JSON line (InventoryLine) per object. */
  inventory: `${BACKUP_RUN_DATA_FOLDER}/objects.jsonl`,
  /** Folder with `nomad.snap`, `consul.snap` and `vault.snap`, as far as the environment permits these snapshots. */
  cluster: `${BACKUP_RUN_DATA_FOLDER}/cluster`,
  /** File with the BackupManifest. */
  manifest: `${BACKUP_RUN_DATA_FOLDER}/manifest.json`,
} as const;

/** Shell command that prints an image's collation version, such as "glibc 2.36". musl has none: it sorts by bytes. */
export const COLLATION_VERSION_COMMAND = "getconf GNU_LIBC_VERSION 2>/dev/null || echo musl";

/** Message that the check of restored pages prints, without failing, if the Postgres cluster has no data checksums. */
export const NO_CHECKSUMS_NOTE = "the cluster has no data checksums, so its pages were not checked";

export const MANIFEST_VERSION = 1;

const isoTime = z.iso.datetime();
const nonNegativeInteger = z.number().int().nonnegative();
const sha256 = z.string().regex(/^[0-9a-f]{64}$/);
const lsn = z.string().regex(/^[0-9A-F]{1,8}\/[0-9A-F]{1,8}$/);

const bucketSchema = z.object({
  objects: nonNegativeInteger,
  bytes: nonNegativeInteger,
  /**
   * Number of included objects that were deleted after the Postgres backup began. Restored rows may still refer to
   * them.
   */
  deletedSinceStart: nonNegativeInteger,
  /** SHA-256 of the bucket's inventory lines, sorted bytewise by object key. */
  digest: sha256,
});

const clusterSnapshotSchema = z.discriminatedUnion("taken", [
  z.object({ taken: z.literal(true), bytes: nonNegativeInteger, sha256 }),
  /** A Nomad, Consul or Vault snapshot that was not taken. `reason` tells the operator why, and where to enable it. */
  z.object({ taken: z.literal(false), reason: z.string().min(1) }),
]);

export const backupManifestSchema = z.object({
  version: z.literal(MANIFEST_VERSION),
  environment: z.string().min(1),
  namespace: z.string().min(1),
  /** Id of the Nomad allocation that made the backup. */
  run: z.string().min(1),
  startedAt: isoTime,
  finishedAt: isoTime,
  postgres: z.object({
    /** Version reported by the Postgres server, for example "17.6". */
    version: z.string().min(1),
    /** System identifier of the Postgres cluster (pg_control). A restore preserves it. */
    systemIdentifier: z.string().regex(/^\d+$/),
    timeline: z.number().int().positive(),
    /** Checkpoint that the backup starts from. */
    checkpointLsn: lsn,
    /** WAL position at which recovery of the base backup ends. The restored data is consistent as of this position. */
    endLsn: lsn,
    /** The backup contains every transaction committed before `startedAt`, and none committed after `finishedAt`. */
    startedAt: isoTime,
    finishedAt: isoTime,
    files: nonNegativeInteger,
    bytes: nonNegativeInteger,
    /** SHA-256 of Postgres's backup_manifest, which holds the checksum of every file. */
    manifestSha256: sha256,
    /** Reference of the Postgres image, with its digest if pinned. Absent in backups of earlier releases. */
    image: z.string().min(1).optional(),
    /** Collation version of the Postgres image (COLLATION_VERSION_COMMAND). Absent in backups of earlier releases. */
    collation: z.string().min(1).optional(),
  }),
  /** Summary of the backed-up objects, keyed by bucket name. */
  objects: z.record(z.string(), bucketSchema),
  cluster: z.object({ nomad: clusterSnapshotSchema, consul: clusterSnapshotSchema, vault: clusterSnapshotSchema }),
});
export type BackupManifest = z.infer<typeof backupManifestSchema>;

/** Schema of one line of objects.jsonl, which describes a backed-up MinIO object. */
export const inventoryLineSchema = z.object({
  bucket: z.string(),
  key: z.string(),
  size: nonNegativeInteger,
  sha256,
  contentType: z.string().optional(),
  /** Set if the object was deleted after the Postgres backup began. */
  deleted: z.literal(true).optional(),
});
export type InventoryLine = z.infer<typeof inventoryLineSchema>;

/** Path of the Nomad variable that holds the results of the latest backup runs. */
export const BACKUP_STATUS_VARIABLE = "gvfx/backup/status";

/**
 * Items of the Nomad variable BACKUP_STATUS_VARIABLE. Nomad stores only strings. Times are ISO 8601, and are absent
 * until the event first occurs.
 */
export interface BackupStatus {
  /**
   * Latest time that the repository can restore: the recovery point of a stream snapshot, or the start of a base
   * backup.
   */
  readonly recoveryPoint?: string;
  /** End time of the latest successful run. */
  readonly lastSuccess?: string;
  /**
   * Id of the restic snapshot (base backup or stream snapshot) of the latest successful run, possibly shortened to
   * eight digits.
   */
  readonly snapshot?: string;
  /** Size of the newest base backup, in bytes. */
  readonly bytes?: string;
  /** Duration of the latest successful run, in seconds. */
  readonly seconds?: string;
  /**
   * One-line description of the parts missing from the latest successful run: a cluster snapshot, the S3 copy, or a
   * passed integrity check.
   */
  readonly warning?: string;
  readonly lastFailure?: string;
  /** One-line cause of the failure at `lastFailure`. */
  readonly failure?: string;
  /**
   * Newest recovery point in the S3 repository, if one is configured. It does not advance while that copy is damaged.
   */
  readonly copied?: string;
  /** Id of the restic repository that the latest successful run wrote to. */
  readonly repository?: string;
  /**
   * Name of the data node during the latest successful backup run. Backups are stored on the other app node, so a
   * different data node means that their location has changed too.
   */
  readonly dataNode?: string;
  /** Node whose volume holds the restic repository. It is the data node only while the other app node is down. */
  readonly node?: string;
  /** The id of the restic repository that each node is expected to have, as `NODE=ID` pairs separated by spaces. */
  readonly repositories?: string;
  /** Time of the newest base backup. */
  readonly base?: string;
  /** Earliest time of the newest gap-free point-in-time recovery window. Absent without a continuous backup. */
  readonly recoverableFrom?: string;
  /** Id of the continuous backup stream whose recovery window starts at `recoverableFrom`. */
  readonly stream?: string;
  /**
   * Time of the latest restic integrity check that passed while neither the local nor the S3 repository was known to be
   * damaged.
   */
  readonly checked?: string;
  /**
   * Time of the first successful backup run that recorded this field. Restore tests of the local repository are
   * expected from then on.
   */
  readonly firstSuccess?: string;
  /** Time of the first recorded copy to S3. Restore tests of the off-site repository are expected from then on. */
  readonly firstCopy?: string;
  /** Estimate of the bytes that an unfinished off-site copy has yet to upload. */
  readonly backlogBytes?: string;
}

/**
 * Parses and validates a backup's manifest.json.
 * @throws Error that lists every invalid field
 */
export function parseBackupManifest(text: string): BackupManifest {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new Error(
      `manifest.json is not JSON (${(error as Error).message}): the backup is damaged, or was created by another program; choose another restore point`,
    );
  }
  const version = (value as { version?: unknown } | null)?.version;
  if (version !== MANIFEST_VERSION)
    throw new Error(
      `manifest.json has version ${JSON.stringify(version)}, and this program reads version ${MANIFEST_VERSION}: use the revision of this repository that created the backup`,
    );
  const parsed = backupManifestSchema.safeParse(value);
  if (parsed.success) return parsed.data;
  throw new Error(
    `manifest.json is not a backup's manifest; choose another restore point\n${parsed.error.issues.map(({ path, message }) => `  ${path.join(".")}: ${message}`).join("\n")}`,
  );
}
