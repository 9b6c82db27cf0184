/** Extracts data sizes and step durations from the journals of the moves stored on this machine. */
import {
  SIZE_DEPENDENT_STEPS,
  refineDataSizeEstimate,
  type TradingHaltEstimate,
  type DataMoveSizeAndDurations,
} from "./estimate";
import type { DataMoveStepResults } from "./facts";
import type { JournalEntry } from "./journal";
import type { StoredDataMove } from "./stored-moves";
import { secondsBetween } from "./evidence-record";
import { replayJournal } from "./state";

export function readEarlierMoveMeasurements(
  moves: readonly Pick<StoredDataMove, "id" | "journal">[],
): DataMoveSizeAndDurations[] {
  return moves.flatMap(({ id, journal }) => extractMeasurement(id, journal.entries()) ?? []);
}

/**
 * Returns the trading halt's duration as estimated after the trial export, or else in the preflight. Returns undefined
 * for journals from earlier releases, which have neither estimate.
 */
export function selectLatestTradingHaltEstimate(
  facts: Partial<Pick<DataMoveStepResults, "preflight" | "trial">>,
): TradingHaltEstimate | undefined {
  return facts.trial?.estimate ?? facts.preflight?.estimate;
}

function extractMeasurement(move: string, entries: readonly JournalEntry[]): DataMoveSizeAndDurations | undefined {
  const { done, times } = replayJournal(entries);
  const facts: Partial<DataMoveStepResults> = Object.fromEntries(done);
  const estimated = selectLatestTradingHaltEstimate(facts)?.size;
  if (!estimated && !facts.export) return undefined;
  const seconds = SIZE_DEPENDENT_STEPS.flatMap((step) => {
    // Do not measure a step that was retried: its recorded duration either includes waiting for the operator, or omits
    // the first attempt's work.
    if (entries.filter((entry) => entry.event === "begin" && entry.step === step).length !== 1) return [];
    const time = times.find((it) => it.step === step);
    return [[step, secondsBetween(time?.began, time?.done)] as const];
  });
  return {
    move,
    size: refineDataSizeEstimate(estimated, facts.export),
    seconds: { ...Object.fromEntries(seconds), trial: facts.trial?.seconds ?? undefined },
  };
}
