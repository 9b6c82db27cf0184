/** Lists the data moves stored on this machine, and selects the latest. */
import { join } from "node:path";
import { JournalFile, moves, type Journal } from "./journal";
import { endedInPreflight, replayJournal } from "./state";
import type { Keys } from "./world";

export interface StoredMove {
  readonly id: string;
  readonly folder: string;
  readonly journal: Journal;
}

/** Returns the moves stored in `folder`, newest first. */
export function listStoredMoves(folder: string, now?: () => Date): StoredMove[] {
  return moves(folder)
    .reverse()
    .map((id) => ({ id, folder: join(folder, id), journal: new JournalFile(join(folder, id), now) }));
}

/** Releases any claims still held by moves that have ended. */
export async function releaseEndedMoves(kept: readonly StoredMove[], keys: Pick<Keys, "end">): Promise<void> {
  for (const { id, journal } of kept) {
    const situation = replayJournal(journal.entries());
    if (situation.state === "finished" || situation.state === "undone" || endedInPreflight(situation))
      await keys.end(id);
  }
}

/**
 * Returns the newest move that got past its preflight. A move that was refused or killed in the preflight changed
 * nothing, and is ignored.
 */
export function lastMove(kept: readonly StoredMove[]): StoredMove | undefined {
  return kept.find(({ journal }) => !endedInPreflight(replayJournal(journal.entries())));
}
