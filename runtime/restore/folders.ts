/** The layout of a restore's folder. */
import { BACKUP_RUN_DATA_FOLDER } from "../../contracts/backup";
import { STREAM_SNAPSHOT_PATHS } from "../../contracts/backup-stream";
import { JOBS } from "../../contracts/services";
import { hostVolume } from "../../contracts/volumes";

/** Returns the folder into which a base backup's restic snapshot is extracted. */
export function baseBackupExtractionFolder(folder: string): string {
  return `${folder}/raw`;
}

/** Returns the extracted location of a path in a base backup, by default of the folder with all its contents. */
export function extractedBackupPath(folder: string, path: string = BACKUP_RUN_DATA_FOLDER): string {
  return baseBackupExtractionFolder(folder) + path;
}

/** Returns the folder into which a restic snapshot of the backup stream (WAL and object versions) is extracted. */
export function backupStreamExtractionFolder(folder: string): string {
  return `${baseBackupExtractionFolder(folder)}/replay`;
}

/**
 * Returns the folder into which a restore fetches the backup stream (WAL and object versions). The source is either a
 * restic snapshot or the node that is still receiving the stream.
 */
export function fetchedBackupStreamFolder(folder: string): string {
  return `${backupStreamExtractionFolder(folder)}${STREAM_SNAPSHOT_PATHS.stream}`;
}

/** Returns the volume in which Postgres is recovered. */
export function restoredPostgresVolume(folder: string): string {
  return `${folder}/volumes/${hostVolume(JOBS.postgres)}`;
}
