/**
 * Reads and validates the command line, the settings file and the environment at startup, reporting all errors at once.
 */
import { readFileSync } from "node:fs";
import { findSettingsErrors } from "./settings-checks";
import type { LeaseSettings } from "./settings-types";

/** Exit code for an invalid command line or invalid settings (EX_USAGE in sysexits.h). */
export const EXIT_USAGE = 64;

export class SettingsError extends Error {
  readonly errors: string[];

  /** @param errors messages that each state what is wrong, why it matters, and how to fix it */
  constructor(errors: string[]) {
    super(errors.join("\n"));
    this.errors = errors;
  }
}

const USAGE = "worker-lease.mjs <settings.json> -- <command> [argument ...]";

/**
 * Returns the validated settings, and the worker's command.
 * @param argv the arguments after the runtime and the program's path
 * @throws SettingsError that lists all errors
 */
export function readSettings(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): { settings: LeaseSettings; command: string[] } {
  const errors: string[] = [];
  const split = argv.indexOf("--");
  const [file, ...more] = split < 0 ? argv : argv.slice(0, split);
  const command = split < 0 ? [] : argv.slice(split + 1);
  if (command.length === 0) errors.push(`no worker command is given: ${USAGE}`);
  if (more.length > 0)
    errors.push(`the command line has ${JSON.stringify(more[0])} before "--", which is not a known argument: ${USAGE}`);
  if (file === undefined) throw new SettingsError([...errors, `no settings file is given: ${USAGE}`]);
  let given: unknown;
  try {
    given = JSON.parse(readFileSync(file, "utf8"));
  } catch (error) {
    throw new SettingsError([
      ...errors,
      `${file} cannot be read as JSON (${(error as Error).message}). Fix: write the lease's settings there, as one JSON object`,
    ]);
  }
  // If all nodes share one settings file, the node's name comes from the environment.
  const node = environment.WORKER_LEASE_NODE;
  if (node && given !== null && typeof given === "object" && !("node" in given)) given = { ...given, node };
  errors.push(...findSettingsErrors(given).map((error) => `${file}: ${error}`));
  if (errors.length > 0) throw new SettingsError(errors);
  return { settings: given as LeaseSettings, command };
}

/** Returns the worker's environment: this program's, without Consul tokens and WORKER_LEASE_* variables. */
export function buildWorkerEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
): Record<string, string> {
  return Object.fromEntries(
    Object.entries(environment).flatMap(([name, value]) =>
      value === undefined || /^(CONSUL_(HTTP_)?TOKEN|WORKER_LEASE_.*)$/.test(name) ? [] : [[name, value]],
    ),
  );
}
