/** What runs at this moment: the first thing that an operator must know when a cutover stands still. */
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
        ? `NOW ${workers.length} WORKERS RUN, and both trade: ${workers.join(" and ")}. Stop the extra one: ${commands.lease}`
        : `NOW NO WORKER RUNS${unseen}: nothing is ingested, and open trades are unmonitored`;
  return `${worker}. Traffic goes to ${traffic ?? "legacy"}.`;
}
