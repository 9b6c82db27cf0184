/** What runs at this moment: the first thing that an operator must know when a cutover stands still. */
import type { Direction } from "./entry";
import type { CutoverSettings } from "./settings";
import type { CutoverWorld } from "./world";

export interface LiveState {
  /** Where workers run, a sentence's part each. */
  readonly workers: readonly string[];
  /** Machines that could not be looked at. */
  readonly hidden: readonly string[];
  readonly traffic: string | undefined;
}

export async function readLiveState(world: Pick<CutoverWorld, "workers" | "switches">): Promise<LiveState> {
  const [{ seen, hidden }, { traffic }] = await Promise.all([world.workers(), world.switches()]);
  return { workers: seen.map(({ side, where }) => `${side}'s (${where})`), hidden, traffic };
}

export function formatLiveState({ workers, hidden, traffic }: LiveState, { commands }: CutoverSettings): string {
  const unseen = hidden.length > 0 ? ` (not checked: ${hidden.join("; ")})` : "";
  const worker =
    workers.length === 1
      ? `Now one worker runs, ${workers[0]}${unseen}`
      : workers.length > 1
        ? `NOW ${workers.length} WORKERS RUN, and both ingest and reconcile: ${workers.join(" and ")}. Stop the extra one: ${commands.lease}`
        : `NOW NO WORKER RUNS${unseen}: nothing is ingested, and open trades are unmonitored, but the API can still place orders`;
  return `${worker}. Traffic goes to ${traffic ?? "legacy"}.`;
}

/** `lease give` and the guardian change the switches without an entry in the cutover's ledger. */
export async function isReverted(world: Pick<CutoverWorld, "switches">, finished: Direction): Promise<boolean> {
  const { owner, traffic } = await world.switches();
  return [owner, traffic].includes(finished === "forward" ? "legacy" : "nomad");
}

/** @returns a warning if the switches point to the other side, or cannot be read */
export async function checkFinished(
  world: () => Pick<CutoverWorld, "switches">,
  finished: Direction,
  { commands }: CutoverSettings,
): Promise<string | undefined> {
  const [side, again] = finished === "forward" ? ["legacy", commands.run] : ["Nomad", commands.rollBack];
  try {
    if (!(await isReverted(world(), finished))) return undefined;
    return `REVERTED SINCE: the worker or the traffic is now at ${side}. Check: ${commands.lease}; to repeat the procedure: ${again}`;
  } catch (error) {
    return `This is the ledger's record only. Could not check where the worker and the traffic are now (${(error as Error).message}): ${commands.lease}`;
  }
}
