/**
 * The periodic job that restores a restic repository's newest recovery point, verifies the restored copy, and deletes
 * that copy. The `report` task runs the restore engine (runtime/restore), for which `fetch` and then `database` work.
 * See docs/guides/backup.md#restore-rehearsals.
 *
 * `database` runs Postgres on the backup's files, so it has no secrets, and no other task runs a script that it could
 * write. The job's identity may read CONSUL_SNAPSHOT_TOKEN, which shares a path with the S3 key, but no task gets it.
 * Running `gvfx data restore` on a timer instead would need root's Docker on the node, or a laptop that is awake.
 */
import { BACKUP_MOUNT, BACKUP_PATHS, LOCAL_REPOSITORY } from "../../contracts/backup";
import { REHEARSAL_DUE_FILE, REHEARSED_FILE_PREFIX, VERIFIED_FILE_PREFIX } from "../../contracts/backup-rehearsal";
import { imageOfRole, imageReference, type ImageLock } from "../../contracts/images";
import { ALERT_SECRET_FIELDS } from "../../contracts/secrets";
import { JOBS } from "../../contracts/services";
import { Duration, Size } from "../../contracts/units";
import { BACKUP_DISK_RESERVE, hostVolume } from "../../contracts/volumes";
import type { Environment } from "../../environments/schema";
import type { RestoreRehearsalSettings } from "../../runtime/backup/rehearsal";
import {
  backupStreamExtractionFolder,
  baseBackupExtractionFolder,
  extractedBackupPath,
} from "../../runtime/restore/folders";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, notOnNode, onAppNodes } from "../nomad/placement";
import { stableJson } from "../nomad/render";
import type { JobSpec, TaskSpec } from "../nomad/spec";
import { loadShellScript } from "../shell-script";
import { backupKeyTemplate, cleanupTask, REPORT_TASK_LIFECYCLE, scriptTemplate } from "./backup";
import { PRIORITY, PERIODIC_JOB_RESTART_POLICY } from "./policies";
import { toConvexDatabaseName } from "./postgres";
import { readRuntimeProgram } from "./program";
import { POSTGRES_PROGRAMS } from "./restore-programs";
import { buildTaskVaultSettings } from "./secret-syntax";
import { secretEnvTemplate } from "./templates";

/** Time between runs of the job. Most runs find that no restore test (rehearsal) is due. */
const INTERVAL = Duration.hours(1);
/** Delay before a failed restore rehearsal is retried. It limits the downloads from S3. */
const RETRY_DELAY = Duration.hours(6);
/** Timeout of each step of a restore test. It is several times a backup step's, because the test is CPU-throttled. */
const STEP_TIMEOUT = Duration.hours(6);
const MEMORY = { memory: Size.mebibytes(256), memoryMax: Size.gibibytes(1) };
const MOUNT = { volume: "backups", destination: BACKUP_MOUNT };

/**
 * Returns the settings shared by the restore test's tasks. Only one task is active at a time, so one task's resource
 * limits also bound the whole job.
 */
const sharedTaskSettings = (env: Environment): Omit<TaskSpec, "name" | "image"> => ({
  user: "root",
  killSignal: "SIGTERM",
  // A short kill timeout is enough: a restore test changes only its own temporary copy of the data.
  killTimeout: Duration.seconds(5),
  dnsServer: NODE_TAILNET_ADDRESS,
  init: true,
  resources: { cpuMhz: env.dataPlane.backup.rehearsalCpuMhz, ...MEMORY },
  cpuHardLimit: true,
});
const SCRIPT_ENV = { STEP_SECONDS: String(STEP_TIMEOUT.seconds), RESERVE_MIB: String(BACKUP_DISK_RESERVE.mib) };

export function backupRehearsalJob(env: Environment, lock: ImageLock): JobSpec {
  return {
    ...jobIdentity(env, JOBS.backupRehearsal),
    priority: PRIORITY.backup,
    rationale:
      `every ${INTERVAL}: rehearses one repository, if that is due; ` +
      `a hard CPU limit, and never on the data node: trading must not slow down`,
    group: {
      kind: "periodic",
      name: "rehearsal",
      interval: INTERVAL,
      constraints: [...onAppNodes(env), notOnNode(env.dataPlane.node)],
      ports: [],
      services: [],
      restart: PERIODIC_JOB_RESTART_POLICY,
      volume: { name: "backups", source: hostVolume(JOBS.backup) },
      tasks: [
        fetchTask(env, lock),
        databaseTask(env, lock),
        reportTask(env, lock),
        cleanupTask(env, lock, ["restored"]),
      ],
    },
  };
}

function scriptPrelude(task: string): string {
  return [
    loadShellScript("constructs/jobs/backup/prelude.sh", { TASK: task }),
    loadShellScript("constructs/jobs/rehearsal/prelude.sh", { TASK: task }),
  ].join("");
}

function fetchTask(env: Environment, lock: ImageLock): TaskSpec {
  const { s3, baseEvery, rehearseS3Every } = env.dataPlane.backup;
  const script = loadShellScript("constructs/jobs/rehearsal/fetch.sh", {
    REHEARSAL_DUE_FILE,
    REHEARSED_FILE_PREFIX,
    VERIFIED_FILE_PREFIX,
    BASE_FOLDER: baseBackupExtractionFolder(""),
    STREAM_FOLDER: backupStreamExtractionFolder(""),
  });
  return {
    ...sharedTaskSettings(env),
    ...buildTaskVaultSettings(env, JOBS.backupRehearsal),
    name: "fetch",
    hook: "prestart",
    image: imageReference(env.images.restic, lock.restic),
    entrypoint: ["/bin/sh", "/local/fetch.sh"],
    env: {
      ...SCRIPT_ENV,
      BACKUP_MOUNT,
      LOCAL_REPOSITORY,
      RESTIC_PASSWORD_FILE: "/secrets/backup-key",
      SNAPSHOT_HOST: env.nomad.namespace,
      // Longest time between restore tests of the local repository. Normally a new base backup triggers one sooner.
      LOCAL_SECONDS: String(baseEvery.plus(INTERVAL).seconds),
      S3_SECONDS: String(rehearseS3Every.seconds),
      RETRY_SECONDS: String(RETRY_DELAY.seconds),
      // restic's Go runtime does not detect the container's memory and CPU limits.
      GOMEMLIMIT: `${MEMORY.memoryMax.mib * 0.75}MiB`,
      GOMAXPROCS: "1",
      ...(s3 ? { S3_REPOSITORY: s3.repository, S3_REGION: s3.region } : {}),
    },
    templates: [
      backupKeyTemplate(env),
      scriptTemplate("fetch", scriptPrelude("fetch") + script),
      secretEnvTemplate(env, JOBS.backupRehearsal, ["BACKUP_S3_KEY_ID", "BACKUP_S3_SECRET_KEY"]),
    ],
    mount: MOUNT,
  };
}

/** Returns the task that starts Postgres on the restored files. It has no secrets, and cannot reach the repository. */
function databaseTask(env: Environment, lock: ImageLock): TaskSpec {
  const script = loadShellScript("constructs/jobs/rehearsal/database.sh", {
    PG_VERSION_FILE: extractedBackupPath("", `${BACKUP_PATHS.postgres}/PG_VERSION`),
  });
  return {
    ...sharedTaskSettings(env),
    name: "database",
    image: imageReference(env.images.postgres, lock.postgres),
    entrypoint: ["/bin/sh", "/local/database.sh"],
    env: SCRIPT_ENV,
    templates: [
      scriptTemplate("database", scriptPrelude("database") + script),
      ...Object.entries(POSTGRES_PROGRAMS).map(([name, program]) => scriptTemplate(name, program)),
    ],
  };
}

function reportTask(env: Environment, lock: ImageLock): TaskSpec {
  const { destination, format } = env.alerts;
  const settings: RestoreRehearsalSettings = {
    environment: env.name,
    namespace: env.nomad.namespace,
    volume: BACKUP_MOUNT,
    convexDatabase: toConvexDatabaseName(env.dataPlane.convexInstance),
    recoverySeconds: STEP_TIMEOUT.seconds,
    alerts: { destination, ...(format ? { format } : {}) },
  };
  return {
    ...sharedTaskSettings(env),
    ...buildTaskVaultSettings(env, JOBS.backupRehearsal),
    name: "report",
    ...REPORT_TASK_LIFECYCLE,
    // Reserve less CPU and memory for the `report` task than for the restore tasks. It mostly waits for them, and Nomad
    // adds up the reservations of all tasks.
    resources: { ...MEMORY, cpuMhz: Math.ceil(env.dataPlane.backup.rehearsalCpuMhz / 2), memory: Size.mebibytes(128) },
    image: imageOfRole(env.images, lock, "runtime"),
    command: "bun",
    args: ["/local/rehearsal.mjs", "/local/settings.json"],
    callsNomad: true,
    templates: [
      { data: readRuntimeProgram("rehearsal.mjs"), destination: "local/rehearsal.mjs" },
      { data: `${stableJson(settings, 2)}\n`, destination: "local/settings.json" },
      secretEnvTemplate(env, JOBS.backupRehearsal, ALERT_SECRET_FIELDS),
    ],
    mount: MOUNT,
  };
}
