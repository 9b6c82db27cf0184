/** Lists the data moves stored on this machine, and selects the latest. */
import { join } from "node:path";
import { JournalFile, listMoveIds, type DataMoveJournal } from "./journal";
import { hasOnlyRunPreflight, replayJournal } from "./state";
import type { DataMoveConsulClient } from "./clients";

export interface StoredDataMove {
  readonly id: string;
  readonly folder: string;
  readonly journal: DataMoveJournal;
}

/** Returns the moves stored in `folder`, newest first. */
export function listStoredDataMoves(folder: string, now?: () => Date): StoredDataMove[] {
  return listMoveIds(folder)
    .reverse()
    .map((id) => ({ id, folder: join(folder, id), journal: new JournalFile(join(folder, id), now) }));
}

/** Releases any claims (locks in Consul) still held by data moves that have ended. */
export async function releaseClaimsOfEndedDataMoves(
  storedMoves: readonly StoredDataMove[],
  keys: Pick<DataMoveConsulClient, "end">,
): Promise<void> {
  for (const { id, journal } of storedMoves) {
    const journalState = replayJournal(journal.entries());
    if (journalState.state === "finished" || journalState.state === "undone" || hasOnlyRunPreflight(journalState))
      await keys.end(id);
  }
}

/**
 * Returns the newest move that got past its preflight. A move that was refused or killed in the preflight changed
 * nothing, and is ignored.
 */
export function findLastDataMove(storedMoves: readonly StoredDataMove[]): StoredDataMove | undefined {
  return storedMoves.find(({ journal }) => !hasOnlyRunPreflight(replayJournal(journal.entries())));
}
