/** Alert thresholds for backup restore tests and free disk space, shared by the guardian job and `gvfx status`. */
import { BACKUP_STATUS_VARIABLE } from "../../contracts/backup";
import type { JobRecord } from "../../contracts/services";
import { BACKUP_DISK_RESERVE } from "../../contracts/volumes";
import type { Environment } from "../../environments/schema";
import type { StorageMonitorSettings } from "../../runtime/guardian/storage-monitor";

export function storageSettings(env: Environment): StorageMonitorSettings {
  const { baseEvery, rehearseS3Every, s3, maxSlotWal } = env.dataPlane.backup;
  const minFreeBytes = BACKUP_DISK_RESERVE.bytes;
  return {
    backupVariable: BACKUP_STATUS_VARIABLE,
    rehearsals: { local: baseEvery.milliseconds, ...(s3 && { s3: rehearseS3Every.milliseconds }) },
    disks: {
      // The data node needs extra space: Postgres retains up to maxSlotWal of WAL while the backup node is down.
      data: { minFreeBytes, reserveBytes: minFreeBytes + maxSlotWal.bytes },
      backup: { minFreeBytes, reserveBytes: minFreeBytes },
    },
  };
}

type Severities = Readonly<Record<string, "critical" | "warning">>;

/** Returns the periodic jobs whose failed runs are reported, with the alert's severity. */
export function selectMonitoredJobs(records: readonly JobRecord[]): Severities {
  return Object.fromEntries(
    records.flatMap(({ job, onFailure }) =>
      onFailure === "critical" || onFailure === "warning" ? [[job, onFailure]] : [],
    ),
  );
}
