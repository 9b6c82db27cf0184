/** Static host volumes, which Nomad agents declare, jobs mount, and the deployer's ACL policy allows. */
import { DECLARED_SERVICE_PREFIX, type WithServices } from "./declared-services";
import { listStatefulServices, SERVICE_VOLUMES_FOLDER } from "./service-volumes";
import { JOBS, type JobName } from "./services";
import { Size } from "./units";

/** Jobs that store data on the data node. Convex is not included, because its data is in Postgres and MinIO. */
export const STATEFUL_JOBS: readonly JobName[] = [JOBS.postgres, JOBS.objectstore];

/**
 * The platform's jobs with a host volume. Both app nodes declare all volumes, so that changing `dataPlane.node` moves the jobs off a
 * lost node without a deploy of the foundation stack, which needs every node. A job refuses to start on an empty volume
 * (constructs/jobs/postgres.ts, objectstore.ts). Backups are stored on the data node only while the other node is down,
 * so that losing one node cannot destroy both the data and its backups.
 */
export const VOLUME_JOBS: readonly JobName[] = [...STATEFUL_JOBS, JOBS.backup];

/**
 * Free disk space that backups must leave, because a Nomad and a Consul server use the same disk. It is many times the
 * size of one day of those servers' logs and snapshots.
 */
export const BACKUP_DISK_RESERVE = Size.gibibytes(2);

/** Returns the name of a job's host volume. Host volumes belong to a node, not to a namespace. */
export function hostVolume(job: JobName): string {
  return job;
}

/** Returns the host volumes that both app nodes of an environment declare. */
export function listHostVolumes(env: WithServices): string[] {
  const own = listStatefulServices(env).map(({ job }) => hostVolume(job));
  return [...VOLUME_JOBS.map(hostVolume), ...(own.length > 0 ? [SERVICE_VOLUMES_FOLDER, ...own] : [])];
}

/** Returns the directory of a host volume on its node. */
export function volumeFolder(root: string, volume: string): string {
  return volume.startsWith(DECLARED_SERVICE_PREFIX)
    ? `${root}/${SERVICE_VOLUMES_FOLDER}/${volume}`
    : `${root}/${volume}`;
}

/** Returns the directories of the services' volumes on a node. */
export function listServiceVolumeFolders(env: WithServices, root: string): string[] {
  return listStatefulServices(env).map(({ job }) => volumeFolder(root, hostVolume(job)));
}

/**
 * Name of the file in a volume that permits its job to initialize the volume once. `gvfx deploy` writes it, and the job
 * removes it. A replaced or unmounted disk therefore never has it. It contains its expiry time, in Unix seconds.
 */
export const VOLUME_INIT_PERMIT_FILE = ".gvfx-first-boot";

/**
 * Returns the Consul key that records that `gvfx deploy` has already permitted an environment's jobs to initialize
 * their empty volumes. The key survives the loss of nodes and Terraform state.
 */
export function getVolumeInitConsulKey(namespace: string): string {
  return `${namespace}/first-boot`;
}
