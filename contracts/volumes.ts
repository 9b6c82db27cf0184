/** Static host volumes: what a node's agent declares, a job mounts, and a deployer's policy admits. */
import { JOBS, type JobName } from "./services";
import { Size } from "./units";

/** Jobs that keep data on the data node. Convex is none of them: its data is in Postgres and MinIO. */
export const STATEFUL_JOBS: readonly JobName[] = [JOBS.postgres, JOBS.objectstore];

/**
 * Every job with a host volume. Each app node declares all of them: what is pinned to
 * one node today runs on the other after `dataPlane.node` was changed, which is when
 * that node is lost and foundation cannot be deployed to it. A volume that is empty
 * there is refused by its job (constructs/jobs/postgres.ts, objectstore.ts), and
 * backups use the data node only while the other is down: one lost node must not take both.
 */
export const VOLUME_JOBS: readonly JobName[] = [...STATEFUL_JOBS, JOBS.backup];

/** Free space that backups leave on their disk, which a Nomad and a Consul server share: a day of their logs and snapshots, many times over. */
export const BACKUP_DISK_RESERVE = Size.gibibytes(2);

/** Name of the host volume of a job. Host volumes belong to a node, not to a namespace. */
export function hostVolume(job: JobName): string {
  return job;
}

/**
 * A file of this name in a volume permits its job to initialize it once. `gvfx deploy` writes it, and the job removes it.
 * It is lost together with the disk, so a replaced or unmounted disk never has it. It holds its expiry, in seconds since 1970.
 */
export const FIRST_BOOT_PERMIT = ".gvfx-first-boot";

/** The Consul key which records that an environment's first boot was permitted. It outlives nodes and Terraform states. */
export function firstBootKey(namespace: string): string {
  return `${namespace}/first-boot`;
}
