/** Checks that a release works: its allocations, the gateways' counters and the smoke checks. */
import { readNumericWorkerSetting } from "../../environments/worker-tuning";
import { NO_RETRY_HEADER } from "../../contracts/http";
import { Duration } from "../../contracts/units";
import { passedOutcome } from "../command/outcome";
import { pollUntil, type PollOptions } from "../command/poll";
import { resolveAppApiUrls, readApiToken } from "../data/backfill/backfill-access";
import { readWorkerMarketDataReport } from "../data/backfill/worker-report";
import { frontendAddresses, resolveSmokeOptions, rlServiceAddresses } from "../health/acceptance/options";
import { runAcceptanceChecks, type AcceptanceCheck, type CheckResult } from "../health/acceptance/result";
import { POLLED_MARKET_DATA_WAIT_TIMEOUT, smokeChecks, type SmokeOptions } from "../health/acceptance/smoke";
import { readGatewayRequestCounts } from "../systems/app/gateway";
import type { AppImages } from "../systems/app/release-history";
import { sendAppRequest } from "../systems/app/request";
import type { Connection } from "../systems/connection";
import { convexAddress } from "../systems/convex/access";
import { createConvexQueryClient } from "../systems/convex/queries";
import type { AppJobImages } from "../systems/nomad/app-images";
import type { AllocationListEntry } from "../systems/nomad/schemas";
import type { GatewayErrorRateSource } from "./error-rate";
import { ReleaseCheckFailed } from "./failure";
import {
  checkMarketDataReport,
  findRegressions,
  isFirstExchangeComparisonPending,
  isBlockedByExchangeFault,
  wasFailingBeforeRelease,
  isConfirmedMarketDataFailure,
} from "./market-data-checks";
import {
  checkWorkerStable,
  checkWorkerWrites,
  findWorkerStartTime,
  POLLED_FEEDS,
  WORKER_STABLE_CHECK_ID,
  WORKER_WRITES_CHECK_ID,
} from "./worker-checks";
import { errorMessage } from "../command/format";
import { InconclusiveResultError } from "../procedure/observe";

/** Timeout for a Nomad deployment. Longer than Nomad's own deadlines, except when old allocations drain slowly. */
const DEPLOYMENT_TIMEOUT = Duration.hours(1);
/** Time allowed for a restarted worker to acquire its lease and write the first rows of streamed market data. */
const SETTLE_TIMEOUT = Duration.seconds(90);
const POLL_INTERVAL = Duration.seconds(2);
const PROBE_TIMEOUT = Duration.seconds(5);

type Polling = Pick<PollOptions, "signal" | "clock">;

/**
 * Waits until every allocation of the app runs the given images. A successful Terraform run does not prove that: after
 * an interrupted apply, the plan can be empty while Nomad is still deploying.
 * @throws Error that names each job that is not running its image
 */
export async function waitUntilAllocationsRunImages(
  readJobs: () => Promise<readonly AppJobImages[]>,
  images: AppImages,
  polling: Polling,
): Promise<string> {
  const read = (): Promise<readonly AppJobImages[]> =>
    readJobs().catch((cause: unknown) => {
      throw new InconclusiveResultError(`the app's jobs cannot be read: ${errorMessage(cause)}`, { cause });
    });
  const poll = (
    timeout: Duration,
    isDone: (jobs: readonly AppJobImages[]) => boolean,
  ): Promise<readonly AppJobImages[]> =>
    pollUntil(read, (jobs) => jobs.some(isReverted) || isDone(jobs), {
      ...polling,
      ms: timeout.milliseconds,
      everyMs: POLL_INTERVAL.milliseconds,
    });
  const isReverted = ({ role, registered }: AppJobImages): boolean => registered !== images[role].digest;
  const findProblems = (found: AppJobImages): string[] => {
    const { job, role, deploying, allocations } = found;
    if (isReverted(found)) return [`${job} is registered with another image, as after a revert by Nomad`];
    if (deploying) return [`${job} is still being deployed`];
    if (allocations.length === 0) return [`${job} has no allocation`];
    const wrong = allocations.filter(({ digest, healthy }) => !healthy || digest !== images[role].digest);
    return wrong.length === 0 ? [] : [`${wrong.length} of ${job}'s allocations are unhealthy or run another image`];
  };
  await poll(DEPLOYMENT_TIMEOUT, (jobs) => !jobs.some(({ deploying }) => deploying));
  const jobs = await poll(SETTLE_TIMEOUT, (all) => all.flatMap(findProblems).length === 0);
  const failed = jobs.find((job) => findProblems(job).length > 0);
  if (failed) throw new ReleaseCheckFailed(jobs.flatMap(findProblems).join("; "), failed.job);
  return `${jobs.flatMap(({ allocations }) => allocations).length} run the images`;
}

export async function createGatewayErrorRateSources(connection: Connection): Promise<GatewayErrorRateSource[]> {
  const token = await readApiToken(connection, "nomad");
  const [apis, frontends] = [resolveAppApiUrls(connection, "nomad"), frontendAddresses(connection, "nomad")];
  const read = (url: string, bearer?: string): Promise<unknown> =>
    sendAppRequest(url, {
      side: "nomad",
      token: bearer,
      headers: { [NO_RETRY_HEADER]: "1" },
      connectTimeout: PROBE_TIMEOUT,
      responseTimeout: PROBE_TIMEOUT,
    });
  return rlServiceAddresses(connection, "nomad").map((rlService, at) => ({
    name: new URL(rlService).host,
    // Probe /risk-limits because, unlike /health, it makes the API read its database.
    probe: async () =>
      void (await Promise.allSettled([
        read(`${apis[at]}/risk-limits`, token),
        read(`${frontends[at]}/`),
        read(`${rlService}/health`),
      ])),
    readCounts: () => readGatewayRequestCounts(rlService),
  }));
}

export interface SmokeOccasion {
  /** When a release's deploy began. If omitted, recent crashes of the worker count, and so do its predecessor's rows. */
  readonly since?: number;
  readonly isRollback?: boolean;
}

/**
 * Extends the limits of the polled feeds by the time that a restarted worker may need for its first poll. A rollback
 * then waits only for a feed that had already stopped.
 */
export function allowForRestart(maxSilence: SmokeOptions["maxSilence"]): SmokeOptions["maxSilence"] {
  const extended = POLLED_FEEDS.map((feed) => [feed, maxSilence[feed].plus(POLLED_MARKET_DATA_WAIT_TIMEOUT)]);
  return { ...maxSilence, ...Object.fromEntries(extended) };
}

/** Runs the general smoke checks, plus a release's checks of the worker and of the Convex functions. */
export async function runReleaseSmokeChecks(
  connection: Connection,
  readWorkers: () => Promise<readonly AllocationListEntry[]>,
  signal: AbortSignal,
  { since, isRollback }: SmokeOccasion,
): Promise<CheckResult[]> {
  const { env } = connection;
  const usual = await resolveSmokeOptions(connection, "nomad", signal);
  const options = isRollback ? { ...usual, maxSilence: allowForRestart(usual.maxSilence) } : usual;
  const cycle = Duration.minutes(readNumericWorkerSetting(env, "BINGX_MARKET_DATA_INTERVAL_MIN"));
  const convex = createConvexQueryClient(convexAddress(connection, "nomad"), signal);
  const checks: AcceptanceCheck[] = [
    {
      id: WORKER_STABLE_CHECK_ID,
      title: "the worker keeps running",
      run: async () => checkWorkerStable(await readWorkers(), Date.now(), since),
    },
    {
      id: WORKER_WRITES_CHECK_ID,
      title: "the running worker writes every feed",
      run: async () => {
        const started = since === undefined ? 0 : findWorkerStartTime(await readWorkers());
        return checkWorkerWrites(options, started, !cycle.isLongerThan(env.rollout.watch));
      },
    },
    {
      id: "convex-function",
      title: "Convex runs the app's data:query",
      // Call the Convex function through which the app reads most tables, on a table with at most one row.
      run: async () => {
        await convex.query("data:query", { table: "agent_configurations", filters: [], limit: 1 });
        return passedOutcome("ok");
      },
    },
  ];
  return runAcceptanceChecks([...smokeChecks(options), ...checks], signal);
}

/** Reads and judges the running worker's market data report. */
export async function runMarketDataReportChecks(
  connection: Connection,
  readWorkers: () => Promise<readonly AllocationListEntry[]>,
  signal: AbortSignal,
): Promise<CheckResult[]> {
  const started = findWorkerStartTime(await readWorkers().catch(() => []));
  return checkMarketDataReport(await readWorkerMarketDataReport(connection, signal), started, Date.now());
}

/**
 * Repeats the smoke checks until none has regressed and the worker has compared its market data with the exchange's, or
 * until a timeout. Waits longer than `SETTLE_TIMEOUT` only for that comparison and for the feeds polled over REST.
 * Stops at once if two workers run, or the worker reports a fault.
 */
export async function waitForSmokeChecks(
  runOnce: () => Promise<CheckResult[]>,
  failing: readonly string[],
  polling: Polling,
): Promise<CheckResult[]> {
  const isFinal = (checks: readonly CheckResult[]): boolean => {
    const regressions = findRegressions(checks, failing);
    return (
      checks.some(({ id, outcome }) => id === "one-worker" && outcome.verdict === "fail") ||
      regressions.some(isConfirmedMarketDataFailure) ||
      // Keep waiting while a check is inconclusive because of a fault at the exchange, which may recover before the
      // timeout.
      (regressions.length === 0 &&
        !isFirstExchangeComparisonPending(checks) &&
        !checks.some((check) => isBlockedByExchangeFault(check) && !wasFailingBeforeRelease(check, failing)))
    );
  };
  // Wait for the worker's first data comparison with the exchange: missing rows may be the exchange's fault.
  const isSettled = (checks: readonly CheckResult[]): boolean =>
    isFinal(checks) ||
    findRegressions(checks, failing).some(
      ({ id }) =>
        ![WORKER_WRITES_CHECK_ID, "fresh", ...(isFirstExchangeComparisonPending(checks) ? ["alive"] : [])].includes(id),
    );
  const poll = (isDone: typeof isFinal, ms: number): Promise<CheckResult[]> =>
    pollUntil(runOnce, isDone, { ...polling, ms, everyMs: POLL_INTERVAL.milliseconds });
  const checks = await poll(isFinal, SETTLE_TIMEOUT.milliseconds);
  return isSettled(checks)
    ? checks
    : poll(isSettled, POLLED_MARKET_DATA_WAIT_TIMEOUT.milliseconds - SETTLE_TIMEOUT.milliseconds);
}
