/**
 * Checks that the worker functions after a release. It needs its own checks, because it serves no requests and Nomad
 * considers it healthy as soon as it starts.
 */
import { isUnstreamedPair, type Feed } from "../../contracts/markets";
import { Duration } from "../../contracts/units";
import { pluralize } from "../command/format";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../command/outcome";
import { markInconclusiveOnExchangeFault } from "../health/acceptance/exchange-faults";
import { WORKER_LOG_HINT } from "../health/acceptance/market-data-report";
import { CONTINUOUS_MARKET_DATA_FEEDS, readNewestRowTimePerFeed, type SmokeOptions } from "../health/acceptance/smoke";
import { listJobFailures } from "../systems/nomad/failing-tasks";
import type { AllocationListEntry } from "../systems/nomad/schemas";

export const WORKER_STABLE_CHECK_ID = "worker-stable";
export const WORKER_WRITES_CHECK_ID = "worker-writes";

/**
 * The market data feeds that the worker polls over REST while it holds the app's ingest lock. Includes trades, because
 * the app discards the trade messages that it receives over WebSocket.
 */
export const POLLED_FEEDS: readonly Feed[] = ["trades", "open_interest", "mark_index"];
const BASELINE_WINDOW = Duration.minutes(15);
const LOCK_HINT = "wait until the lock is released";

/** Returns the ids of the checks that cannot pass while the app's ingest lock stops the worker's REST polling. */
export function listChecksBlockedByIngestLock(checks: readonly { readonly outcome: CheckOutcome }[]): string[] {
  const isHeld = checks.some(({ outcome }) => outcome.verdict === "inconclusive" && outcome.fix === LOCK_HINT);
  return isHeld ? [WORKER_WRITES_CHECK_ID, "fresh"] : [];
}

/**
 * Checks that the newest version of the worker has not crashed.
 * @param since when the release's deploy began, in epoch milliseconds. Omitted before a release: the check then fails
 * only on two or more recent crashes, because a check that already fails is ignored after the release
 */
export function checkWorkerStable(
  allocations: readonly AllocationListEntry[],
  now: number,
  since?: number,
): CheckOutcome {
  if (allocations.length === 0) return inconclusiveOutcome("the worker has no allocation", "gvfx why gvfx-worker");
  const version = Math.max(...allocations.map(({ JobVersion }) => JobVersion));
  const crashes = listJobFailures(allocations, now).filter(
    (crash) =>
      crash.kind === "crash" && crash.version === version && crash.at >= (since ?? now - BASELINE_WINDOW.milliseconds),
  );
  if (crashes.length < (since === undefined ? 2 : 1)) return passedOutcome("no crash");
  return failedOutcome(
    `the worker crashed ${pluralize(crashes.length, "time")} (${crashes.at(-1)!.cause})`,
    WORKER_LOG_HINT,
  );
}

/** Returns when the running worker's task last started, in epoch milliseconds; Infinity if none runs. */
export function findWorkerStartTime(allocations: readonly AllocationListEntry[]): number {
  const running = allocations.find((it) => it.DesiredStatus === "run" && it.ClientStatus === "running");
  const started = running?.TaskStates?.worker?.Events?.findLast(({ Type }) => Type === "Started");
  return started ? started.Time / 1e6 : Infinity;
}

/**
 * Checks that each feed has a row from after `started`, for any pair.
 * @param polls whether the worker is due to poll the exchange's REST API while the release is monitored
 * @returns inconclusive if rows are missing only because an earlier worker holds the ingest lock; a rollback would not
 * fix that
 */
export async function checkWorkerWrites(
  options: Pick<SmokeOptions, "data" | "maxSilence" | "interval" | "pairs" | "exchangeFaults">,
  started: number,
  polls: boolean,
): Promise<CheckOutcome> {
  const feeds = CONTINUOUS_MARKET_DATA_FEEDS.filter((feed) => polls || !POLLED_FEEDS.includes(feed));
  let silent = feeds;
  const pairs = options.pairs.filter((one) => !isUnstreamedPair(one));
  for (const pair of pairs) {
    const times = await readNewestRowTimePerFeed(options, pair, silent);
    silent = silent.filter((_, at) => (times[at] ?? 0) <= started);
    if (silent.length === 0) return passedOutcome(`${feeds.length} feeds`);
  }
  const detail = `no row of ${silent.join(", ")} since it started`;
  const [lock] = silent.every((feed) => POLLED_FEEDS.includes(feed)) ? await options.data.lockRuns() : [];
  return lock && !lock.finished && (lock.startedAt < started || lock.trigger === "manual")
    ? inconclusiveOutcome(`${detail}: an earlier worker or a backfill holds the app's ingest lock`, LOCK_HINT)
    : markInconclusiveOnExchangeFault(
        failedOutcome(detail, WORKER_LOG_HINT),
        (await options.exchangeFaults?.()) ?? [],
        pairs,
      );
}
