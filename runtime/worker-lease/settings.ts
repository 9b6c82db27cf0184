/** The command line, settings.json and the environment, checked at the start: all errors at once. */
import { readFileSync } from "node:fs";
import type { Timing as ProtocolTiming } from "./protocol";
import { findSettingsErrors } from "./settings-checks";

export interface LeaseSettings {
  /** value of the owner key under which this side may run the worker */
  owner: "nomad" | "legacy";
  /** Consul keys */
  keys: { owner: string; lease: string };
  /** Consul node that the session is made on */
  node: string;
  /** URLs of local agents, asked first */
  agents: string[];
  /** URLs of Consul's servers, asked when no agent answers */
  servers: string[];
  /** PEM of the authority of https endpoints; default: the system's */
  caFile?: string;
  /** the Consul token; read anew for each request */
  tokenFile: string;
  /** that /healthz, /state and /metrics listen on; default 0.0.0.0 */
  address?: string;
  /** of /healthz, /state and /metrics; 0: any free one, which the log names */
  port: number;
  /** the worker's own metrics, appended to ours */
  childMetricsUrl?: string;
  /** how everything that the worker starts is found and killed */
  containment: "container" | "host" | "process-group";
  /** whether the kernel ends the worker at its deadline when this program does not, since it sleeps; the worker must run on Bun */
  fence: "kernel-timer" | "none";
  /** addresses by which the exchange knows the API key, and URLs that answer with one's own; default: any will do */
  egress?: { addresses: string[]; askedAt: string[] };
  timing: Timing;
}

export interface Timing extends ProtocolTiming {
  ttlMs: number;
  lockDelayMs: number;
  /** for one request to Consul, over all endpoints; a renewal is two */
  requestTimeoutMs: number;
}

/** Exit code of a wrong command line or wrong settings, as sysexits.h has it. */
export const EXIT_USAGE = 64;

export class SettingsError extends Error {
  readonly errors: string[];

  /** @param errors each: what is wrong, why it matters, how to fix it */
  constructor(errors: string[]) {
    super(errors.join("\n"));
    this.errors = errors;
  }
}

const USAGE = "worker-lease.mjs <settings.json> -- <command> [argument ...]";

/**
 * @param argv without runtime and program
 * @throws SettingsError with every error there is
 */
export function readSettings(
  argv: readonly string[],
  environment: Readonly<Record<string, string | undefined>>,
): { settings: LeaseSettings; command: string[] } {
  const errors: string[] = [];
  const split = argv.indexOf("--");
  const [file, ...more] = split < 0 ? argv : argv.slice(0, split);
  const command = split < 0 ? [] : argv.slice(split + 1);
  if (command.length === 0) errors.push(`the command line names no worker, so there is nothing to run: ${USAGE}`);
  if (more.length > 0)
    errors.push(`the command line has ${JSON.stringify(more[0])} before "--", which nothing reads: ${USAGE}`);
  if (file === undefined) throw new SettingsError([...errors, `the command line names no settings: ${USAGE}`]);
  let given: unknown;
  try {
    given = JSON.parse(readFileSync(file, "utf8"));
  } catch (error) {
    throw new SettingsError([
      ...errors,
      `${file} cannot be read as JSON (${(error as Error).message}), and the lease has no settings of its own: write one JSON object there`,
    ]);
  }
  // Where one file serves every node, the node's name comes by environment.
  const node = environment.WORKER_LEASE_NODE;
  if (node && given !== null && typeof given === "object" && !("node" in given)) given = { ...given, node };
  errors.push(...findSettingsErrors(given).map((error) => `${file}: ${error}`));
  if (errors.length > 0) throw new SettingsError(errors);
  return { settings: given as LeaseSettings, command };
}

/** The worker's environment: ours without what gives access to the lease. */
export function childEnvironment(environment: Readonly<Record<string, string | undefined>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(environment).flatMap(([name, value]) =>
      value === undefined || /^(CONSUL_(HTTP_)?TOKEN|WORKER_LEASE_.*)$/.test(name) ? [] : [[name, value]],
    ),
  );
}
