/**
 * Runs one cell (one fault during one operation) of the recovery drill's matrix: a component fails and returns, and the
 * platform must recover without an operator.
 */
import { Duration } from "../../../contracts/units";
import type { LoadTestResult } from "../../commands/load/tally";
import { measureAlertDelivery, type AlertDeliveryMeasurements, type ReceivedAlerts } from "./paging";
import type { FaultRecoveryScenario } from "./matrix";
import { createProgressReporter } from "../../../scripts/drill/acceptance/progress";

export interface LabHealth {
  /** Human-readable descriptions of what is unhealthy. */
  readonly problems: readonly string[];
  /** Jobs with fewer healthy allocations than desired. */
  readonly down: readonly string[];
}

/** The lab operations that the recovery drill uses. */
export interface RecoveryDrillLabOperations {
  readonly checkHealth: () => Promise<LabHealth>;
  /** Starts the operation that the fault interrupts. @returns a function that ends the operation */
  readonly begin: (moment: FaultRecoveryScenario["moment"]) => Promise<() => Promise<void>>;
  readonly injectFault: (fault: FaultRecoveryScenario["fault"]) => Promise<void>;
  readonly healFault: (fault: FaultRecoveryScenario["fault"]) => Promise<void>;
  readonly traffic: (signal: AbortSignal) => Promise<readonly LoadTestResult[]>;
  /**
   * Returns the total time in which two of the platform's workers ran at once, and the longest time in which none ran.
   * Both are in milliseconds, and count from `since`.
   */
  readonly workers: (since: number) => Promise<{ readonly twoMs: number; readonly noneMs: number }>;
  /** Probes until `signal` aborts, and returns the longest time in which no gateway served the API, in milliseconds. */
  readonly notServing: (signal: AbortSignal) => Promise<number>;
  /** Returns the alerts and heartbeats that the alert receiver has recorded. */
  readonly received: () => Promise<ReceivedAlerts>;
  readonly deadManInterval: Duration;
  /** Returns epoch milliseconds, the alert receiver's time base. */
  readonly wallNow: () => number;
  /** Returns milliseconds on the workers' monotonic clock. */
  readonly now: () => number;
  readonly wait: (time: Duration) => Promise<void>;
  readonly say: (line: string) => void;
}

export interface RecoveryResult extends AlertDeliveryMeasurements {
  readonly fault: string;
  readonly moment: string;
  readonly lastsSeconds: number;
  /** Time from the fault's end until the lab was healthy; null if that took longer than `RECOVERY_TIMEOUT`. */
  readonly healthyAfterSeconds: number | null;
  /** Seconds for which each job lacked healthy allocations after the fault's end, by job id. */
  readonly down: Readonly<Record<string, number>>;
  readonly twoWorkersMs: number;
  readonly noWorkerMs: number;
  readonly notServingMs: number;
  readonly requests: { readonly sent: number; readonly failed: number };
  /** Problems that remained when the recovery timed out. */
  readonly problems: readonly string[];
}

/** The recovery time that the platform guarantees. */
export const GUARANTEED_RECOVERY_TIME = Duration.minutes(2);
/** An outage of the worker or the API that lasts this long must have paged the operator. */
export const OUTAGE_ALERT_TIME_LIMIT = Duration.seconds(60);
/**
 * Time to wait for an alert to resolve. The guardian (the alerting job) resolves it after a few healthy checks, but may
 * never do so if it restarted after sending the alert.
 */
const ALERT_RESOLVE_TIMEOUT = Duration.seconds(40);
/** A job that has not recovered within this time needs an operator. */
export const RECOVERY_TIMEOUT = Duration.minutes(5);
/**
 * How long the lab must stay healthy to count as recovered. A job that is about to fail does so within its health check
 * interval.
 */
const MIN_HEALTHY_TIME = Duration.seconds(6);
const POLL_INTERVAL = Duration.seconds(1);

/**
 * Injects one fault during one operation, such as a deploy, and measures alerting and recovery.
 * @throws Error if the lab is unhealthy before the fault, or the drill saw no successful request or no worker, because
 * the result would prove nothing
 */
export async function runFaultRecoveryScenario(
  cell: FaultRecoveryScenario,
  scene: RecoveryDrillLabOperations,
): Promise<RecoveryResult> {
  const { fault, moment, lasts, atMost = lasts } = cell;
  const before = await waitUntilHealthy(scene, scene.now());
  if (before.healthyAt === undefined)
    throw new Error(
      `the lab is unhealthy, so the drill would be inconclusive: ${before.problems.join("; ")}.\nFix: see what is wrong: npm run gvfx -- lab status`,
    );
  // Before the fault, wait for one heartbeat from the guardian (the alerting job). Without it, a later gap in the
  // heartbeats cannot be detected.
  await waitUntil(
    scene,
    "a heartbeat of the guardian",
    scene.deadManInterval.milliseconds,
    async () => (await readPaging(scene, scene.wallNow())).longestHeartbeatGapSeconds !== null,
  );
  const stop = new AbortController();
  const traffic = scene.traffic(stop.signal);
  const notServing = scene.notServing(stop.signal);
  const began = scene.now();
  let end = async (): Promise<void> => undefined;
  let after: Awaited<ReturnType<typeof waitUntilHealthy>>;
  let backAt: number;
  let faultAt: number;
  let extendedMs: number;
  // Start the operation to be interrupted, such as a deploy, before the fault if the fault may take down what it needs:
  // Nomad's API, or the container engine on an app node.
  const momentFirst = fault.stopsNomad || fault.at.some((target) => typeof target !== "string");
  try {
    try {
      if (momentFirst) end = await scene.begin(moment);
      faultAt = scene.wallNow();
      await scene.injectFault(fault);
      if (!momentFirst) end = await scene.begin(moment);
      await waitUntil(scene, "the end of the fault", lasts.milliseconds, async () => false);
      extendedMs = await waitUntil(
        scene,
        "a page",
        atMost.milliseconds - lasts.milliseconds,
        async () => (await readPaging(scene, faultAt)).page !== null,
      );
    } finally {
      await scene.healFault(fault);
      backAt = scene.now();
      await end();
    }
    after = await waitUntilHealthy(scene, backAt);
  } finally {
    stop.abort();
  }
  // Wait for the outage alert to resolve. While it is open, the next fault would raise no new alert.
  await waitUntil(
    scene,
    "the alert to resolve",
    ALERT_RESOLVE_TIMEOUT.milliseconds,
    async () => !(await readPaging(scene, faultAt)).unresolved,
  );
  const { unresolved: _unresolved, ...paging } = await readPaging(scene, faultAt);
  const loads = await traffic;
  const sum = (of: (load: LoadTestResult) => number): number => loads.reduce((all, load) => all + of(load), 0);
  const requests = { sent: sum(({ sent }) => sent), failed: sum(({ failed }) => failed) };
  const observedMs = scene.now() - began;
  const { twoMs, noneMs } = await scene.workers(began);
  // If the lab is healthy but no successful request or no worker was observed, the drill's own probes are broken.
  const unobserved = [
    ...(requests.sent > requests.failed ? [] : [`none of ${requests.sent} requests was answered`]),
    ...(noneMs < observedMs ? [] : ["no worker was seen"]),
  ];
  if (after.healthyAt !== undefined && unobserved.length > 0)
    throw new Error(
      `the drill is inconclusive, although the lab is healthy: ${unobserved.join(", and ")}.\n` +
        "Fix: check the API and the worker with npm run gvfx -- smoke, and run the drill again",
    );
  return {
    fault: fault.id,
    moment: moment.id,
    lastsSeconds: lasts.seconds + Math.round(extendedMs / 1_000),
    healthyAfterSeconds: after.healthyAt === undefined ? null : Math.round((after.healthyAt - backAt) / 1_000),
    down: after.down,
    twoWorkersMs: twoMs,
    noWorkerMs: noneMs,
    requests,
    problems: after.problems,
    notServingMs: await notServing,
    ...paging,
  };
}

async function readPaging(
  scene: RecoveryDrillLabOperations,
  from: number,
): Promise<ReturnType<typeof measureAlertDelivery>> {
  return measureAlertDelivery(await scene.received(), from, scene.wallNow(), scene.deadManInterval);
}

/** Polls until `done` returns true or `atMostMs` elapses. Returns the milliseconds waited. */
async function waitUntil(
  { now, wait, say }: RecoveryDrillLabOperations,
  what: string,
  atMostMs: number,
  done: () => Promise<boolean>,
): Promise<number> {
  const from = now();
  const report = createProgressReporter({ now }, say);
  while (now() - from < atMostMs && !(await done())) {
    report(`waiting for ${what}: ${Math.round((now() - from) / 1_000)} of ${atMostMs / 1_000} s`);
    await wait(POLL_INTERVAL);
  }
  return now() - from;
}

/** Waits until the lab stays healthy. `healthyAt` is when it became healthy, or undefined after a timeout. */
async function waitUntilHealthy(
  { checkHealth, now, wait, say }: RecoveryDrillLabOperations,
  from: number,
): Promise<{
  readonly healthyAt: number | undefined;
  readonly down: Readonly<Record<string, number>>;
  readonly problems: readonly string[];
}> {
  const report = createProgressReporter({ now }, say);
  const down: Record<string, number> = {};
  let since: number | undefined;
  let problems: readonly string[] = [];
  while (now() - from <= RECOVERY_TIMEOUT.milliseconds) {
    const seen = await checkHealth();
    const at = now();
    for (const job of seen.down) down[job] = Math.round((at - from) / 1_000);
    problems = seen.problems;
    since = problems.length === 0 ? (since ?? at) : undefined;
    if (since !== undefined && at - since >= MIN_HEALTHY_TIME.milliseconds) return { healthyAt: since, down, problems };
    report(
      `waiting for a healthy lab, ${Math.round((at - from) / 1_000)} s: ${problems.join("; ") || "it must stay so"}`,
    );
    await wait(POLL_INTERVAL);
  }
  return { healthyAt: undefined, down, problems };
}

/**
 * Returns whether the worker or the API was down for a minute without alerting anyone: no critical alert arrived in
 * time, and the heartbeats to the dead man's switch did not stop.
 */
export function isUnalertedOutage({ noWorkerMs, notServingMs, page, heartbeatWithheld }: RecoveryResult): boolean {
  const paged = page !== null && page.afterSeconds <= OUTAGE_ALERT_TIME_LIMIT.seconds;
  return Math.max(noWorkerMs, notServingMs) >= OUTAGE_ALERT_TIME_LIMIT.milliseconds && !paged && !heartbeatWithheld;
}

export function hasRecoveredInTime({ healthyAfterSeconds, twoWorkersMs }: RecoveryResult): boolean {
  return healthyAfterSeconds !== null && healthyAfterSeconds <= GUARANTEED_RECOVERY_TIME.seconds && twoWorkersMs === 0;
}
