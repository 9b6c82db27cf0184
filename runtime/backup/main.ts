/**
 * Entry point for the backup steps that no standard tool covers. Runs on Bun, and on Node 20 or later.
 *
 * Usage: bun backup.mjs collect|report|mirror SETTINGS.json
 *
 * `collect` and `report` are tasks of gvfx-backup. `mirror` is a task of gvfx-backup-stream, and runs until stopped.
 *
 * Secrets are read from environment variables: BACKUP_STORE_KEY_ID, BACKUP_STORE_SECRET, CONSUL_SNAPSHOT_TOKEN and
 * those in ALERT_SECRETS. Nomad provides VAULT_TOKEN and NOMAD_TOKEN.
 *
 * Exit codes: 0 success, 1 the step failed, 2 usage error.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ALERT_SECRETS } from "../guardian/destination";
import { describe } from "../guardian/http";
import { collect } from "./collect";
import { Mirror } from "./mirror";
import type { MirrorSettings } from "./mirror-settings";
import { report } from "./report";
import { Run, type NomadAccess, type Settings } from "./run";
import type { S3Key } from "./s3";
import { Supervisor } from "./supervisor";
import { VERSION } from "../version";

const SECRETS = [
  "BACKUP_STORE_KEY_ID",
  "BACKUP_STORE_SECRET",
  "CONSUL_SNAPSHOT_TOKEN",
  ...ALERT_SECRETS,
  "NOMAD_TOKEN",
  "VAULT_TOKEN",
];

/** Minimum length of a value to redact. A shorter value is not a real secret, and could match ordinary words. */
const SHORTEST_SECRET = 8;

/** Replaces each secret in a message with "[secret]". */
function clean(message: string): string {
  return SECRETS.map((name) => process.env[name] ?? "")
    .filter((secret) => secret.length >= SHORTEST_SECRET)
    .reduce((text, secret) => text.replaceAll(secret, "[secret]"), message);
}

function required(name: string): string {
  const value = process.env[name];
  if (!value)
    throw new Error(
      `${name} is not set: the backup's job sets it from the secret store or from Nomad; look at the job's templates and at contracts/secrets.ts`,
    );
  return value;
}

function nomadAccess(): NomadAccess {
  const socketPath = process.env.NOMAD_UNIX_ADDR?.replace(/^unix:\/\//, "");
  return { socketPath, address: socketPath ? undefined : required("NOMAD_ADDR"), token: required("NOMAD_TOKEN") };
}

function objectstoreKey(): S3Key {
  return { keyId: required("BACKUP_STORE_KEY_ID"), secret: required("BACKUP_STORE_SECRET") };
}

/** Runs the object mirror and the stream supervisor. Returns, with exit code 1, only if they cannot start. */
async function mirror(file: string, log: (message: string) => void): Promise<number> {
  try {
    const settings: MirrorSettings = JSON.parse(readFileSync(file, "utf8"));
    log(`${settings.environment}, program ${VERSION}`);
    const objects = new Mirror(settings, objectstoreKey(), log);
    const mirrorProblem = () => objects.problem && clean(objects.problem);
    const supervisor = new Supervisor(
      settings,
      { nomad: nomadAccess(), alertSecrets: process.env },
      { now: Date.now, log, mirrorProblem },
    );
    await Promise.all([objects.run(), supervisor.run()]);
  } catch (error) {
    console.error(clean(`mirror: ${describe(error)}`));
  }
  return 1;
}

async function main(): Promise<number> {
  const [step, file = "/local/settings.json"] = process.argv.slice(2);
  const log = (message: string) => console.log(`${step}: ${clean(message)}`);
  if (step === "mirror") return mirror(file, log);
  if (step !== "collect" && step !== "report") {
    console.error("backup: specify a step: collect, report or mirror");
    return 2;
  }
  const run = new Run(join(required("NOMAD_ALLOC_DIR"), "data"));
  try {
    const settings: Settings = JSON.parse(readFileSync(file, "utf8"));
    log(`${settings.environment}, program ${VERSION}`);
    const nomad = nomadAccess();
    if (step === "report") {
      await report(run, settings, { nomad, alertSecrets: process.env }, { now: Date.now, log });
      return 0;
    }
    await collect(
      run,
      settings,
      {
        nomad,
        run: required("NOMAD_ALLOC_ID"),
        objectstore: objectstoreKey(),
        consul: { address: required("CONSUL_HTTP_ADDR"), token: process.env.CONSUL_SNAPSHOT_TOKEN },
        vault: { token: process.env.VAULT_TOKEN },
      },
      { now: Date.now, log },
    );
    return 0;
  } catch (error) {
    const message = clean(`${step}: ${describe(error)}`);
    console.error(message);
    // Save a `collect` error for the `report` task to publish, unless the dump failed: the dump's own message names the
    // root cause. An error in `report` is only logged.
    if (step === "collect" && (run.read("dumped") !== undefined || run.read("failed") === undefined))
      run.write("failed", message);
    return 1;
  }
}

process.exitCode = await main();
