/**
 * Checks the worker's market data report for two things: that the app exports the functions that the worker's preload
 * script needs, and that the stored rows equal the exchange's.
 */
import { Duration } from "../../contracts/units";
import { inconclusiveOutcome } from "../command/outcome";
import type { MarketDataReportOrError } from "../data/backfill/worker-report";
import { EXCHANGE_OUTAGE_FIX } from "../health/acceptance/exchange-faults";
import {
  buildMissingAppExportsOutcome,
  checkMarketDataMatchesExchange,
  CANDLE_FEED_PAUSED_FIX,
} from "../health/acceptance/market-data-report";
import type { CheckResult } from "../health/acceptance/result";
import { listChecksBlockedByIngestLock, WORKER_WRITES_CHECK_ID } from "./worker-checks";

export const EXCHANGE_COMPARISON_CHECK_ID = "exchange-comparison";
/**
 * ID prefix of the checks that report a function missing from the app's exports. Each function has its own check ID, so
 * that a newly missing one counts as a regression.
 */
export const MISSING_FUNCTION = "app-function:";
/** Prefix that marks a check as inconclusive in the baseline (the results from before the release). */
const INCONCLUSIVE = "inconclusive:";

/** Time for a new worker to acquire its lease (90 s) and first compare its market data with the exchange's (90 s). */
const FIRST_COMPARISON_TIMEOUT = Duration.minutes(3);
/** Tolerance for Nomad's task start event, which can be recorded just after the worker's own start time. */
const START_EVENT_DELAY = Duration.seconds(10);
const WAIT_HINT = "wait for the worker's first comparison";

/**
 * Converts the worker's market data report to check results. The worker may have started before the release, because a
 * release restarts it only if its image changed.
 * @param taskStarted when the running worker's task started, in epoch milliseconds; Infinity if none runs
 */
export function checkMarketDataReport(
  reading: MarketDataReportOrError,
  taskStarted: number,
  now: number,
): CheckResult[] {
  const report = reading instanceof Error ? undefined : reading;
  const isPredecessors = report !== undefined && report.startedAt < taskStarted - START_EVENT_DELAY.milliseconds;
  const outcome = isPredecessors
    ? inconclusiveOutcome("the new worker has not written a market data report yet", "gvfx lease status")
    : checkMarketDataMatchesExchange(reading, now);
  const isAwaited =
    outcome.verdict === "inconclusive" &&
    outcome.fix !== CANDLE_FEED_PAUSED_FIX &&
    now - taskStarted < FIRST_COMPARISON_TIMEOUT.milliseconds;
  return [
    ...(isPredecessors ? [] : (report?.missing ?? [])).map((name) => ({
      id: MISSING_FUNCTION + name,
      title: "the app has the preload's functions",
      outcome: buildMissingAppExportsOutcome([name]),
    })),
    {
      id: EXCHANGE_COMPARISON_CHECK_ID,
      title: "stored market data equals the exchange's",
      outcome: isAwaited ? inconclusiveOutcome(outcome.detail, WAIT_HINT) : outcome,
    },
  ];
}

const findComparisonHint = (checks: readonly CheckResult[]): string | undefined => {
  const outcome = checks.find(({ id }) => id === EXCHANGE_COMPARISON_CHECK_ID)?.outcome;
  return outcome?.verdict === "inconclusive" ? outcome.fix : undefined;
};

/** Returns whether a new worker has yet to finish its first comparison of stored market data with the exchange's. */
export const isFirstExchangeComparisonPending = (checks: readonly CheckResult[]): boolean =>
  findComparisonHint(checks) === WAIT_HINT;

/** Returns whether a check is inconclusive because of a fault at the exchange. */
export const isBlockedByExchangeFault = ({ outcome }: CheckResult): boolean =>
  outcome.verdict === "inconclusive" && outcome.fix === EXCHANGE_OUTAGE_FIX;

/** Returns whether a check failed on a fault that the worker has already confirmed, so that waiting cannot help. */
export const isConfirmedMarketDataFailure = ({ id, outcome }: CheckResult): boolean =>
  outcome.verdict === "fail" && (id === EXCHANGE_COMPARISON_CHECK_ID || id.startsWith(MISSING_FUNCTION));

/** Returns the baseline: IDs of the checks that do not pass before a release, and so are no regression after it. */
export function listPreReleaseFailingCheckIds(checks: readonly CheckResult[]): string[] {
  return checks
    .filter(({ id, outcome }) =>
      id === EXCHANGE_COMPARISON_CHECK_ID ? outcome.verdict === "fail" : outcome.verdict !== "pass",
    )
    .map(({ id, outcome }) => (outcome.verdict === "fail" ? id : INCONCLUSIVE + id));
}

/** Returns whether a check was at least as bad before the release. A failure is worse than an inconclusive result. */
export const wasFailingBeforeRelease = ({ id, outcome }: CheckResult, failedBefore: readonly string[]): boolean =>
  failedBefore.includes(id) || (outcome.verdict === "inconclusive" && failedBefore.includes(INCONCLUSIVE + id));

/**
 * Returns the checks that a rollback may fix: those that do not pass, unless they failed before, or are explained by
 * the app's ingest lock, a paused candle feed or a fault at the exchange.
 */
export function findRegressions(checks: readonly CheckResult[], failedBefore: readonly string[]): CheckResult[] {
  const hint = findComparisonHint(checks);
  const excused = [
    ...listChecksBlockedByIngestLock(checks),
    ...(hint === undefined ? [] : [EXCHANGE_COMPARISON_CHECK_ID]),
    ...(hint === CANDLE_FEED_PAUSED_FIX ? [WORKER_WRITES_CHECK_ID, "fresh"] : []),
    ...checks.filter(isBlockedByExchangeFault).map(({ id }) => id),
  ];
  return checks.filter(
    (check) =>
      check.outcome.verdict !== "pass" && !excused.includes(check.id) && !wasFailingBeforeRelease(check, failedBefore),
  );
}
