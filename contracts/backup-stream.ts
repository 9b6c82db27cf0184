/**
 * The continuous part of a backup. A stream is one unbroken sequence of WAL, with the objects written meanwhile.
 * gvfx-backup-stream receives it into a folder of the backup volume, and gvfx-backup stores that folder in restic.
 * A base backup (backup.ts) and a later state of its stream restore any time between the two.
 */
import * as z from "zod";
import { BACKUP_MOUNT, RUN_FOLDER } from "./backup";

/** Below the backup volume: one folder per stream, named by its id. */
export const STREAMS_FOLDER = "stream";
/** In STREAMS_FOLDER: the id of the stream that is being received. Other files there are the receiver's and the mirror's own. */
export const CURRENT_STREAM_FILE = "current";

/** In a stream's folder. Every file but those in `wal` is replaced atomically. */
export const STREAM_FILES = {
  /** StreamIdentity, written once by the receiver. */
  identity: "stream.json",
  /** WAL segments as pg_receivewal names them. The newest ends in `.partial`. */
  wal: "wal",
  /** Per object version, `<name>` with its content, then `<name>.json` with a MirroredObject. `<name>` is `<modified, epoch ms>-<hash>`. */
  objects: "objects",
  /** From the mirror to the receiver, one ISO time by the data node's clock: every object written before it is in `objects`. */
  objectsUntil: "objects-until",
  /** StreamMark, written by the receiver. */
  mark: "mark.json",
  /** Written by gvfx-backup: the run id of the base backup from which on the folder lacks nothing. */
  base: "base",
  /** Written by the receiver when the stream cannot continue: the reason, in one line. */
  ended: "ended",
} as const;

const time = z.iso.datetime();
const lsn = z.string().regex(/^[0-9A-F]{1,8}\/[0-9A-F]{1,8}$/);

export const streamIdentitySchema = z.object({
  version: z.literal(1),
  /** When the stream began, in UTC: YYYYMMDDHHMMSS. */
  id: z.string().regex(/^[0-9a-z]+$/),
  systemIdentifier: z.string().regex(/^\d+$/),
  timeline: z.number().int().positive(),
  /** The stream holds the WAL from here on. */
  startLsn: lsn,
});
export type StreamIdentity = z.infer<typeof streamIdentitySchema>;

/** The newest recovery point. */
export const streamMarkSchema = z.object({
  /** By the data node's clock. Every transaction committed before it is in `wal`, and every object written before it in `objects`. */
  time,
  /** The server's WAL position at a moment after `time`. `wal` reaches at least this far. */
  lsn,
});
export type StreamMark = z.infer<typeof streamMarkSchema>;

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

/** restic tag of a stream snapshot: a stream's folder at one moment, complete since its base backup. It has no SNAPSHOT_TAG. */
export const STREAM_SNAPSHOT_TAG = "gvfx-stream";

/** Paths inside a stream snapshot. */
export const STREAM_SNAPSHOT_PATHS = {
  /** `identity`, `mark`, `wal` and `objects` of STREAM_FILES. */
  stream: `${BACKUP_MOUNT}/staged`,
  /** The cluster snapshots of that run, as in a base backup. */
  cluster: `${RUN_FOLDER}/cluster`,
} as const;

/**
 * Prefixes of the restic tags that link snapshots. Snapshot ids cannot, because a copy in S3 has another id.
 * A base backup without `stream:` restores one moment only.
 */
export const TAG_PREFIXES = {
  /** On a base backup: its run id. */
  run: "run:",
  /** On both: the stream's id. */
  stream: "stream:",
  /** On a base backup: the earliest time that it restores with its stream. */
  from: "from:",
  /** On a stream snapshot: the run id of its base backup. */
  base: "base:",
  /** On a stream snapshot: the time of its mark. */
  until: "until:",
} as const;

/** Nomad variable that gvfx-backup-stream writes every STREAM_REPORT_SECONDS. */
export const STREAM_STATUS_VARIABLE = "gvfx/backup/stream";
export const STREAM_REPORT_SECONDS = 10;

/** Items of that variable. Times are ISO 8601. */
export interface StreamStatus {
  readonly reportedAt?: string;
  /** Id of the current stream. */
  readonly stream?: string;
  /** Time of its mark. */
  readonly until?: string;
  /** Run id of its base backup. Without one, nothing of the stream can be restored yet. */
  readonly base?: string;
  /** Why the mark does not advance. */
  readonly problem?: string;
  /** When and why the newest broken WAL chain was detected. */
  readonly brokenAt?: string;
  readonly broken?: string;
}
