/**
 * The backup job's `collect` task. Takes the cluster snapshots in every run. For a base backup, it then waits for the
 * Postgres dump, copies the MinIO objects and writes the manifest.
 */
import { existsSync, writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { takeSnapshots, type Source } from "./cluster";
import { copyObjects } from "./objects";
import type { NomadAccess, Run, Runtime, Settings } from "./run";
import { S3, type S3Key } from "./s3";

const LOOK_MS = 500;
const MANIFEST_VERSION = 1;

/** Addresses and credentials for the `collect` task, and in `run` the id of the backup run. */
export interface CollectAccess {
  objectstore: S3Key;
  nomad: NomadAccess;
  consul: { address: string; token?: string };
  vault: { token?: string };
  run: string;
}

/** Keys that the `database` task must write to the step file `dumped`. */
const DUMP_FACTS = [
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

export async function collect(
  run: Run,
  settings: Settings,
  access: CollectAccess,
  { now, log, pauseMs }: Runtime,
): Promise<void> {
  const taken = await takeSnapshots(sources(settings, access), run.path("cluster"), log);
  run.write("warnings", lines(taken.warnings));
  run.write("cluster", "");
  const plan = await planned(run);
  if (plan.backup !== "base") return;
  const dump = await dumped(run, settings, now);
  const s3 = new S3({ endpoint: settings.objectstore, ...access.objectstore });
  const warnings: string[] = [];
  for (const bucket of settings.buckets) {
    if (!(await s3.versioned(bucket)))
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
  run.write("warnings", lines([...warnings, ...taken.warnings]));
  run.write("collected", `${manifest.finishedAt}\n`);
}

function lines(texts: readonly string[]): string {
  return texts.map((text) => `${text}\n`).join("");
}

/**
 * Waits for the `restic` task's plan, which states whether this run takes a base backup. Needs no timeout: `restic` has
 * its own, and Nomad stops `collect` if `restic` fails.
 */
async function planned(run: Run): Promise<Record<string, string>> {
  for (;;) {
    const plan = run.facts("plan");
    if (plan) return plan;
    await pause(LOOK_MS);
  }
}

/** Waits for the `database` task, which runs concurrently, to finish the Postgres dump. Returns the dump's metadata. */
async function dumped(run: Run, settings: Settings, now: () => number): Promise<Record<string, string>> {
  const until = now() + settings.stepMs;
  for (;;) {
    const facts = run.facts("dumped");
    if (facts) {
      const absent = DUMP_FACTS.filter((name) => !facts[name]);
      if (absent.length > 0)
        throw new Error(
          `the dump does not report its ${absent.join(", ")}: the task database and this program are of different versions; deploy data-plane`,
        );
      return Object.fromEntries(DUMP_FACTS.map((name) => [name, facts[name]]));
    }
    if (now() > until)
      throw new Error(
        `no dump of Postgres after ${settings.stepMs / 1000} s, so its objects cannot be determined: see the log of the task database`,
      );
    await pause(LOOK_MS);
  }
}

function sources({ clusterSnapshots: { consul, vault } }: Settings, access: CollectAccess): Source[] {
  return [
    {
      name: "nomad",
      title: "Nomad",
      permitted: true,
      url: `${access.nomad.socketPath ? "http://nomad" : access.nomad.address}/v1/operator/snapshot`,
      socketPath: access.nomad.socketPath,
      headers: { "x-nomad-token": access.nomad.token },
      digestHeader: "digest",
    },
    {
      name: "consul",
      title: "Consul",
      permitted: consul.permitted,
      reason: consul.reason,
      url: `${access.consul.address}/v1/snapshot`,
      headers: { "x-consul-token": access.consul.token ?? "" },
      missing: access.consul.token ? undefined : "CONSUL_SNAPSHOT_TOKEN is not set (ops/backup-access)",
    },
    ...(vault ? [vaultSource(vault, access.vault.token)] : []),
  ];
}

function vaultSource(
  { permitted, reason, address = "", caFile }: NonNullable<Settings["clusterSnapshots"]["vault"]>,
  token: string | undefined,
): Source {
  return {
    name: "vault",
    title: "Vault",
    permitted,
    reason,
    url: `${address.replace(/\/+$/, "")}/v1/sys/storage/raft/snapshot`,
    headers: { "x-vault-token": token ?? "" },
    ...(caFile ? { caFile } : {}),
    missing: !caFile || existsSync(caFile) ? undefined : `${caFile} is not there`,
  };
}
