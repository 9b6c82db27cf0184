/**
 * File layout, tags and status of the continuous backup. A stream is one unbroken sequence of WAL, plus the MinIO
 * objects written during it. gvfx-backup-stream receives it into a folder on the backup volume, and gvfx-backup stores
 * that folder in restic. A base backup (backup.ts) and a later snapshot of its stream can restore any time between the
 * two.
 */
import * as z from "zod";
import { BACKUP_MOUNT, BACKUP_RUN_DATA_FOLDER } from "./backup";

/** Folder on the backup volume with one subfolder per stream, named by the stream's id. */
export const STREAMS_FOLDER = "stream";
/**
 * File in STREAMS_FOLDER with the id of the stream being received. The other files there are private to the WAL
 * receiver and the object mirror.
 */
export const CURRENT_STREAM_FILE = "current";

/** Names of the entries in a stream's folder. All files are replaced atomically, except those in `wal`. */
export const STREAM_FILES = {
  /** File with the StreamIdentity, written once by the WAL receiver. */
  identity: "stream.json",
  /** Folder of WAL segments, named by pg_receivewal. The newest ends in `.partial`. */
  wal: "wal",
  /**
   * Folder of mirrored objects. Each object version has a content file `<name>`, followed by `<name>.json` with its
   * MirroredObject. `<name>` is `<modified, epoch ms>-<hash>`.
   */
  objects: "objects",
  /**
   * File in which the object mirror reports its progress to the WAL receiver: an ISO time on the data node's clock.
   * Every object written before that time is in `objects`.
   */
  objectsUntil: "objects-until",
  /** File with the stream's newest recovery point (StreamRecoveryPoint), written by the WAL receiver. */
  mark: "mark.json",
  /** File with the run id of the base backup from which the stream continues without a gap. Written by gvfx-backup. */
  base: "base",
  /** File with a one-line reason why the stream cannot continue. Written by the WAL receiver. */
  ended: "ended",
} as const;

const time = z.iso.datetime();
const lsn = z.string().regex(/^[0-9A-F]{1,8}\/[0-9A-F]{1,8}$/);

/** Schema of stream.json, which identifies a backup stream and the WAL position at which it starts. */
export const streamIdentitySchema = z.object({
  version: z.literal(1),
  /** The stream's start time in UTC, as YYYYMMDDHHMMSS. */
  id: z.string().regex(/^[0-9a-z]+$/),
  systemIdentifier: z.string().regex(/^\d+$/),
  timeline: z.number().int().positive(),
  /** First WAL position that the stream contains. */
  startLsn: lsn,
});
export type StreamIdentity = z.infer<typeof streamIdentitySchema>;

/** Schema of mark.json, which holds a backup stream's newest recovery point. */
export const streamRecoveryPointSchema = z.object({
  /**
   * Recovery point, on the data node's clock. Every transaction committed before it is in `wal`, and every object
   * written before it is in `objects`.
   */
  time,
  /** The Postgres server's WAL position shortly after `time`. The received WAL reaches at least this position. */
  lsn,
  /**
   * The first recovery point after the data node's clock last jumped backwards, as `<lsn>@<time>`. Absent if it never
   * has. Older WAL and objects may have later timestamps than this recovery point.
   */
  step: z.templateLiteral([lsn, "@", time]).optional(),
});
export type StreamRecoveryPoint = z.infer<typeof streamRecoveryPointSchema>;

export const mirroredObjectSchema = z.object({
  bucket: z.string(),
  key: z.string(),
  versionId: z.string(),
  modified: time,
  size: z.number().int().nonnegative(),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  contentType: z.string().optional(),
});
export type MirroredObject = z.infer<typeof mirroredObjectSchema>;

/**
 * restic tag of a stream snapshot: a copy of a stream's folder, with all WAL and objects since its base backup. Stream
 * snapshots do not have SNAPSHOT_TAG.
 */
export const STREAM_SNAPSHOT_TAG = "gvfx-stream";

/** Paths inside a stream snapshot. */
export const STREAM_SNAPSHOT_PATHS = {
  /** Folder with the `identity`, `mark`, `wal` and `objects` entries of STREAM_FILES. */
  stream: `${BACKUP_MOUNT}/staged`,
  /** Folder with the Nomad, Consul and Vault snapshots of the backup run, laid out as in a base backup. */
  cluster: `${BACKUP_RUN_DATA_FOLDER}/cluster`,
} as const;

/**
 * Prefixes of the restic tags that link base backups to stream snapshots. Snapshot ids cannot link them, because a copy
 * in S3 gets a new id. A base backup without a `stream:` tag restores only a single point in time.
 */
export const RESTIC_STREAM_TAG_PREFIXES = {
  /** Tag prefix for the id of the backup run that made a base backup. */
  run: "run:",
  /** Tag prefix for the stream's id, on both base backups and stream snapshots. */
  stream: "stream:",
  /** Tag prefix for the earliest time that can be restored from a base backup and its stream. */
  from: "from:",
  /** Tag prefix for the run id of the base backup that a stream snapshot continues. */
  base: "base:",
  /** Tag prefix for a stream snapshot's newest recovery point. */
  until: "until:",
  /**
   * Tag prefix that records the latest backward jump of the data node's clock (`StreamRecoveryPoint.step`), on base backups and
   * stream snapshots. Of two snapshots of one stream, the one with the higher LSN in this tag is newer, regardless of
   * their timestamps.
   */
  step: "step:",
} as const;

/** Nomad variable that gvfx-backup-stream writes every STREAM_REPORT_SECONDS. */
export const STREAM_STATUS_VARIABLE = "gvfx/backup/stream";
/** Interval at which gvfx-backup-stream writes its status to STREAM_STATUS_VARIABLE. */
export const STREAM_REPORT_SECONDS = 10;

/** Items of the Nomad variable STREAM_STATUS_VARIABLE. Times are ISO 8601. */
export interface StreamStatus {
  readonly reportedAt?: string;
  /** Id of the current stream. */
  readonly stream?: string;
  /** Newest recovery point of the current stream. */
  readonly until?: string;
  /** Run id of the stream's base backup. Until one exists, the stream cannot be restored. */
  readonly base?: string;
  /** Reason why the recovery point is not advancing. */
  readonly problem?: string;
  /** Time at which the latest break in the WAL chain was detected. `broken` holds its cause. */
  readonly brokenAt?: string;
  readonly broken?: string;
  /**
   * Text of the alert that the backup stream lags beyond its limit, which the guardian (monitoring service) sends. Not
   * set if the cause is a Convex import or a stopped data plane.
   */
  readonly late?: string;
}

/** File in STREAMS_FOLDER with the Unix time until which the stream is expected to lag because of a Convex import. */
export const IMPORT_LAG_DEADLINE_FILE = "import-until";
