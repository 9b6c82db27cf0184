/**
 * Times a backfill's calls so that the worker misses no poll. The worker skips a poll while another ingest runs, and for
 * one interval after any ingest, its own included. The time between a poll and the scheduler's next tick is therefore
 * free, and a later call would leave the polled feeds stale, which pauses the agent.
 */
import type { Duration } from "../../../contracts/units";
import type { IngestionRun } from "./market-data";

/** A call may take this much longer than the previous one. */
const CALL_MARGIN = 1.5;
const MIN_CALL_MS = 15_000;
/** Intervals after the last ingest within which a working scheduler polls. */
const INTERVALS_UNTIL_POLL = 2.5;

/**
 * Returns whether the next ingest must be the worker's.
 * @param runs the recent lock runs, newest first
 * @param interval of the worker's scheduler
 */
export function isWorkersTurn(runs: readonly IngestionRun[], now: number, { milliseconds: tick }: Duration): boolean {
  // A tick with no feed due takes the lock too, and writes nothing.
  const poll = runs.find(({ trigger, rows }) => trigger === "schedule" && rows > 0);
  if (poll?.finishedAt === undefined) return false;
  const call = runs.find(({ trigger, finishedAt }) => trigger === "manual" && finishedAt !== undefined);
  const callEnd = call?.finishedAt ?? -Infinity;
  const nextTick = poll.startedAt + Math.max(1, Math.ceil((poll.finishedAt - poll.startedAt) / tick)) * tick;
  const hasWorkerStopped =
    now - Math.max(poll.finishedAt, callEnd) > INTERVALS_UNTIL_POLL * tick ||
    (call?.startedAt ?? -Infinity) - poll.finishedAt > INTERVALS_UNTIL_POLL * tick;
  // One call may always follow a poll directly, so that a slow backfill still makes progress.
  const followsPoll = callEnd < poll.finishedAt && now - poll.finishedAt < MIN_CALL_MS;
  const expectedMs = Math.max(MIN_CALL_MS, call ? CALL_MARGIN * (callEnd - call.startedAt) : 0);
  return !hasWorkerStopped && !followsPoll && now + expectedMs > nextTick;
}
