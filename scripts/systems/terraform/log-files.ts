/** Keeps Terraform's full output in private files, one per run. */
import { mkdirSync, readdirSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";

/** Files kept per stack and Terraform command, so that a retry or a rollback does not erase the log of a failure. */
export const MAX_LOG_FILES_PER_COMMAND = 10;

/** Returns the path for a new run's log, and deletes the oldest logs of the same stack and command. */
export function pruneLogsAndGetNewLogPath(environment: string, stack: string, command: string): string {
  const folder = resolve(".gvfx", environment, "logs");
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const prefix = `${stack}-${command}-`;
  const earlier = readdirSync(folder).filter((name) => name.startsWith(prefix) && name.endsWith("Z.log"));
  for (const name of earlier.sort().slice(0, 1 - MAX_LOG_FILES_PER_COMMAND))
    rmSync(join(folder, name), { force: true });
  return join(folder, `${prefix}${new Date().toISOString().replace(/[-:]/g, "")}.log`);
}
