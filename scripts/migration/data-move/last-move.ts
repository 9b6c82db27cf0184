/** The moves that this machine keeps, and which of them counts. */
import { join } from "node:path";
import { JournalFile, moves, type Journal } from "./journal";
import { endedInPreflight, replayJournal } from "./state";
import type { Keys } from "./world";

export interface StoredMove {
  readonly id: string;
  readonly folder: string;
  readonly journal: Journal;
}

/** The newest first. */
export function listStoredMoves(folder: string, now?: () => Date): StoredMove[] {
  return moves(folder)
    .reverse()
    .map((id) => ({ id, folder: join(folder, id), journal: new JournalFile(join(folder, id), now) }));
}

/** Gives back what moves still hold that are over. */
export async function releaseEndedMoves(kept: readonly StoredMove[], keys: Pick<Keys, "end">): Promise<void> {
  for (const { id, journal } of kept) {
    const situation = replayJournal(journal.entries());
    if (situation.state === "finished" || situation.state === "undone" || endedInPreflight(situation))
      await keys.end(id);
  }
}

/** The newest; one that was refused, or killed, in its first look has changed nothing, and is none. */
export function lastMove(kept: readonly StoredMove[]): StoredMove | undefined {
  return kept.find(({ journal }) => !endedInPreflight(replayJournal(journal.entries())));
}
