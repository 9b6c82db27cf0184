/**
 * The cutover's "watch" step, which monitors the platform after the traffic switch. It waits until the guardian (the
 * monitoring job) has logged enough healthy time, then checks the worker and its data directly. Throughout, it also
 * checks the worker's report on whether its market data matches the exchange's.
 */
import { Duration } from "../../../contracts/units";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../../scripts/command/outcome";
import {
  buildMissingAppExportsOutcome,
  checkMarketDataMatchesExchange,
} from "../../../scripts/health/acceptance/market-data-report";
import { computeRollbackTriggerStatus } from "../guardian";
import type { CutoverSettings } from "../settings";
import type { CutoverStepContext, StepOutcome } from "../step";
import {
  WORKER_DOWNTIME_BUDGET_TEXT,
  WORKER_DOWNTIME_BUDGET,
  computePostCutoverMonitoringProgress,
  type PostCutoverMonitoringProgress,
} from "../watch-progress";
import type { CutoverClients, RollbackTriggerStatus } from "../clients";
import { checkExactlyOneWorkerRuns } from "./outcomes";

type Context = CutoverStepContext<CutoverClients>;

/**
 * Shortest pause between reads of the event log of the guardian (the monitoring job). It equals the guardian's longest
 * check interval, so reading more often would find no new entries.
 */
const RECHECK_INTERVAL_MS = 10_000;

/**
 * Time allowed after the monitoring period for the worker to compare its market data with the exchange's, which it does
 * every five minutes.
 */
export const MARKET_DATA_COMPARISON_TIMEOUT = Duration.minutes(10);

/**
 * Checks that the app exports the functions that the worker's preload script needs, and that the market data stored by
 * Nomad's worker matches the exchange's.
 */
export async function checkWorkerMarketDataReport({ clients, signal }: Context): Promise<CheckOutcome> {
  const report = await clients.workerReport(signal);
  if (report && !(report instanceof Error) && report.missing.length > 0)
    return buildMissingAppExportsOutcome(report.missing);
  return checkMarketDataMatchesExchange(report, clients.clock.now().getTime());
}

/** Checks, without the guardian, that exactly one worker runs, that it is Nomad's, and that new market data arrives. */
export async function checkSingleWorkerAndDataFreshness(
  { clients, signal }: Context,
  settings: CutoverSettings,
): Promise<CheckOutcome> {
  // Run the 15 s data check first, so that the worker check's result is still current at the end.
  const data = await clients.freshData(signal);
  const worker = checkExactlyOneWorkerRuns(await clients.workers(), "nomad", await clients.lease.holder(), settings);
  if (worker.verdict !== "pass") return worker;
  return data.verdict === "pass" ? passedOutcome("Nomad's worker runs and its data is fresh") : data;
}

export async function watchPlatformHealth(context: Context, settings: CutoverSettings): Promise<StepOutcome> {
  const { clients, signal, fact, say } = context;
  const { commands, triggers, guardianSilentAfter: silentAfter } = settings;
  const since = fact("switch-traffic")?.switchedAt;
  if (typeof since !== "string")
    return inconclusiveOutcome(
      "the cutover's ledger does not record when traffic was switched, so the monitoring period has no start time",
      commands.status,
    );
  await clients.recordWatch("none");
  const began = clients.clock.now().getTime();
  let pendingSince: number | undefined;
  let unconfirmedSince: number | undefined;
  let uncomparedSince: number | undefined;
  let lastPrinted: string | undefined;
  for (;;) {
    // Start reading the guardian's event log early enough to include one of its periodic summaries, which list the
    // verdict of every rollback trigger.
    const entries = await clients.guardianEntries(new Date(Date.parse(since) - silentAfter.milliseconds));
    const now = clients.clock.now().getTime();
    const guardian = computeRollbackTriggerStatus(entries, { now: new Date(now), silentAfter, triggers });
    const { healthySince } = guardian;
    if (healthySince === undefined) return unhealthyGuardianOutcome(guardian, settings);
    // Count healthy time from the latest of the traffic switch, the last failure of a rollback trigger, and the last
    // gap in monitoring.
    const from = Math.max(Date.parse(since), Date.parse(healthySince));
    const progress = computePostCutoverMonitoringProgress(entries, { from, to: now }, triggers);
    pendingSince = progress.pending.length > 0 ? (pendingSince ?? now) : undefined;
    const stop = findStopOutcome(progress, { began, now, pendingSince }, settings);
    if (stop) return stop;
    const compared = await checkWorkerMarketDataReport(context);
    if (compared.verdict === "fail") return compared;

    const left = settings.watch.milliseconds - progress.healthyMs;
    let waitingFor = progress.pending.map((text) => text.split(":")[0]).join(", ");
    if (left <= 0 && !waitingFor && compared.verdict !== "pass") {
      uncomparedSince ??= now;
      if (now - uncomparedSince > MARKET_DATA_COMPARISON_TIMEOUT.milliseconds) return compared;
      waitingFor = `a comparison with the exchange (${compared.detail})`;
    } else if (left <= 0 && !waitingFor) {
      const trading = await checkSingleWorkerAndDataFreshness(context, settings);
      if (trading.verdict === "pass")
        return {
          ...passedOutcome(
            `ingestion and every trigger passed for ${settings.watch}; ${trading.detail}; ${compared.detail}`,
          ),
          facts: { since, wellSince: healthySince },
        };
      // Retry the failed check of the worker for up to `WORKER_DOWNTIME_BUDGET`, because a worker failover may have
      // begun that monitoring has not reported yet.
      unconfirmedSince ??= now;
      if (now - unconfirmedSince > WORKER_DOWNTIME_BUDGET.milliseconds) return trading;
      waitingFor = "the direct check of the worker and its data";
    }
    const restarted = progress.breach
      ? ` (restarted by the outage at ${new Date(progress.breach.at).toISOString()})`
      : "";
    const line = `${formatTimeLeft(left)} to go${restarted}; ${waitingFor ? `paused, waiting for ${waitingFor}` : "the guardian reports pass"}`;
    if (line !== lastPrinted) say((lastPrinted = line));
    await clients.clock.wait(
      waitingFor
        ? RECHECK_INTERVAL_MS
        : Math.min(settings.watchPollInterval.milliseconds, Math.max(left, RECHECK_INTERVAL_MS)),
      signal,
    );
  }
}

function unhealthyGuardianOutcome(
  { failing, silentFor }: RollbackTriggerStatus,
  { commands }: CutoverSettings,
): CheckOutcome {
  if (failing.length > 0)
    return failedOutcome(
      `the guardian reports a failing rollback trigger: ${failing.join("; ")}`,
      `roll back: ${commands.rollBack}; or, once the cause is found and resolved, restart the monitoring period: ${commands.run}`,
    );
  return inconclusiveOutcome(
    `the guardian recorded no status${Number.isFinite(silentFor) ? ` for ${Math.round(silentFor)} s` : ""}, so that time is unmonitored`,
    `check the job gvfx-guardian, and restart the monitoring period: ${commands.run}`,
  );
}

/** Returns the outcome that ends the post-cutover monitoring early, or undefined if it can continue. */
function findStopOutcome(
  { breach, pending }: PostCutoverMonitoringProgress,
  { began, now, pendingSince = now }: { readonly began: number; readonly now: number; readonly pendingSince?: number },
  { commands, triggerVerdictTimeout: triggersJudgedWithin }: CutoverSettings,
): CheckOutcome | undefined {
  // Stop monitoring if worker downtime has exceeded `WORKER_DOWNTIME_BUDGET` since this command started. If the budget
  // was exceeded earlier, stop only if the worker has not recovered within one more budget period.
  if (breach && (breach.at >= began || (!breach.recovered && now - began > WORKER_DOWNTIME_BUDGET.milliseconds)))
    return (breach.verdict === "fail" ? failedOutcome : inconclusiveOutcome)(
      `no running worker with fresh data for more than the failover budget (${WORKER_DOWNTIME_BUDGET_TEXT}): ${breach.reason}`,
      `find the cause: ${commands.why}; ${commands.lease}. The monitoring period restarts from the worker's recovery`,
    );
  if (now - pendingSince > triggersJudgedWithin.milliseconds)
    return inconclusiveOutcome(
      `the guardian's rollback checks have not all passed for ${triggersJudgedWithin}: ${pending.join("; ")}`,
      `check the services that it reads: ${commands.smoke}`,
    );
  return undefined;
}

/**
 * Formats the remaining monitoring time, rounded up: to hours above 2 hours, to 10 minutes above 10 minutes, and
 * otherwise to minutes. A line is printed only when its text changes, so two days print about 60 lines.
 */
function formatTimeLeft(ms: number): string {
  const minutes = Math.ceil(Math.max(0, ms) / 60_000);
  if (minutes > 120) return `${Math.ceil(minutes / 60)} h`;
  return `${minutes > 10 ? Math.ceil(minutes / 10) * 10 : minutes} min`;
}
