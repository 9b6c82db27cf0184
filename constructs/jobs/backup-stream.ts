/**
 * The continuous backup job, which runs on the app node that is not the data node. Task `wal` receives Postgres' WAL,
 * and task `mirror` copies new objects. Both write to the backup volume (contracts/backup-stream.ts), from which
 * gvfx-backup stores the files in its repository. `mirror` also records disk use (contracts/disk-usage.ts).
 *
 * It is a system job constrained to one node, because an unplaceable service job would fail every deploy while that
 * node is down.
 *
 * A second, empty replication slot names the stream, because two restores of one base backup share their system
 * identifier and timeline.
 */
import { BACKUP_MOUNT } from "../../contracts/backup";
import { STREAM_STATUS_VARIABLE, STREAMS_FOLDER } from "../../contracts/backup-stream";
import { imageOfRole, imageReference, type ImageLock } from "../../contracts/images";
import { BACKED_UP_BUCKETS, JOBS, serviceName } from "../../contracts/services";
import { Duration, Size } from "../../contracts/units";
import { BACKUP_DISK_RESERVE, hostVolume } from "../../contracts/volumes";
import { getBackupNode, type Environment } from "../../environments/schema";
import type { DiskRecorderSettings } from "../../runtime/backup/disk-recorder";
import type { MirrorSettings } from "../../runtime/backup/mirror-settings";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, notOnNode, onAppNodes } from "../nomad/placement";
import { stableJson } from "../nomad/render";
import type { JobSpec, TaskSpec } from "../nomad/spec";
import { MARKER_BUCKET } from "./objectstore";
import { PRIORITY, RESTART_FOR_EVER, updatePolicy } from "./policies";
import { BACKUP_ROLE, STREAM_SLOT_PREFIX, WAL_SLOT } from "./postgres";
import { readRuntimeProgram } from "./program";
import { buildTaskVaultSettings } from "./secret-syntax";
import { statefulHealthyDeadline } from "./stateful";
import { secretEnvTemplate } from "./templates";

const STREAMS_PATH = `${BACKUP_MOUNT}/${STREAMS_FOLDER}`;
/** Upper limit for the idle timeout after which the WAL receiver and Postgres drop their connection. */
const MAX_REPLICATION_TIMEOUT = Duration.seconds(10);

export function backupStreamJob(env: Environment, lock: ImageLock): JobSpec {
  return {
    ...jobIdentity(env, JOBS.backupStream),
    priority: PRIORITY.backup,
    rationale:
      `timeout ${replicationTimeoutSeconds(env)} s: Postgres' shutdown waits this long for a frozen receiver; ` +
      `not on the data node: one lost node must not take both`,
    group: {
      kind: "system",
      name: "stream",
      nodes: 1,
      constraints: [...onAppNodes(env), notOnNode(env.dataPlane.node)],
      ports: [],
      services: [],
      // If the node is lost, the allocation is marked lost, and is restarted when the node returns. The `wal` and
      // `mirror` tasks then resume from the backup volume.
      disconnect: { replace: true, reconcile: "best_score" },
      restart: RESTART_FOR_EVER,
      // Extend the healthy deadline to cover image pulls, because gvfx-backup-stream is the first job deployed to the
      // backup node.
      update: { ...updatePolicy(env), healthyDeadline: statefulHealthyDeadline(env) },
      shutdownDelay: Duration.seconds(0),
      volume: { name: "backups", source: hostVolume(JOBS.backup) },
      tasks: [walReceiverTask(env, lock), objectMirrorTask(env, lock)],
    },
  };
}

/**
 * Returns the replication timeout. It is a fraction of Postgres' kill timeout, because a fast shutdown waits for the
 * WAL senders and needs most of that time for its checkpoint.
 */
function replicationTimeoutSeconds({ dataPlane }: Environment): number {
  return Math.max(3, Math.min(MAX_REPLICATION_TIMEOUT.seconds, Math.floor(dataPlane.killTimeout.seconds / 3)));
}

function sharedTaskSettings(env: Environment): Omit<TaskSpec, "name" | "image" | "resources"> {
  return {
    // The received WAL and objects are stored unencrypted, so only root may read them.
    user: "root",
    mount: { volume: "backups", destination: BACKUP_MOUNT },
    killSignal: "SIGTERM",
    // A short kill timeout is enough: the `wal` and `mirror` tasks have no work to finish before they stop.
    killTimeout: Duration.seconds(5),
    dnsServer: NODE_TAILNET_ADDRESS,
    init: true,
    ...buildTaskVaultSettings(env, JOBS.backupStream),
  };
}

function walReceiverTask(env: Environment, lock: ImageLock): TaskSpec {
  return {
    ...sharedTaskSettings(env),
    name: "wal",
    image: imageReference(env.images.postgres, lock.postgres),
    entrypoint: ["/bin/bash", "/local/wal-receiver.sh"],
    env: {
      POSTGRES_SERVER: `host=${serviceName("postgres")}.service.${env.consul.domain} port=${env.ports.postgres} user=${BACKUP_ROLE}`,
      STREAMS_FOLDER: STREAMS_PATH,
      WAL_SLOT,
      STREAM_SLOT_PREFIX,
      RESERVE_MIB: String(BACKUP_DISK_RESERVE.mib),
      TIMEOUT_SECONDS: String(replicationTimeoutSeconds(env)),
    },
    templates: [
      secretEnvTemplate(env, JOBS.backupStream, ["BACKUP_DB_PASSWORD"]),
      { data: readRuntimeProgram("wal-receiver.sh"), destination: "local/wal-receiver.sh", perms: "0755" },
    ],
    // The page cache of the written WAL segments counts towards the memory limit.
    resources: { cpuMhz: 100, memory: Size.mebibytes(64), memoryMax: Size.mebibytes(256) },
  };
}

function objectMirrorTask(env: Environment, lock: ImageLock): TaskSpec {
  const settings: MirrorSettings & DiskRecorderSettings = {
    environment: env.name,
    namespace: env.nomad.namespace,
    buckets: [...BACKED_UP_BUCKETS],
    objectstore: `http://${serviceName("objectstore")}.service.${env.consul.domain}:${env.ports.objectstore}`,
    markerBucket: MARKER_BUCKET,
    streamsFolder: STREAMS_PATH,
    reserveBytes: BACKUP_DISK_RESERVE.bytes,
    maxLagMs: env.dataPlane.backup.maxLag.milliseconds,
    statusVariable: STREAM_STATUS_VARIABLE,
    backupJob: JOBS.backup,
    dataJobs: [JOBS.postgres, JOBS.objectstore],
    disks: {
      backupFolder: BACKUP_MOUNT,
      nodes: { data: env.dataPlane.node, backup: getBackupNode(env).name },
      cycleMs: Math.max(env.dataPlane.backup.baseEvery.milliseconds, Duration.days(1).milliseconds),
    },
  };
  return {
    ...sharedTaskSettings(env),
    name: "mirror",
    image: imageOfRole(env.images, lock, "runtime"),
    command: "bun",
    args: ["/local/backup.mjs", "mirror", "/local/settings.json"],
    callsNomad: true,
    templates: [
      { data: readRuntimeProgram("backup.mjs"), destination: "local/backup.mjs" },
      { data: `${stableJson(settings, 2)}\n`, destination: "local/settings.json" },
      secretEnvTemplate(env, JOBS.backupStream, ["BACKUP_STORE_KEY_ID", "BACKUP_STORE_SECRET"]),
    ],
    resources: { cpuMhz: 100, memory: Size.mebibytes(128), memoryMax: Size.mebibytes(512) },
  };
}
