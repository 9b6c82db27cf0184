/** Collects the conditions under which a drill ran: the commit, the timing settings and the machine. */
import { cpus, release, totalmem } from "node:os";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { run } from "../../scripts/systems/run";
import type { DrillHostInfo } from "./result";

/** Returns the current commit, with "+changes" if the working tree is dirty, or "unknown" outside a repository. */
export async function currentCommit(): Promise<string> {
  const git = async (...args: string[]): Promise<string> => (await run("git", args)).output.trim();
  try {
    return `${await git("rev-parse", "--short", "HEAD")}${(await git("status", "--porcelain")) === "" ? "" : "+changes"}`;
  } catch {
    return "unknown";
  }
}

/** Returns every duration in the environment's `lease` and `nomad` sections, such as `"lease.ttl": "10s"`. */
export function listLeaseAndNomadTimingSettings({ lease, nomad }: Environment): Record<string, string> {
  const times = (section: string, values: object): [string, string][] =>
    Object.entries(values).flatMap(([name, value]): [string, string][] =>
      value instanceof Duration ? [[`${section}.${name}`, `${value}`]] : [],
    );
  return Object.fromEntries([...times("lease", lease), ...times("nomad", nomad)]);
}

export function collectDrillHostInfo(engine: string): DrillHostInfo {
  return { cores: cpus().length, memoryBytes: totalmem(), kernel: release(), engine };
}
