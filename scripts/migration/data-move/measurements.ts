/** What the journals of this machine's moves have measured. */
import { DATA_STEPS, snapshotBytes, type HaltEstimate, type Measurement } from "./estimate";
import type { Facts } from "./facts";
import type { Entry } from "./journal";
import type { StoredMove } from "./last-move";
import { secondsBetween } from "./record";
import { replayJournal } from "./state";

export function readMeasurements(moves: readonly Pick<StoredMove, "id" | "journal">[]): Measurement[] {
  return moves.flatMap(({ id, journal }) => measurementOf(id, journal.entries()) ?? []);
}

/** The trial export's estimate, else the preflight's. Journals of earlier releases have none. */
export function latestEstimate(facts: Partial<Pick<Facts, "preflight" | "trial">>): HaltEstimate | undefined {
  return facts.trial?.estimate ?? facts.preflight?.estimate;
}

function measurementOf(move: string, entries: readonly Entry[]): Measurement | undefined {
  const { done, times } = replayJournal(entries);
  const facts: Partial<Facts> = Object.fromEntries(done);
  const estimated = latestEstimate(facts)?.size;
  const convexBytes = facts.export ? snapshotBytes(facts.export.tables, facts.export.files) : estimated?.convexBytes;
  if (convexBytes === undefined) return undefined;
  const seconds = DATA_STEPS.flatMap((step) => {
    // A repeated step includes the wait for the operator, or has skipped what its first attempt did.
    if (entries.filter((entry) => entry.event === "begin" && entry.step === step).length !== 1) return [];
    const time = times.find((it) => it.step === step);
    return [[step, secondsBetween(time?.began, time?.done)] as const];
  });
  return {
    move,
    size: { convexBytes, postgresBytes: estimated?.postgresBytes ?? 0 },
    seconds: { ...Object.fromEntries(seconds), trial: facts.trial?.seconds ?? undefined },
  };
}
