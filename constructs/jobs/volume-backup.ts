/** The periodic job that takes snapshots of the services' volumes. See docs/guides/backup.md#volumes-of-services. */
import { imageReference, type ImageLock } from "../../contracts/images";
import {
  listBackedUpServices,
  SERVICE_VOLUMES_FOLDER,
  VOLUME_BACKUP_INTERVAL,
  VOLUME_BACKUP_JOB,
} from "../../contracts/service-volumes";
import { Duration, Size } from "../../contracts/units";
import { BACKUP_DISK_RESERVE } from "../../contracts/volumes";
import type { Environment } from "../../environments/schema";
import { jobIdentity } from "../nomad/identity";
import { NODE_TAILNET_ADDRESS, notOnWitness, onNode } from "../nomad/placement";
import type { JobSpec, TaskSpec } from "../nomad/spec";
import { loadShellScript } from "../shell-script";
import { scriptTemplate } from "./backup";
import { REPOSITORY_ACCESS_FUNCTIONS } from "./backup-repository";
import { scriptPrelude } from "./backup-scripts";
import { PERIODIC_JOB_RESTART_POLICY, PRIORITY } from "./policies";
import { buildTaskVaultSettings } from "./secret-syntax";
import { secretEnvTemplate } from "./templates";
import { loadStageVolumesScript, objectstoreUrl, STAGING_BUCKET, stagingRepository } from "./volume-staging";

const MOUNT = "/volumes";
const STEP_TIMEOUT = Duration.hours(1);
const RESTIC_MEMORY = Size.mebibytes(256);

const STAGING_POLICY = {
  Version: "2012-10-17",
  Statement: [
    {
      Effect: "Allow",
      Action: ["s3:GetBucketLocation", "s3:ListBucket"],
      Resource: [`arn:aws:s3:::${STAGING_BUCKET}`],
    },
    {
      Effect: "Allow",
      Action: ["s3:AbortMultipartUpload", "s3:DeleteObject", "s3:GetObject", "s3:PutObject"],
      Resource: [`arn:aws:s3:::${STAGING_BUCKET}/*`],
    },
  ],
};

/** Returns the job, or nothing if no volume is backed up. */
export function volumeBackupJobs(env: Environment, lock: ImageLock): JobSpec[] {
  if (listBackedUpServices(env).length === 0) return [];
  return [
    {
      ...jobIdentity(env, VOLUME_BACKUP_JOB),
      priority: PRIORITY.backup,
      rationale: `every ${VOLUME_BACKUP_INTERVAL}, beside the volumes; each times out after ${STEP_TIMEOUT}, since a hung run blocks all later ones`,
      group: {
        kind: "periodic",
        name: "volumes",
        interval: VOLUME_BACKUP_INTERVAL,
        constraints: [notOnWitness(), onNode(env.dataPlane.node)],
        ports: [],
        services: [],
        restart: PERIODIC_JOB_RESTART_POLICY,
        volume: { name: "volumes", source: SERVICE_VOLUMES_FOLDER },
        tasks: [resticTask(env, lock), bucketTask(env, lock)],
      },
    },
  ];
}

function sharedTaskSettings(env: Environment): Omit<TaskSpec, "name" | "image" | "resources"> {
  return {
    killSignal: "SIGTERM",
    killTimeout: Duration.seconds(10),
    dnsServer: NODE_TAILNET_ADDRESS,
    init: true,
    ...buildTaskVaultSettings(env, VOLUME_BACKUP_JOB),
  };
}

function resticTask(env: Environment, lock: ImageLock): TaskSpec {
  const script = ["#!/bin/sh\n", scriptPrelude("volumes"), REPOSITORY_ACCESS_FUNCTIONS, loadStageVolumesScript()];
  return {
    ...sharedTaskSettings(env),
    name: "restic",
    image: imageReference(env.images.restic, lock.restic),
    entrypoint: ["/bin/sh", "/local/stage.sh"],
    env: {
      SERVICES: listBackedUpServices(env)
        .map(({ name }) => name)
        .join(" "),
      BACKUP_MOUNT: MOUNT,
      RESTIC_REPOSITORY: stagingRepository(env),
      SNAPSHOT_HOST: env.nomad.namespace,
      STEP_SECONDS: String(STEP_TIMEOUT.seconds),
      // The staging repository shares the disk with Postgres, which may retain up to maxSlotWal of WAL.
      RESERVE_MIB: String(BACKUP_DISK_RESERVE.mib + Math.ceil(env.dataPlane.backup.maxSlotWal.bytes / 2 ** 20)),
      GOMEMLIMIT: `${RESTIC_MEMORY.mib}MiB`,
      GOMAXPROCS: "1",
    },
    templates: [
      secretEnvTemplate(env, VOLUME_BACKUP_JOB, ["BACKUP_STORE_KEY_ID", "BACKUP_STORE_SECRET"]),
      scriptTemplate("stage", script.join("")),
    ],
    resources: { cpuMhz: 100, memory: RESTIC_MEMORY, memoryMax: Size.gibibytes(1) },
    mount: { volume: "volumes", destination: MOUNT, readOnly: true },
  };
}

function bucketTask(env: Environment, lock: ImageLock): TaskSpec {
  return {
    ...sharedTaskSettings(env),
    name: "bucket",
    image: imageReference(env.images.minioClient, lock.minioClient),
    entrypoint: ["/bin/sh", "/local/bucket.sh"],
    env: { MINIO_URL: objectstoreUrl(env), MC_CONFIG_DIR: "/secrets/mc" },
    templates: [
      secretEnvTemplate(env, VOLUME_BACKUP_JOB, ["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD", "BACKUP_STORE_KEY_ID"]),
      scriptTemplate("bucket", loadShellScript("constructs/jobs/volumes/bucket.sh", { BUCKET: STAGING_BUCKET })),
      { data: `${JSON.stringify(STAGING_POLICY, null, 2)}\n`, destination: "local/policy.json" },
    ],
    resources: { cpuMhz: 100, memory: Size.mebibytes(256) },
    hook: "prestart",
  };
}
