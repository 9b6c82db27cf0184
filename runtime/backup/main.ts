/**
 * Entry point for the backup steps that no standard tool covers. Runs on Bun, and on Node 20 or later.
 *
 * Usage: bun backup.mjs collect|report|mirror SETTINGS.json
 *
 * `collect` and `report` are tasks of gvfx-backup. `mirror` is a task of gvfx-backup-stream, and runs until stopped.
 * `report` publishes its run's outcome on SIGTERM.
 *
 * Secrets are read from environment variables: BACKUP_STORE_KEY_ID, BACKUP_STORE_SECRET, CONSUL_SNAPSHOT_TOKEN and
 * those in ALERT_SECRETS. Nomad provides VAULT_TOKEN and NOMAD_TOKEN.
 *
 * Exit codes: 0 success, 1 the step failed, 2 usage error.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describeError } from "../shared/errors";
import { requireEnvVariable } from "../shared/environment";
import { readNomadConnection, NomadClient } from "../shared/nomad";
import { collectBackupData } from "./collect";
import { DiskUsageRecorder, type DiskRecorderSettings } from "./disk-recorder";
import { ObjectMirror } from "./mirror";
import type { MirrorSettings } from "./mirror-settings";
import { repeatForever } from "./repeat";
import { FailedBackupRunRetrier } from "./outage-retry";
import { RestoreRehearsalStarter } from "./rehearsal-trigger";
import { reportBackupRunWhenEnded } from "./report";
import { BackupRunFolder } from "./run";
import type { S3Credentials } from "./s3";
import { StreamSupervisor } from "./supervisor";
import { redactSecrets, waitForStopSignal } from "./task";
import { VERSION } from "../shared/version";

function readObjectstoreKey(): S3Credentials {
  return { keyId: requireEnvVariable("BACKUP_STORE_KEY_ID"), secret: requireEnvVariable("BACKUP_STORE_SECRET") };
}

/** Runs the object mirror and the loops that monitor it. Returns, with exit code 1, only if they cannot start. */
async function runMirrorTask(file: string, log: (message: string) => void): Promise<number> {
  try {
    const settings: MirrorSettings & DiskRecorderSettings = JSON.parse(readFileSync(file, "utf8"));
    log(`${settings.environment}, program ${VERSION}`);
    const objects = new ObjectMirror(settings, readObjectstoreKey(), log);
    const mirrorProblem = () => objects.problem && redactSecrets(objects.problem);
    const supervisor = new StreamSupervisor(settings, readNomadConnection(), { now: Date.now, log, mirrorProblem });
    const nomad = new NomadClient(readNomadConnection(), settings.namespace);
    const rehearsals = new RestoreRehearsalStarter(settings, nomad, log);
    const retries = new FailedBackupRunRetrier(settings, nomad, () => supervisor.status(), log);
    const disks = new DiskUsageRecorder(settings, readNomadConnection(), readObjectstoreKey(), { now: Date.now, log });
    // Start backup retries and restore rehearsals from one loop, so that each sees a run that the other just started.
    const startDueRuns = (): Promise<void> => retries.retryIfDue().finally(() => rehearsals.startIfDue());
    await Promise.all([
      objects.run(),
      disks.run(),
      supervisor.run(),
      repeatForever("a run cannot be started", startDueRuns, log),
    ]);
  } catch (error) {
    console.error(redactSecrets(`mirror: ${describeError(error)}`));
  }
  return 1;
}

async function main(): Promise<number> {
  const [step, file = "/local/settings.json"] = process.argv.slice(2);
  const log = (message: string) => console.log(`${step}: ${redactSecrets(message)}`);
  if (step === "mirror") return runMirrorTask(file, log);
  if (step !== "collect" && step !== "report") {
    console.error("backup: specify a step: collect, report or mirror");
    return 2;
  }
  const run = new BackupRunFolder(join(requireEnvVariable("NOMAD_ALLOC_DIR"), "data"));
  try {
    const settings = JSON.parse(readFileSync(file, "utf8"));
    log(`${settings.environment}, program ${VERSION}`);
    const nomad = readNomadConnection();
    if (step === "report") {
      const ended = waitForStopSignal();
      run.write("reporting", "");
      await reportBackupRunWhenEnded(
        run,
        settings,
        { nomad, alertSecrets: process.env },
        { now: Date.now, log, ended },
      );
      return 0;
    }
    await collectBackupData(
      run,
      settings,
      {
        nomad,
        run: requireEnvVariable("NOMAD_ALLOC_ID"),
        objectstore: readObjectstoreKey(),
        consul: { address: requireEnvVariable("CONSUL_HTTP_ADDR"), token: process.env.CONSUL_SNAPSHOT_TOKEN },
        vault: { token: process.env.VAULT_TOKEN },
      },
      { now: Date.now, log },
    );
    return 0;
  } catch (error) {
    const message = redactSecrets(`${step}: ${describeError(error)}`);
    console.error(message);
    // Save a `collect` error for the `report` task to publish, unless the dump failed: the dump's own message names the
    // root cause. An error in `report` is only logged.
    if (step === "collect" && (run.read("dumped") !== undefined || run.read("failed") === undefined))
      run.write("failed", message);
    return 1;
  }
}

process.exit(await main());
