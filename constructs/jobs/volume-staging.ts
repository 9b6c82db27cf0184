/**
 * The staging repository, through which the snapshots of the services' volumes get from the data node to the backup job.
 * It is a restic repository in a bucket of the object store, and is not part of any backup.
 *
 * Without S3, restic alone would keep nothing off the data node. A restic server on the backup node would add a
 * service, a port and a secret, and stopping a service for a consistent copy would cause an outage every hour.
 */
import { DECLARED_SERVICE_PREFIX } from "../../contracts/declared-services";
import {
  NOT_RESTORED_FILE,
  VOLUME_BACKUP_INTERVAL,
  VOLUME_SNAPSHOT_TAG,
  VOLUME_TAG_PREFIXES,
} from "../../contracts/service-volumes";
import { serviceName } from "../../contracts/services";
import type { Environment } from "../../environments/schema";
import { loadShellScript } from "../shell-script";

export const STAGING_BUCKET = "gvfx-volumes";
/** Snapshots of each volume that are kept besides the daily and weekly ones. */
const KEEP_LAST = 24;
/** Number of intervals after which a volume's backup is late. */
const LATE_AFTER_INTERVALS = 3;

const SHARED_VALUES = {
  // restic requires a key. This one is no secret: the object store's key guards the bucket, as it does Convex's files.
  STAGING_KEY: "staging",
  SNAPSHOT_TAG: VOLUME_SNAPSHOT_TAG,
  SERVICE_PREFIX: VOLUME_TAG_PREFIXES.service,
  TAKEN_PREFIX: VOLUME_TAG_PREFIXES.taken,
};

export const objectstoreUrl = ({ consul, ports }: Environment): string =>
  `http://${serviceName("objectstore")}.service.${consul.domain}:${ports.objectstore}`;

export const stagingRepository = (env: Environment): string => `s3:${objectstoreUrl(env)}/${STAGING_BUCKET}`;

/** Returns the shell code that writes the snapshots to the staging repository. */
export function loadStageVolumesScript(): string {
  const values = { ...SHARED_VALUES, JOB_PREFIX: DECLARED_SERVICE_PREFIX, NOT_RESTORED_FILE };
  return loadShellScript("constructs/jobs/volumes/stage.sh", values);
}

/** Returns the shell code with which the backup job copies them to its repositories. */
export function loadCopyVolumesScript(): string {
  const values = { ...SHARED_VALUES, KEEP_LAST, LATE_SECONDS: VOLUME_BACKUP_INTERVAL.seconds * LATE_AFTER_INTERVALS };
  return loadShellScript("constructs/jobs/backup/volumes.sh", values);
}
