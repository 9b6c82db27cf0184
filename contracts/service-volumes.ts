/** The volumes of the environment's `services`, and the format of their backups: docs/decisions/0005-data-plane.md#volumes-are-staged-in-the-object-store. */
import { listDeclaredServices, type ServiceFacts, type WithServices } from "./declared-services";
import { Duration } from "./units";

/** The host volume, and folder in `volumesRoot`, that contains every service's volume. Only root may enter it. */
export const SERVICE_VOLUMES_FOLDER = "gvfx-services";

/**
 * A file in a service's volume whose data is elsewhere, or lost. While it exists, the service does not start. A usable
 * volume has no marker, because some programs refuse a folder with any file in it.
 */
export const NOT_RESTORED_FILE = ".gvfx-not-restored";

/** The periodic job that takes the volumes' snapshots on the data node. */
export const VOLUME_BACKUP_JOB = "gvfx-volume-backup";
export const VOLUME_BACKUP_INTERVAL: Duration = Duration.hours(1);

/** restic tag of every snapshot of a volume. */
export const VOLUME_SNAPSHOT_TAG = "gvfx-volume";
/** Prefixes of its other tags: the service's name, and the Unix time at which the snapshot began. */
export const VOLUME_TAG_PREFIXES = { service: "service:", taken: "taken:" } as const;

/** Returns the services that have a volume. */
export function listStatefulServices(env: WithServices): ServiceFacts[] {
  return listDeclaredServices(env).filter(({ volume }) => volume);
}

/** Returns the services whose volume is backed up. */
export function listBackedUpServices(env: WithServices): ServiceFacts[] {
  return listDeclaredServices(env).filter(({ volume }) => volume?.backedUp);
}
