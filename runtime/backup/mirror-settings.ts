/** Settings that the gvfx-backup-stream job passes to its `mirror` task. */
export interface MirrorSettings {
  environment: string;
  /** Nomad namespace. */
  namespace: string;
  /** MinIO buckets to mirror. */
  buckets: readonly string[];
  /** Base URL of MinIO. */
  objectstore: string;
  /** Bucket for the mirror's marker object. It is the only bucket that the backup's access key may write to. */
  markerBucket: string;
  /** Absolute path of STREAMS_FOLDER (contracts/backup-stream.ts). */
  streamsFolder: string;
  /** Disk space that the mirror must leave free. */
  reserveBytes: number;
  /** Maximum age of the newest recovery point before a critical alert is sent. */
  maxLagMs: number;
  /** Path of the Nomad variable that holds the StreamStatus. */
  statusVariable: string;
  /** Id of the periodic job that takes base backups. */
  backupJob: string;
  /** Ids of the data-plane jobs that must be running for the recovery point to advance. */
  dataJobs: readonly string[];
}
