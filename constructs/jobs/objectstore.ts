/**
 * The object store job: a single MinIO server with Convex's five buckets, pinned to the node that has its volume. The
 * buckets are versioned and keep deleted objects for the retention period, so a backup always finds the objects that
 * its database rows reference. Exports and import uploads expire instead.
 */
import { MAX_IMPORT_AGE } from "../../contracts/convex-settings";
import { imageReference, OBJECT_STORE_EXECUTABLE, type ImageLock } from "../../contracts/images";
import {
  BACKED_UP_BUCKETS,
  CONVEX_BUCKETS,
  DEFAULT_PORTS,
  EXPIRING_BUCKETS,
  JOBS,
  serviceName,
} from "../../contracts/services";
import { Duration, Size } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { NODE_TAILNET_ADDRESS } from "../nomad/placement";
import { Probe, type JobSpec, type TaskSpec, type TemplateSpec } from "../nomad/spec";
import { loadShellScript } from "../shell-script";
import { CHECK_INTERVAL, CHECK_TIMEOUT } from "./policies";
import { OBJECTSTORE_VOLUME_GUARD } from "./first-boot";
import { buildTaskVaultSettings } from "./secret-syntax";
import { buildDataNodeJob } from "./stateful";
import { secretEnvTemplate } from "./templates";

export function objectstoreJob(env: Environment, lock: ImageLock): JobSpec {
  const server: TaskSpec = {
    name: "minio",
    image: imageReference(env.images.minio, lock.minio),
    entrypoint: ["/bin/sh", "/local/start.sh"],
    ports: ["s3"],
    env: {
      GVFX_INITIALIZE: env.dataPlane.initializeEmptyVolumes ? "yes" : "no",
      MINIO_BROWSER: "off",
      MINIO_UPDATE: "off",
      // MinIO removes incomplete multipart uploads by this setting, not by a lifecycle rule. Its default of 24 hours
      // would end an interrupted import upload that could still be resumed.
      MINIO_API_STALE_UPLOADS_EXPIRY: MAX_IMPORT_AGE.toString(),
    },
    templates: [
      secretEnvTemplate(env, JOBS.objectstore, ["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"]),
      { data: START_SCRIPT, destination: "local/start.sh", perms: "0755" },
    ],
    ...buildTaskVaultSettings(env, JOBS.objectstore),
    resources: env.resources.objectstore,
    killSignal: "SIGTERM",
    killTimeout: env.dataPlane.killTimeout,
    mount: { volume: "data", destination: "/data" },
    dnsServer: NODE_TAILNET_ADDRESS,
  };
  const buckets: TaskSpec = {
    name: "buckets",
    image: imageReference(env.images.minioClient, lock.minioClient),
    entrypoint: ["/bin/sh", "/local/buckets.sh"],
    env: { MINIO_URL: "http://${NOMAD_ADDR_s3}", MC_CONFIG_DIR: "/secrets/mc" },
    templates: [
      secretEnvTemplate(env, JOBS.objectstore, [
        "MINIO_ROOT_USER",
        "MINIO_ROOT_PASSWORD",
        "AWS_ACCESS_KEY_ID",
        "AWS_SECRET_ACCESS_KEY",
        "BACKUP_STORE_KEY_ID",
        "BACKUP_STORE_SECRET",
      ]),
      { data: BUCKET_SETUP_SCRIPT, destination: "local/buckets.sh", perms: "0755" },
      ...bucketSetupTemplates(env.dataPlane.backup.objectRetention),
    ],
    ...buildTaskVaultSettings(env, JOBS.objectstore),
    // Reserve 256 MiB: the 2025-08 release of MinIO's client `mc` is OOM-killed at 128 MiB while it lists a user's
    // policies (measured).
    resources: { cpuMhz: 100, memory: Size.mebibytes(256) },
    killSignal: "SIGTERM",
    killTimeout: Duration.seconds(5),
    hook: "poststart",
    dnsServer: NODE_TAILNET_ADDRESS,
  };
  return buildDataNodeJob(env, {
    id: JOBS.objectstore,
    name: "objectstore",
    rationale: `kill timeout ${env.dataPlane.killTimeout}: uploads in flight can finish; no canary: two servers on one data folder corrupt it`,
    ports: [{ label: "s3", to: DEFAULT_PORTS.objectstore, static: env.ports.objectstore }],
    services: [
      {
        name: serviceName("objectstore"),
        port: "s3",
        check: Probe.fromHttpGet("/minio/health/ready", { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
      },
    ],
    volume: { name: "data", source: JOBS.objectstore },
    tasks: [server, buckets],
  });
}

/** Returns the templates for the S3 policies and lifecycle rules that the bucket setup script (BUCKET_SETUP_SCRIPT) reads. */
export function bucketSetupTemplates(objectRetention: Duration): TemplateSpec[] {
  return [
    jsonTemplate("convex-policy", CONVEX_POLICY),
    jsonTemplate("backup-policy", BACKUP_POLICY),
    jsonTemplate("lifecycle", buildBucketLifecycle(objectRetention)),
    jsonTemplate("expiry", EXPIRY_LIFECYCLE),
  ];
}

function jsonTemplate(name: string, value: unknown): TemplateSpec {
  return { data: `${JSON.stringify(value, null, 2)}\n`, destination: `local/${name}.json` };
}

/**
 * Bucket for a marker object that the backup's `mirror` task overwrites every second. MinIO delivers events in order,
 * so the marker's event shows that all earlier events have arrived. The bucket is not versioned, because each write
 * would add a version.
 */
export const MARKER_BUCKET = "gvfx-backup-marker";

const CONVEX_BUCKET_ARNS = Object.values(CONVEX_BUCKETS).map((bucket) => `arn:aws:s3:::${bucket}`);
const CONVEX_OBJECT_ARNS = CONVEX_BUCKET_ARNS.map((bucket) => `${bucket}/*`);

/**
 * The S3 policy of Convex's key, limited to its five buckets. The key may delete an object, which leaves a delete
 * marker, but not the object's versions. That needs an explicit Deny, because in MinIO s3:DeleteObject includes
 * versions.
 */
export const CONVEX_POLICY = {
  Version: "2012-10-17",
  Statement: [
    {
      Effect: "Allow",
      Action: ["s3:GetBucketLocation", "s3:ListBucket", "s3:ListBucketMultipartUploads"],
      Resource: CONVEX_BUCKET_ARNS,
    },
    {
      Effect: "Allow",
      Action: [
        "s3:AbortMultipartUpload",
        "s3:DeleteObject",
        "s3:GetObject",
        "s3:GetObjectAttributes",
        "s3:ListMultipartUploadParts",
        "s3:PutObject",
      ],
      Resource: CONVEX_OBJECT_ARNS,
    },
    { Effect: "Deny", Action: ["s3:DeleteObjectVersion"], Resource: CONVEX_OBJECT_ARNS },
  ],
};

/**
 * The S3 policy of the backup's access key: read objects and their versions, listen to MinIO's events, read its
 * disk's free space, and write only to MARKER_BUCKET.
 */
export const BACKUP_POLICY = {
  Version: "2012-10-17",
  Statement: [
    {
      Effect: "Allow",
      Action: ["s3:GetBucketLocation", "s3:GetBucketVersioning", "s3:ListBucket", "s3:ListBucketVersions"],
      Resource: CONVEX_BUCKET_ARNS,
    },
    { Effect: "Allow", Action: ["s3:GetObject", "s3:GetObjectVersion"], Resource: CONVEX_OBJECT_ARNS },
    // Allow listening on all buckets: MinIO has no narrower resource for a single, ordered event subscription to
    // several buckets.
    { Effect: "Allow", Action: ["s3:ListenNotification"], Resource: ["arn:aws:s3:::*"] },
    { Effect: "Allow", Action: ["s3:PutObject"], Resource: [`arn:aws:s3:::${MARKER_BUCKET}/*`] },
    { Effect: "Allow", Action: ["admin:StorageInfo"], Resource: ["arn:aws:s3:::*"] },
  ],
};

/**
 * Returns the bucket lifecycle configuration. It removes a version `retention` after it was replaced or deleted, and
 * then the orphaned delete marker.
 */
export function buildBucketLifecycle(retention: Duration) {
  return {
    Rules: [
      {
        ID: "gvfx-retention",
        Status: "Enabled",
        Filter: { Prefix: "" },
        NoncurrentVersionExpiration: { NoncurrentDays: retention.hours / 24 },
        Expiration: { ExpiredObjectDeleteMarker: true },
      },
    ],
  };
}

/**
 * The lifecycle configuration of the buckets for Convex's exports and import uploads. An object expires one day after
 * Convex's deadline to start or resume an import (MAX_IMPORT_AGE). Expiry only adds a delete marker; the space is freed
 * one day later.
 */
const EXPIRY_LIFECYCLE = {
  Rules: [
    {
      ID: "gvfx-expiry",
      Status: "Enabled",
      Filter: { Prefix: "" },
      Expiration: { Days: MAX_IMPORT_AGE.hours / 24 + 1 },
    },
    ...buildBucketLifecycle(Duration.days(1)).Rules,
  ],
};

/** MinIO's entrypoint script. It refuses an empty volume, which indicates the wrong disk, except on the first boot. */
const START_SCRIPT = `#!/bin/sh
set -eu
${OBJECTSTORE_VOLUME_GUARD}
exec ${OBJECT_STORE_EXECUTABLE} server /data
`;

/** The poststart script that creates or updates MinIO's buckets, users and policies. */
export const BUCKET_SETUP_SCRIPT = loadShellScript("constructs/jobs/objectstore/buckets.sh", {
  BACKED_UP_BUCKETS,
  EXPIRING_BUCKETS,
  MARKER_BUCKET,
});
