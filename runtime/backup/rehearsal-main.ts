/**
 * Entry point of gvfx-backup-rehearsal's `report` task, which publishes its run's outcome on SIGTERM. It has a bundle of
 * its own, so that the restore engine neither enlarges the other backup jobs nor restarts them when it changes.
 *
 * Usage: bun rehearsal.mjs SETTINGS.json
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { requireEnvVariable } from "../shared/environment";
import { describeError } from "../shared/errors";
import { readNomadConnection } from "../shared/nomad";
import { VERSION } from "../shared/version";
import type { RestoreRehearsalSettings } from "./rehearsal";
import { reportRestoreRehearsal } from "./rehearsal-report";
import { BackupRunFolder } from "./run";
import { redactSecrets, waitForStopSignal } from "./task";

const log = (message: string): void => console.log(`rehearsal: ${redactSecrets(message)}`);

try {
  const run = new BackupRunFolder(join(requireEnvVariable("NOMAD_ALLOC_DIR"), "data"));
  const settings: RestoreRehearsalSettings = JSON.parse(readFileSync(process.argv[2], "utf8"));
  log(`${settings.environment}, program ${VERSION}`);
  const access = { nomad: readNomadConnection(), alertSecrets: process.env };
  const ended = waitForStopSignal();
  run.write("reporting", "");
  await reportRestoreRehearsal(run, settings, access, { now: Date.now, log, ended });
  process.exit(0);
} catch (error) {
  console.error(redactSecrets(`rehearsal: ${describeError(error)}`));
  process.exit(1);
}
