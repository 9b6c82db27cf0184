/**
 * Measured use of the disks that hold the volumes. gvfx-backup-stream records it; `status` and the guardian forecast
 * from it.
 */

/** Nomad variable with one item per disk: its DiskUsage, as JSON. */
export const DISK_USAGE_VARIABLE = "gvfx/backup/disks";

/** The disks whose use is measured: `data` holds both Postgres and the object store, and `backup` the backups. */
export const DISKS = ["data", "backup"] as const;
export type Disk = (typeof DISKS)[number];

export interface DiskSpace {
  readonly totalBytes: number;
  /** Space available to users other than root. */
  readonly freeBytes: number;
}

export interface DiskUsage extends DiskSpace {
  readonly node: string;
  /** Time of the measurement, in ISO 8601 format. */
  readonly measuredAt: string;
  /**
   * Highest disk use in each base backup interval (`baseEvery`, at least a day), oldest first. The last interval is
   * still in progress.
   */
  readonly peaks: readonly (readonly [cycleStartMs: number, usedBytes: number])[];
  /** Highest disk use in each recent hour, oldest first. Absent in the records of earlier releases. */
  readonly hourlyPeaks?: DiskUsage["peaks"];
}
