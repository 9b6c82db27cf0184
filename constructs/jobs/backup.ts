/**
 * The periodic backup job. Each run stores either a base backup (Postgres, then every object that a row may reference)
 * or the WAL and objects that the gvfx-backup-stream job has collected, plus snapshots of Nomad, Consul and, if used,
 * Vault. It writes them to an encrypted restic repository on its node's volume, and copies them to S3. See
 * docs/guides/backup.md.
 */
import { existsSync } from "node:fs";
import { BACKUP_MOUNT, BACKUP_STATUS_VARIABLE, LOCAL_REPOSITORY } from "../../contracts/backup";
import { imageOfRole, imageReference, type ImageLock } from "../../contracts/images";
import { ALERT_SECRET_FIELDS, PREVIOUS_BACKUP_KEYS_FIELD, requireJobSecret } from "../../contracts/secrets";
import { listBackedUpServices } from "../../contracts/service-volumes";
import { BACKED_UP_BUCKETS, CLUSTER_PORTS, JOBS, serviceName } from "../../contracts/services";
import { Duration, Size } from "../../contracts/units";
import { BACKUP_DISK_RESERVE, hostVolume } from "../../contracts/volumes";
import { readText } from "../../contracts/text-file";
import { getBackupNode, type Environment } from "../../environments/schema";
import type { ClusterSnapshotPermission } from "../../runtime/backup/run";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import { stableJson } from "../nomad/render";
import type { JobSpec, TaskSpec, TemplateSpec } from "../nomad/spec";
import { buildResticScript, POSTGRES_BASE_BACKUP_SCRIPT, RESTIC_SCRIPT } from "./backup-scripts";
import { readRuntimeProgram } from "./program";
import { PRIORITY, PERIODIC_JOB_RESTART_POLICY } from "./policies";
import { BACKUP_ROLE } from "./postgres";
import { buildTaskVaultSettings, secretSyntax } from "./secret-syntax";
import { secretEnvTemplate } from "./templates";
import { loadCopyVolumesScript, objectstoreUrl, stagingRepository } from "./volume-staging";

/**
 * Timeout of each backup step, sized for the first full copy over a home internet connection. A hung run would block
 * all later runs.
 */
const STEP_TIMEOUT = Duration.hours(1);
/**
 * Time reserved at the end of each backup interval for the `report` task and the next run's start. Intervals are at
 * least five minutes.
 */
const RUN_MARGIN = Duration.minutes(1);
const RESERVE_MIB = String(BACKUP_DISK_RESERVE.mib);
/**
 * Size of a placeholder file that reserves disk space, and is deleted when the disk is full. `restic prune` needs that
 * space to write a lock and a new index before it frees any.
 */
const BALLAST_MIB = "128";
/**
 * Allowed clock skew between the two app nodes. Their clocks are expected to be synchronized, as the worker lease also
 * requires.
 */
const MAX_CLOCK_SKEW = Duration.minutes(2);
const RESTIC_MEMORY = Size.mebibytes(512);
const VAULT_CA_PATH = "local/vault-ca.pem";

/**
 * Lifecycle of the `report` task, which records a run's result (docs/decisions/0009-releases-and-jobs.md#backup-runs-report-from-a-sidecar). The task starts first,
 * and writes the result when Nomad stops it. The kill timeout covers the retries of that write.
 */
export const REPORT_TASK_LIFECYCLE = { hook: "prestart", sidecar: true, killTimeout: Duration.minutes(3) } as const;

export function backupJob(env: Environment, lock: ImageLock): JobSpec {
  const { backup } = env.dataPlane;
  return {
    ...jobIdentity(env, JOBS.backup),
    priority: PRIORITY.backup,
    rationale:
      `every ${backup.interval}: the RPO when both app nodes are lost; no overlapping runs: ` +
      `they would prune the same repository; ` +
      `each step times out after ${STEP_TIMEOUT}, since a hung run blocks all later ones; ` +
      `on the data node only while the other app node is unavailable: one lost node must not take data and backups`,
    group: {
      kind: "periodic",
      name: "backup",
      interval: backup.interval,
      constraints: onAppNodes(env),
      avoidsNode: env.dataPlane.node,
      ports: [],
      services: [],
      restart: PERIODIC_JOB_RESTART_POLICY,
      volume: { name: "backups", source: hostVolume(JOBS.backup) },
      tasks: [
        databaseTask(env, lock),
        collectTask(env, lock),
        resticTask(env, lock),
        reportTask(env, lock),
        // The cleanup list omits manifest.json, which contains no app data and need not be deleted.
        cleanupTask(env, lock, ["postgres", "objects", "objects.jsonl", "cluster", "nomad.snap"]),
      ],
    },
  };
}

/**
 * Returns the settings shared by the backup's tasks. Tasks restic, database and collect run concurrently, and
 * coordinate through files.
 */
function sharedTaskSettings(
  env: Environment,
): Pick<TaskSpec, "killSignal" | "killTimeout" | "dnsServer" | "init" | "vaultRole"> {
  return {
    killSignal: "SIGTERM",
    // Killing a task is safe: an interrupted run leaves no snapshot, and the next run starts over.
    killTimeout: Duration.seconds(10),
    dnsServer: NODE_TAILNET_ADDRESS,
    init: true,
    ...buildTaskVaultSettings(env, JOBS.backup),
  };
}

function databaseTask(env: Environment, lock: ImageLock): TaskSpec {
  return {
    ...sharedTaskSettings(env),
    name: "database",
    image: imageReference(env.images.postgres, lock.postgres),
    entrypoint: ["/bin/bash", "/local/database.sh"],
    env: {
      POSTGRES_SERVER: `host=${serviceName("postgres")}.service.${env.consul.domain} port=${env.ports.postgres} user=${BACKUP_ROLE}`,
      STEP_SECONDS: String(STEP_TIMEOUT.seconds),
      POSTGRES_IMAGE: imageReference(env.images.postgres, lock.postgres),
      AWAIT_PLAN: "yes",
    },
    templates: [
      secretEnvTemplate(env, JOBS.backup, ["BACKUP_DB_PASSWORD"]),
      scriptTemplate("database", POSTGRES_BASE_BACKUP_SCRIPT),
    ],
    resources: { cpuMhz: 200, memory: Size.mebibytes(256) },
    hook: "poststart",
  };
}

function collectTask(env: Environment, lock: ImageLock): TaskSpec {
  const { consul, vault } = env.dataPlane.backup.clusterSnapshots;
  const caPem = vaultCaPem(env);
  return {
    ...backupProgramTask(env, lock, "collect"),
    // The node's local Consul agent, which serves plain HTTP inside the tailnet.
    env: { CONSUL_HTTP_ADDR: `http://${NODE_TAILNET_ADDRESS}:${CLUSTER_PORTS.consulHttp}` },
    templates: [
      settingsTemplate(env),
      ...(caPem === undefined ? [] : [{ data: caPem, destination: VAULT_CA_PATH }]),
      secretEnvTemplate(env, JOBS.backup, [
        "BACKUP_STORE_KEY_ID",
        "BACKUP_STORE_SECRET",
        ...(consul.permitted ? ["CONSUL_SNAPSHOT_TOKEN"] : []),
      ]),
    ],
    ...(vault?.permitted ? { callsVault: true } : {}),
    // Enough memory for one page of an S3 object listing and eight concurrent transfers. If the task is restarted, it
    // repeats its work.
    resources: { cpuMhz: 200, memory: Size.mebibytes(192), memoryMax: Size.mebibytes(512) },
    hook: "poststart",
  };
}

function reportTask(env: Environment, lock: ImageLock): TaskSpec {
  return {
    ...backupProgramTask(env, lock, "report"),
    ...REPORT_TASK_LIFECYCLE,
    templates: [
      // The `report` and `collect` tasks share one copy of backup.mjs. This keeps the job specification small, because
      // Nomad stores it three times per run.
      { data: readRuntimeProgram("backup.mjs"), destination: "../alloc/backup.mjs" },
      settingsTemplate(env),
      secretEnvTemplate(env, JOBS.backup, ALERT_SECRET_FIELDS),
    ],
    resources: { cpuMhz: 50, memory: Size.mebibytes(128) },
    mount: { volume: "backups", destination: BACKUP_MOUNT },
  };
}

/** Returns a task that runs the backup program (runtime/backup) in the runtime image. */
function backupProgramTask(env: Environment, lock: ImageLock, name: "collect" | "report"): Omit<TaskSpec, "resources"> {
  // Run as root: the tasks share the copied files, which only root may read.
  return {
    ...sharedTaskSettings(env),
    name,
    user: "root",
    image: imageOfRole(env.images, lock, "runtime"),
    command: "bun",
    args: ["/alloc/backup.mjs", name, "/local/settings.json"],
    callsNomad: true,
  };
}

function settingsTemplate(env: Environment): TemplateSpec {
  const { clusterSnapshots, s3, deadManUrl } = env.dataPlane.backup;
  const { destination, format } = env.alerts;
  const settings = {
    environment: env.name,
    namespace: env.nomad.namespace,
    buckets: [...BACKED_UP_BUCKETS],
    objectstore: objectstoreUrl(env),
    deletedMarginMs: MAX_CLOCK_SKEW.milliseconds,
    stepMs: STEP_TIMEOUT.milliseconds,
    reserveBytes: BACKUP_DISK_RESERVE.bytes,
    dataNode: env.dataPlane.node,
    backupNode: getBackupNode(env).name,
    clusterSnapshots: {
      consul: normalizePermission(clusterSnapshots.consul),
      ...(env.vault && {
        vault: {
          ...normalizePermission(clusterSnapshots.vault ?? { permitted: false, reason: "the setting is left out" }),
          address: env.vault.address,
          ...(vaultCaPem(env) === undefined ? {} : { caFile: `/${VAULT_CA_PATH}` }),
        },
      }),
    },
    copies: s3 !== undefined,
    statusVariable: BACKUP_STATUS_VARIABLE,
    volume: BACKUP_MOUNT,
    alerts: { destination, ...(format ? { format } : {}), ...(deadManUrl === undefined ? {} : { deadManUrl }) },
  };
  return { data: `${stableJson(settings, 2)}\n`, destination: "local/settings.json" };
}

function normalizePermission(setting: ClusterSnapshotPermission): ClusterSnapshotPermission {
  return setting.permitted ? { permitted: true } : { permitted: false, reason: setting.reason };
}

/**
 * Returns the PEM of the CA that verifies Vault's certificate, if one is configured. Returns undefined if the CA file
 * is missing, as it is before a sandbox's first deploy.
 */
function vaultCaPem(env: Environment): string | undefined {
  const { vault } = env.dataPlane.backup.clusterSnapshots;
  if (!vault?.permitted || !vault.ca) return undefined;
  if ("pem" in vault.ca) return vault.ca.pem;
  return existsSync(vault.ca.file) ? readText(vault.ca.file) : undefined;
}

function resticTask(env: Environment, lock: ImageLock): TaskSpec {
  const { interval, keepLast, keepDaily, keepWeekly, checkEvery, s3 } = env.dataPlane.backup;
  const { baseEvery, keepWal, maxLag, maxSlotWal } = env.dataPlane.backup;
  const volumes = listBackedUpServices(env)
    .map(({ name }) => name)
    .join(" ");
  return {
    ...sharedTaskSettings(env),
    name: "restic",
    image: imageReference(env.images.restic, lock.restic),
    entrypoint: ["/bin/sh", "/local/restic.sh"],
    env: {
      BACKUP_MOUNT,
      RESTIC_REPOSITORY: LOCAL_REPOSITORY,
      RESTIC_PASSWORD_FILE: "/secrets/backup-key",
      KEY_BEFORE_FILE: "/secrets/backup-key-before",
      // Use a fixed restic host name. The container's host name changes with every run, so restic would never group the
      // snapshots together.
      SNAPSHOT_HOST: env.nomad.namespace,
      KEEP_LAST: String(keepLast),
      KEEP_DAILY: String(keepDaily),
      KEEP_WEEKLY: String(keepWeekly),
      KEEP_WAL_SECONDS: String(keepWal.seconds),
      BASE_SECONDS: String(baseEvery.seconds),
      MAX_LAG_SECONDS: String(maxLag.seconds),
      NODE: "${node.unique.name}",
      DATA_NODE: env.dataPlane.node,
      // The data node needs more free disk space, because Postgres may retain up to maxSlotWal of WAL while the WAL
      // receiver is stopped.
      DATA_NODE_RESERVE_MIB: String(Number(RESERVE_MIB) + Math.ceil(maxSlotWal.bytes / 2 ** 20)),
      BALLAST_MIB,
      // Go does not know the task's memory limit, and lets the heap grow to twice its live size. restic also allocates
      // buffers for each core.
      GOMEMLIMIT: `${RESTIC_MEMORY.mib * 0.75}MiB`,
      GOMAXPROCS: "2",
      CHECK_SECONDS: String(checkEvery.seconds),
      STEP_SECONDS: String(STEP_TIMEOUT.seconds),
      RESERVE_MIB,
      RUN_SECONDS: String(interval.seconds - RUN_MARGIN.seconds),
      ...(s3 ? { S3_REPOSITORY: s3.repository, S3_REGION: s3.region } : {}),
      ...(s3?.uploadPerSecond ? { S3_UPLOAD_KIB: String(Math.floor(s3.uploadPerSecond.bytes / 1_024)) } : {}),
      ...(volumes ? { VOLUME_SERVICES: volumes, STAGING_REPOSITORY: stagingRepository(env) } : {}),
    },
    templates: [
      backupKeyTemplate(env),
      previousKeysTemplate(env),
      scriptTemplate("restic", volumes ? buildResticScript(loadCopyVolumesScript()) : RESTIC_SCRIPT),
      secretEnvTemplate(env, JOBS.backup, [
        "BACKUP_S3_KEY_ID",
        "BACKUP_S3_SECRET_KEY",
        ...(volumes ? ["BACKUP_STORE_KEY_ID", "BACKUP_STORE_SECRET"] : []),
      ]),
    ],
    resources: { cpuMhz: 300, memory: RESTIC_MEMORY, memoryMax: Size.gibibytes(1) },
    mount: { volume: "backups", destination: BACKUP_MOUNT },
  };
}

/**
 * Returns the task that deletes the unencrypted copies after every run, whether or not it succeeded. Nomad would keep
 * them in the finished allocation's directory for some time.
 */
export function cleanupTask(env: Environment, lock: ImageLock, copies: readonly string[]): TaskSpec {
  const { vaultRole: _, ...common } = sharedTaskSettings(env);
  return {
    ...common,
    name: "clean",
    image: imageReference(env.images.restic, lock.restic),
    entrypoint: ["/bin/rm", "-rf", ...copies.map((name) => `/alloc/data/${name}`)],
    resources: { cpuMhz: 50, memory: Size.mebibytes(64) },
    hook: "poststop",
  };
}

/**
 * Returns the template that writes the backup key to a file, which keeps it out of restic's environment and arguments.
 */
export function backupKeyTemplate(env: Environment): TemplateSpec {
  const { path, field } = requireJobSecret(JOBS.backup, "BACKUP_KEY");
  const syntax = secretSyntax(env);
  return {
    data: `${syntax.block(path, `{{ ${syntax.required(field)} }}`)}\n`,
    destination: "secrets/backup-key",
    perms: "0600",
  };
}

/**
 * Returns the template that writes the previous backup keys, one per line, or an empty line if the key was never
 * rotated.
 */
function previousKeysTemplate(env: Environment): TemplateSpec {
  const { path } = requireJobSecret(JOBS.backup, "BACKUP_KEY");
  const syntax = secretSyntax(env);
  const keys = syntax.optional(PREVIOUS_BACKUP_KEYS_FIELD);
  return {
    data: `${syntax.block(path, `{{ if ${keys} }}{{ ${keys} }}{{ end }}`)}\n`,
    destination: "secrets/backup-key-before",
    perms: "0600",
  };
}

export function scriptTemplate(name: string, data: string): TemplateSpec {
  return { data, destination: `local/${name}.sh`, perms: "0755" };
}
