/**
 * The backup job's `collect` task. Takes the cluster snapshots in every run. For a base backup, it then waits for the
 * Postgres dump, copies the MinIO objects and writes the manifest.
 */
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { describeError } from "../shared/errors";
import { buildNomadRequest, type NomadConnection } from "../shared/nomad";
import { takeClusterSnapshots, type SnapshotEndpoint } from "./cluster-snapshots";
import { hashNomadSnapshotState } from "./nomad-revision";
import { copyObjects } from "./objects";
import type { BackupRunFolder, BackupStepContext, BackupSettings } from "./run";
import { S3Client, type S3Credentials } from "./s3";

const POLL_INTERVAL_MS = 500;
const MANIFEST_VERSION = 1;

/** Addresses and credentials for the `collect` task, and in `run` the id of the backup run. */
interface CollectTaskCredentials {
  objectstore: S3Credentials;
  nomad: NomadConnection;
  consul: { address: string; token?: string };
  vault: { token?: string };
  run: string;
}

/** Metadata that the `database` task must write to the file `steps/dumped` when its Postgres dump is finished. */
const DUMP_METADATA_KEYS = [
  "version",
  "systemIdentifier",
  "timeline",
  "checkpointLsn",
  "endLsn",
  "startedAt",
  "finishedAt",
  "files",
  "bytes",
  "manifestSha256",
];
/** Postgres dump metadata that is copied to the backup manifest only if the `database` task reports it. */
const OPTIONAL_METADATA_KEYS = ["image", "collation"];

export async function collectBackupData(
  run: BackupRunFolder,
  settings: BackupSettings,
  access: CollectTaskCredentials,
  { now, log, pauseMs }: BackupStepContext,
): Promise<void> {
  const taken = await takeClusterSnapshots(snapshotSources(settings, access), run.path("cluster"), log, pauseMs);
  run.write("warnings", joinLines(taken.warnings));
  const revision = await hashNomadSnapshotState(run.path("cluster/nomad.snap"), now()).catch((error: unknown) => {
    log(`Nomad's snapshot cannot be compared with the stored one: ${describeError(error)}`);
    return "";
  });
  run.write("cluster", revision);
  const plan = await waitForPlan(run);
  if (plan.backup !== "base") return;
  const dump = await waitForDump(run, settings, now);
  const s3 = new S3Client({ endpoint: settings.objectstore, ...access.objectstore });
  const warnings: string[] = [];
  for (const bucket of settings.buckets) {
    if (!(await s3.isVersioned(bucket)))
      warnings.push(
        `the bucket ${bucket} is not versioned: an object that is deleted during a backup is missing from it; restart gvfx-objectstore, whose task buckets enables versioning`,
      );
  }
  const objects = await copyObjects(s3, settings.buckets, {
    folder: run.path("objects"),
    inventory: run.path("objects.jsonl"),
    deletedAfter: Date.parse(dump.startedAt) - settings.deletedMarginMs,
    reserveBytes: Math.max(settings.reserveBytes, Number(plan.reserveMib) * 2 ** 20),
    pauseMs,
    log,
  });
  const number = (name: string) => Number(dump[name]);
  const manifest = {
    version: MANIFEST_VERSION,
    environment: settings.environment,
    namespace: settings.namespace,
    run: access.run,
    startedAt: dump.startedAt,
    finishedAt: new Date(now()).toISOString(),
    postgres: { ...dump, timeline: number("timeline"), files: number("files"), bytes: number("bytes") },
    objects,
    // The manifest schema requires entries for Nomad, Consul and Vault, even in an environment without Vault.
    cluster: {
      ...taken.cluster,
      vault: taken.cluster.vault ?? { taken: false, reason: "the environment has no Vault" },
    },
  };
  writeFileSync(run.path("manifest.json"), `${JSON.stringify(manifest, null, 2)}\n`, { mode: 0o600 });
  run.write("warnings", joinLines([...warnings, ...taken.warnings]));
  run.write("collected", `${manifest.finishedAt}\n`);
}

function joinLines(texts: readonly string[]): string {
  return texts.map((text) => `${text}\n`).join("");
}

/**
 * Waits for the `restic` task to decide whether this run takes a base backup. Needs no timeout: the `restic` task has
 * its own, and if it fails, Nomad stops the `collect` task.
 */
async function waitForPlan(run: BackupRunFolder): Promise<Record<string, string>> {
  for (;;) {
    const plan = run.readKeyValues("plan");
    if (plan) return plan;
    await pause(POLL_INTERVAL_MS);
  }
}

/** Waits for the `database` task, which runs concurrently, to finish the Postgres dump. Returns the dump's metadata. */
async function waitForDump(
  run: BackupRunFolder,
  settings: BackupSettings,
  now: () => number,
): Promise<Record<string, string>> {
  const until = now() + settings.stepMs;
  for (;;) {
    const facts = run.readKeyValues("dumped");
    if (facts) {
      const absent = DUMP_METADATA_KEYS.filter((name) => !facts[name]);
      if (absent.length > 0)
        throw new Error(
          `the metadata of the Postgres dump lacks ${absent.join(", ")}: the backup job's database and collect tasks are from different releases; deploy the data-plane stack`,
        );
      const present = [...DUMP_METADATA_KEYS, ...OPTIONAL_METADATA_KEYS].filter((name) => facts[name]);
      return Object.fromEntries(present.map((name) => [name, facts[name]]));
    }
    if (now() > until)
      throw new Error(
        `no dump of Postgres after ${settings.stepMs / 1000} s, so the MinIO objects to back up cannot be determined: see the log of the backup job's "database" task`,
      );
    await pause(POLL_INTERVAL_MS);
  }
}

function snapshotSources(
  { clusterSnapshots: { consul, vault } }: BackupSettings,
  access: CollectTaskCredentials,
): SnapshotEndpoint[] {
  return [
    {
      name: "nomad",
      title: "Nomad",
      permitted: true,
      ...buildNomadRequest(access.nomad, "/v1/operator/snapshot"),
      digestHeader: "digest",
    },
    {
      name: "consul",
      title: "Consul",
      permitted: consul.permitted,
      reason: consul.reason,
      url: `${access.consul.address}/v1/snapshot`,
      headers: { "x-consul-token": access.consul.token ?? "" },
      configurationError: access.consul.token ? undefined : "CONSUL_SNAPSHOT_TOKEN is not set (ops/backup-access)",
    },
    ...(vault ? [vaultSnapshotSource(vault, access.vault.token)] : []),
  ];
}

function vaultSnapshotSource(
  { permitted, reason, address = "", caFile }: NonNullable<BackupSettings["clusterSnapshots"]["vault"]>,
  token: string | undefined,
): SnapshotEndpoint {
  return {
    name: "vault",
    title: "Vault",
    permitted,
    reason,
    url: `${address.replace(/\/+$/, "")}/v1/sys/storage/raft/snapshot`,
    headers: { "x-vault-token": token ?? "" },
    ...(caFile ? { caFile } : {}),
    configurationError: !caFile || existsSync(caFile) ? undefined : `${caFile} is not there`,
  };
}
