/** Runs a step of the bundled backup program in a child process, and provides test settings and secrets for it. */
import { spawn } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bundleFile } from "../../../../constructs/jobs/runtime-bundle.cjs";
import type { BackupSettings } from "../../../../runtime/backup/run";
import { waitUntil } from "../../../support/wait";
import type { RunFolder } from "./run-folder";

const ROOT = join(__dirname, "../..", "..", "..");

export const SECRETS = {
  BACKUP_STORE_KEY_ID: "BACKUPKEY",
  BACKUP_STORE_SECRET: "backup-secret-key",
  CONSUL_SNAPSHOT_TOKEN: "consul-secret",
  ALERT_TOKEN: "alert-secret",
  NOMAD_TOKEN: "nomad-secret",
  VAULT_TOKEN: "vault-secret",
} as const;

/** Returns backup settings in which every service is at `url`. */
export function testSettings(url: string, changes: Partial<BackupSettings> = {}): BackupSettings {
  return {
    environment: "test",
    namespace: "gvfx",
    buckets: ["convex-files", "convex-modules"],
    objectstore: url,
    deletedMarginMs: 120_000,
    stepMs: 5_000,
    clusterSnapshots: { consul: { permitted: true }, vault: { permitted: true, address: url } },
    reserveBytes: 0,
    dataNode: "server-1",
    backupNode: "server-2",
    copies: false,
    volume: "",
    statusVariable: "gvfx/backup/status",
    alerts: { destination: `${url}/alerts`, deadManUrl: `${url}/heartbeat` },
    ...changes,
  };
}

/** @param otherTasks runs while a `report` task waits. That task then gets its stop signal, as from Nomad */
export async function runStep(
  step: string,
  folder: RunFolder,
  settings: BackupSettings,
  env: Readonly<Record<string, string>> = {},
  otherTasks?: () => Promise<void>,
): Promise<{ status: number | null; output: string }> {
  const file = join(folder.root, "settings.json");
  writeFileSync(file, JSON.stringify({ ...settings, volume: settings.volume || folder.root }));
  rmSync(join(folder.steps, "reporting"), { force: true });
  const program = step === "rehearsal" ? [bundleFile(ROOT, step)] : [bundleFile(ROOT, "backup"), step];
  const child = spawn(process.execPath, [...program, file], {
    env: {
      NOMAD_ALLOC_DIR: join(folder.root, "alloc"),
      NOMAD_ALLOC_ID: "b4d6",
      NOMAD_ADDR: settings.objectstore,
      CONSUL_HTTP_ADDR: settings.objectstore,
      ...SECRETS,
      ...env,
    },
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding("utf8").on("data", (text: string) => (output += text));
  const closed = new Promise<number | null>((resolve) => child.once("close", resolve));
  if (step === "report" || step === "rehearsal")
    try {
      const isReady = () => folder.readStep("reporting") !== undefined || child.exitCode !== null;
      await waitUntil(isReady, "the report task", { ms: 20_000, everyMs: 20 });
      await otherTasks?.();
    } finally {
      child.kill("SIGTERM");
    }
  return { status: await closed, output };
}

/** Writes the step file `dumped`, as the `database` task does after a successful Postgres dump. */
export function writeDumpResult(folder: RunFolder, startedAt = "2026-01-01T12:00:00Z"): void {
  const facts = {
    version: "17.6",
    systemIdentifier: "7467700000000000001",
    timeline: 1,
    checkpointLsn: "0/2000060",
    endLsn: "0/2000138",
    startedAt,
    finishedAt: "2026-01-01T12:00:09Z",
    files: 971,
    bytes: 23456789,
    manifestSha256: "a".repeat(64),
  };
  folder.write(
    "steps/dumped",
    Object.entries(facts)
      .map(([name, value]) => `${name}=${value}\n`)
      .join(""),
  );
}
