/**
 * Which workers are running and where traffic goes: the first thing that an operator needs to know when a cutover has
 * stopped.
 */
import type { CutoverDirection } from "./ledger-entry";
import type { CutoverSettings } from "./settings";
import type { CutoverClients } from "./clients";

interface WorkerAndTrafficState {
  /** One description per running worker: whether it is legacy's or Nomad's, and where it runs. */
  readonly workers: readonly string[];
  /** Machines that could not be inspected for workers. */
  readonly uninspected: readonly string[];
  readonly traffic: string | undefined;
}

export async function readWorkerAndTrafficState(
  clients: Pick<CutoverClients, "workers" | "switches">,
): Promise<WorkerAndTrafficState> {
  const [{ seen, hidden }, { traffic }] = await Promise.all([clients.workers(), clients.switches()]);
  return { workers: seen.map(({ side, where }) => `${side}'s (${where})`), uninspected: hidden, traffic };
}

export function formatWorkerAndTrafficState(
  { workers, uninspected: hidden, traffic }: WorkerAndTrafficState,
  { commands }: CutoverSettings,
): string {
  const unseen = hidden.length > 0 ? ` (not checked: ${hidden.join("; ")})` : "";
  const worker =
    workers.length === 1
      ? `Now one worker runs, ${workers[0]}${unseen}`
      : workers.length > 1
        ? `NOW ${workers.length} WORKERS RUN, and both ingest and reconcile: ${workers.join(" and ")}. Stop the extra one: ${commands.lease}`
        : `NOW NO WORKER RUNS${unseen}: nothing is ingested, and open trades are unmonitored, but the API can still place orders`;
  return `${worker}. Traffic goes to ${traffic ?? "legacy"}.`;
}

/**
 * Returns whether the worker or the traffic has been switched back since the cutover or rollback finished. Reads
 * Consul, because `gvfx lease give` and the guardian change those keys without writing to the cutover's ledger.
 */
export async function isCutoverReverted(
  clients: Pick<CutoverClients, "switches">,
  finished: CutoverDirection,
): Promise<boolean> {
  const { owner, traffic } = await clients.switches();
  return [owner, traffic].includes(finished === "forward" ? "legacy" : "nomad");
}

/**
 * Checks that a finished cutover or rollback is still in effect.
 * @returns a warning if the worker-owner or traffic key in Consul points to the other side, or cannot be read
 */
export async function warnIfCutoverReverted(
  clients: () => Pick<CutoverClients, "switches">,
  finished: CutoverDirection,
  { commands }: CutoverSettings,
): Promise<string | undefined> {
  const [side, again] = finished === "forward" ? ["legacy", commands.run] : ["Nomad", commands.rollBack];
  try {
    if (!(await isCutoverReverted(clients(), finished))) return undefined;
    return `REVERTED SINCE: the worker or the traffic is now at ${side}. Check: ${commands.lease}; to repeat the procedure: ${again}`;
  } catch (error) {
    return `This is the ledger's record only. Could not check where the worker and the traffic are now (${(error as Error).message}): ${commands.lease}`;
  }
}
