/** Assembles the shell scripts of the backup job's `database` and `restic` tasks. */
import { COLLATION_VERSION_COMMAND } from "../../contracts/backup";
import { shellCode } from "../../contracts/shell";
import { loadShellScript } from "../shell-script";
import { REPOSITORY_FUNCTIONS } from "./backup-repository";
import { SNAPSHOT_FUNCTIONS } from "./backup-snapshots";

/** Returns the start of the `database` and `restic` tasks' scripts: paths, error handling and disk space checks. */
export function scriptPrelude(task: string): string {
  return loadShellScript("constructs/jobs/backup/prelude.sh", { TASK: task });
}

/** Script of the `database` task, which takes a base backup of Postgres and verifies it. */
export const POSTGRES_BASE_BACKUP_SCRIPT: string = [
  "#!/bin/bash\n",
  scriptPrelude("database"),
  loadShellScript("constructs/jobs/backup/database.sh", {
    COLLATION_VERSION_COMMAND: shellCode(COLLATION_VERSION_COMMAND),
  }),
].join("");

/**
 * Returns the script of the `restic` task, which coordinates a backup run, stores its snapshots and maintains the
 * repositories.
 * @param lastStep shell code that runs after those
 */
export function buildResticScript(lastStep = ""): string {
  return [
    "#!/bin/sh\n",
    scriptPrelude("restic"),
    REPOSITORY_FUNCTIONS,
    SNAPSHOT_FUNCTIONS,
    loadShellScript("constructs/jobs/backup/restic.sh"),
    lastStep,
    "exit 0\n",
  ].join("");
}

/** The `restic` task's script in an environment whose services have no volume to back up. */
export const RESTIC_SCRIPT: string = buildResticScript();
