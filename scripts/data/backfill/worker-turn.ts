/**
 * Times a backfill's ingest calls so that the app's worker can still poll the exchange. After any ingestion, including
 * its own, the worker does not poll for one scheduler interval. An ingest call early in that interval costs little, but
 * a later one postpones the worker's next poll, and stale market data pauses the trading agent.
 */
import type { Duration } from "../../../contracts/units";
import type { IngestionRun } from "./market-data";

/** The next ingest call is assumed to take up to this many times as long as the previous call. */
const CALL_MARGIN = 1.5;
const MIN_CALL_MS = 15_000;
/**
 * The worker counts as stopped if it has not polled the exchange within this many scheduler intervals after the last
 * ingestion.
 */
const INTERVALS_UNTIL_POLL = 2.5;

/**
 * Returns whether the backfill must wait for the worker to poll the exchange before it makes another ingest call.
 * @param runs the recent runs that took the app's ingest lock, newest first
 * @param interval of the worker's scheduler
 */
export function shouldWaitForWorkerPoll(
  runs: readonly IngestionRun[],
  now: number,
  { milliseconds: tick }: Duration,
): boolean {
  // Skip scheduled runs that wrote no rows: the worker takes the ingest lock even when no feed is due.
  const poll = runs.find(({ trigger, rows }) => trigger === "schedule" && rows > 0);
  if (poll?.finishedAt === undefined) return false;
  const call = runs.find(({ trigger, finishedAt }) => trigger === "manual" && finishedAt !== undefined);
  const callEnd = call?.finishedAt ?? -Infinity;
  const nextTick = poll.startedAt + Math.max(1, Math.ceil((poll.finishedAt - poll.startedAt) / tick)) * tick;
  const hasWorkerStopped =
    now - Math.max(poll.finishedAt, callEnd) > INTERVALS_UNTIL_POLL * tick ||
    (call?.startedAt ?? -Infinity) - poll.finishedAt > INTERVALS_UNTIL_POLL * tick;
  // Always allow one ingest call directly after the worker's poll, so that a slow backfill still makes progress.
  const followsPoll = callEnd < poll.finishedAt && now - poll.finishedAt < MIN_CALL_MS;
  const expectedMs = Math.max(MIN_CALL_MS, call ? CALL_MARGIN * (callEnd - call.startedAt) : 0);
  return !hasWorkerStopped && !followsPoll && now + expectedMs > nextTick;
}
