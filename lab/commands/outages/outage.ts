/**
 * Takes one cluster component down and checks that tasks keep running, then restores it and waits until the lab is
 * healthy.
 */
import { Duration } from "../../../contracts/units";
import type { LoadTestResult } from "../load/tally";
import { isLabHealthy, type LabStatus } from "../status/report";

export const OUTAGE_TARGETS = ["consul", "openbao", "nomad-servers"] as const;
export type OutageTarget = (typeof OUTAGE_TARGETS)[number];

/** A task's container on its node. */
export interface TaskContainer {
  /** Display name, such as "gvfx-api on server-1: api". */
  readonly name: string;
  readonly id: string;
}

/** The lab operations that an outage test uses. */
export interface OutageTestOperations {
  readonly status: () => Promise<LabStatus>;
  /** Returns the containers of the Nomad tasks that should always be running. */
  readonly tasks: () => Promise<readonly TaskContainer[]>;
  /** Returns the IDs of all containers now running on the nodes. */
  readonly running: () => Promise<ReadonlySet<string>>;
  readonly startOutage: (outage: OutageTarget) => Promise<void>;
  readonly endOutage: (outage: OutageTarget) => Promise<void>;
  /** Sends light traffic until the signal is aborted. */
  readonly traffic: (signal: AbortSignal) => Promise<readonly LoadTestResult[]>;
  /** Returns the time of the latest scheduled retry of any Nomad template, in epoch milliseconds. */
  readonly lastTemplateRetry: () => Promise<number | undefined>;
  readonly now: () => number;
  readonly wait: (time: Duration, signal?: AbortSignal) => Promise<void>;
  readonly write: (line: string) => void;
}

export interface OutageResult {
  readonly outage: OutageTarget;
  readonly minutes: number;
  readonly tasks: number;
  readonly restarted: readonly { readonly task: string; readonly afterSeconds: number }[];
  readonly requests: { readonly sent: number; readonly failed: number };
  readonly firstFailures: LoadTestResult["firstFailures"];
  /** Seconds from the end of the outage until the lab was healthy; undefined if it did not recover in time. */
  readonly secondsUntilHealthy: number | undefined;
  /** Problems that remained when the recovery timeout expired. */
  readonly problems: readonly string[];
}

/**
 * Interval between checks of the running containers. No restart is missed, because a replacement container has a new
 * ID.
 */
const SAMPLE_INTERVAL = Duration.seconds(5);
/**
 * How long the lab must stay healthy to count as recovered. A health check can take its interval plus its timeout to
 * report a failure.
 */
const MIN_HEALTHY_TIME = Duration.seconds(10);
/**
 * Time allowed for the lab to recover from an outage: twice the longest backoff between Nomad template retries (one
 * minute by default), plus time for the rendered templates to take effect.
 */
export const RECOVERY_TIMEOUT = Duration.minutes(3);
/** Time allowed for a Nomad template retry to finish after it is due. It covers connecting to the restored service. */
const TEMPLATE_RETRY_DURATION = Duration.seconds(3);

/**
 * Runs one outage, and reports task restarts, failed requests and recovery time.
 * @param signal ends the outage immediately
 * @throws Error when the lab is already unhealthy, because the result would prove nothing
 */
export async function runOutageTest(
  outage: OutageTarget,
  lasts: Duration,
  sources: OutageTestOperations,
  signal?: AbortSignal,
): Promise<OutageResult> {
  const { write, now } = sources;
  const before = await sources.status();
  if (!isLabHealthy(before))
    throw new Error(
      `the lab is unhealthy, so an outage test would be inconclusive: ${before.problems.map(({ what }) => what).join("; ")}.\nFix: see what is wrong: npm run gvfx -- lab status`,
    );
  const tasks = await sources.tasks();
  if (tasks.length === 0)
    throw new Error("no task runs, so an outage test would be inconclusive; bring the lab up with: npm run lab");

  const stop = new AbortController();
  const traffic = sources.traffic(stop.signal);
  const restarted = new Map<string, number>();
  const began = now();
  const sample = async (): Promise<void> => {
    const running = await sources.running();
    for (const { name, id } of tasks.filter((task) => !running.has(task.id) && !restarted.has(task.name))) {
      const afterSeconds = (now() - began) / 1_000;
      restarted.set(name, afterSeconds);
      write(
        `${outage}: ${name} stopped or was restarted after ${afterSeconds.toFixed(0)} s (container ${id.slice(0, 12)})`,
      );
    }
  };

  let healthyAt: number | undefined;
  let problems: readonly string[] = [];
  let healedAt = began;
  try {
    try {
      await sources.startOutage(outage);
      write(`${outage}: down for ${lasts}; ${tasks.length} tasks are watched`);
      while (now() - began < lasts.milliseconds && !signal?.aborted) {
        await sources.wait(SAMPLE_INTERVAL, signal);
        await sample();
      }
    } finally {
      await sources.endOutage(outage);
      healedAt = now();
      write(`${outage}: back after ${((healedAt - began) / 1_000).toFixed(0)} s`);
    }
    ({ healthyAt, problems } = await waitUntilRecovered(healedAt, sources, signal));
    await sample();
  } finally {
    stop.abort();
  }
  const loads = await traffic;
  return {
    outage,
    minutes: (healedAt - began) / 60_000,
    tasks: tasks.length,
    restarted: [...restarted].map(([task, afterSeconds]) => ({ task, afterSeconds })),
    requests: {
      sent: loads.reduce((sum, { sent }) => sum + sent, 0),
      failed: loads.reduce((sum, { failed }) => sum + failed, 0),
    },
    firstFailures: loads.flatMap(({ firstFailures }) => firstFailures),
    secondsUntilHealthy: healthyAt === undefined ? undefined : Math.max(0, healthyAt - healedAt) / 1_000,
    problems,
  };
}

/**
 * Waits until the lab stays healthy and no Nomad template retry is pending. Returns the time at which the lab became
 * healthy or, on timeout, the remaining problems.
 */
async function waitUntilRecovered(
  healedAt: number,
  { status, lastTemplateRetry, now, wait, write }: OutageTestOperations,
  signal?: AbortSignal,
): Promise<{ healthyAt: number | undefined; problems: readonly string[] }> {
  let since: number | undefined;
  let problems: readonly string[] = [];
  while (!signal?.aborted) {
    const [seen, retry] = await Promise.all([status(), lastTemplateRetry()]);
    const at = now();
    problems = seen.problems.map(({ what }) => what);
    if (problems.length > 0) since = undefined;
    else since ??= at;
    const rendered = retry === undefined || at > retry + TEMPLATE_RETRY_DURATION.milliseconds;
    if (since !== undefined && rendered && at - since >= MIN_HEALTHY_TIME.milliseconds)
      return { healthyAt: Math.max(since, retry ?? 0), problems: [] };
    if (problems.length === 0 && !rendered) problems = ["templates still wait for another attempt"];
    if (at - healedAt > RECOVERY_TIMEOUT.plus(MIN_HEALTHY_TIME).milliseconds) break;
    await wait(Duration.seconds(1), signal);
  }
  write(`unhealthy: ${problems.join("; ") || "interrupted"}`);
  return { healthyAt: undefined, problems };
}

/** Whether no task restarted and the lab recovered in time. Failed requests are reported, but do not fail the test. */
export function hasOutageTestPassed({ restarted, secondsUntilHealthy }: OutageResult): boolean {
  return restarted.length === 0 && secondsUntilHealthy !== undefined && secondsUntilHealthy <= RECOVERY_TIMEOUT.seconds;
}

/** Formats the outage results as a Markdown table, for lab/README.md. */
export function formatOutageTable(results: readonly OutageResult[]): string {
  return [
    "| down | minutes | tasks restarted | failed requests | seconds until healthy |",
    "|---|---|---|---|---|",
    ...results.map(
      ({ outage, minutes, tasks, restarted, requests, secondsUntilHealthy }) =>
        `| ${outage} | ${minutes.toFixed(1)} | ${restarted.length} of ${tasks} | ` +
        `${requests.failed} of ${requests.sent} | ` +
        `${secondsUntilHealthy === undefined ? "not within 180" : secondsUntilHealthy.toFixed(0)} |`,
    ),
  ].join("\n");
}
