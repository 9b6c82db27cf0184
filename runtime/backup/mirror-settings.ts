import type { DestinationSettings } from "../guardian/destination";

/** What the job gvfx-backup-stream passes to its task `mirror`. */
export interface MirrorSettings {
  environment: string;
  /** Of Nomad. */
  namespace: string;
  /** Those to mirror. */
  buckets: readonly string[];
  /** Base URL of MinIO. */
  objectstore: string;
  /** The only bucket that the backup's key may write to. */
  markerBucket: string;
  /** Absolute path of STREAMS_FOLDER (contracts/backup-stream.ts). */
  streamsFolder: string;
  /** Free space that the mirror leaves on the disk. */
  reserveBytes: number;
  /** An older mark pages. */
  maxLagMs: number;
  /** Nomad variable with the StreamStatus. */
  statusVariable: string;
  /** The periodic job that takes base backups. */
  backupJob: string;
  /** While one of them is down, the mark cannot advance. */
  dataJobs: readonly string[];
  alerts: DestinationSettings;
}
