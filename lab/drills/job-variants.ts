/**
 * Pure functions that build the drill's job specifications: variants of the worker job, and a lease-less copy of it for
 * comparison.
 */
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { appEnvironment } from "../../constructs/jobs/app-environment";
import { LAB_EXCHANGE_KEY } from "../doubles/exchange/lab-key";
import type { Environment } from "../../environments/schema";
import type { RegisteredJob, RegisteredTask } from "../../scripts/systems/nomad/operator";
import { WORKER_WITHOUT_LEASE_JOB_ID } from "./tick-record";

/** Job meta key that the drill changes to force a new job version. */
const VERSION_META = "drill";

/** libfaketime file that sets the wall clock of every process in the container. The monotonic clock is unaffected. */
export const FAKETIME_CLOCK_FILE = "/alloc/data/wall-clock";
const MOVABLE_CLOCK_ENV = {
  LD_PRELOAD: "/usr/local/lib/libfaketime.so.1",
  DONT_FAKE_MONOTONIC: "1",
  FAKETIME_NO_CACHE: "1",
  FAKETIME_TIMESTAMP_FILE: FAKETIME_CLOCK_FILE,
} as const;
const CRASH_ENV = { LAB_FAULT: "crash" } as const;
const DRILL_ENV_KEYS: ReadonlySet<string> = new Set([...Object.keys(MOVABLE_CLOCK_ENV), ...Object.keys(CRASH_ENV)]);

export const withDrillVersionInJobMeta = (job: RegisteredJob, version: string): RegisteredJob => ({
  ...job,
  Meta: { ...job.Meta, [VERSION_META]: version },
});
export const withFakeWallClock = (job: RegisteredJob): RegisteredJob => withEnv(job, MOVABLE_CLOCK_ENV);
export const withCrashingWorker = (job: RegisteredJob): RegisteredJob => withEnv(job, CRASH_ENV);
export const withWorkerCount = (job: RegisteredJob, count: number): RegisteredJob => ({
  ...job,
  TaskGroups: job.TaskGroups.map((group) => ({ ...group, Count: count })),
});
export const hasFakeWallClock = (job: RegisteredJob): boolean =>
  job.TaskGroups.some(({ Tasks }) => Tasks.some(({ Env }) => Env?.LD_PRELOAD !== undefined));

/**
 * Returns the job without the meta key and environment variables that any drill added, including one that was killed.
 */
export function withoutDrillChanges(job: RegisteredJob): RegisteredJob {
  const { [VERSION_META]: _version, ...meta } = job.Meta ?? {};
  return withTasks({ ...job, Meta: Object.keys(meta).length > 0 ? meta : null }, (task) => ({
    ...task,
    Env: Object.fromEntries(Object.entries(task.Env ?? {}).filter(([key]) => !DRILL_ENV_KEYS.has(key))),
  }));
}

/** Returns whether the job is stopped, or still has environment variables that a drill added. */
export function isJobStoppedOrHasDrillEnvVars(job: RegisteredJob): boolean {
  return (
    job.Stop === true ||
    job.TaskGroups.some(({ Tasks }) =>
      Tasks.some(({ Env }) => Object.keys(Env ?? {}).some((key) => DRILL_ENV_KEYS.has(key))),
    )
  );
}

/** Returns whether a drill changed the job in any way, including only its version meta. */
export function hasDrillChanges(job: RegisteredJob): boolean {
  return job.Meta?.[VERSION_META] !== undefined || isJobStoppedOrHasDrillEnvVars(job);
}

function withEnv(job: RegisteredJob, env: Readonly<Record<string, string>>): RegisteredJob {
  return withTasks(job, (task) => ({ ...task, Env: { ...task.Env, ...env } }));
}

function withTasks(job: RegisteredJob, change: (task: RegisteredTask) => RegisteredTask): RegisteredJob {
  return { ...job, TaskGroups: job.TaskGroups.map((group) => ({ ...group, Tasks: group.Tasks.map(change) })) };
}

/**
 * Builds the lease-less comparison job: the worker's image in a typical hand-written job, with no disconnect block,
 * unlimited rescheduling and otherwise Nomad's defaults. This worker writes heartbeats and connects to the exchange,
 * but writes nothing to the database, where the platform worker's rows are counted.
 * @param leased the platform's worker job as registered
 * @param node the preferred node: that of the platform's worker, so that one fault hits both workers
 */
export function buildLeaselessWorkerJob(leased: RegisteredJob, env: Environment, node: string): RegisteredJob {
  const [group] = leased.TaskGroups;
  const task = group.Tasks.find(({ Name }) => Name === JOBS.worker.replace(/^gvfx-/, "")) ?? group.Tasks[0];
  const { image, dns_servers } = task.Config;
  const { Region, Datacenters, Namespace } = leased;
  return {
    ID: WORKER_WITHOUT_LEASE_JOB_ID,
    Name: WORKER_WITHOUT_LEASE_JOB_ID,
    Region,
    Datacenters,
    Namespace,
    Type: "service",
    Affinities: [{ LTarget: "${node.unique.name}", RTarget: node, Operand: "=", Weight: 100 }],
    TaskGroups: [
      {
        Name: "worker",
        Count: 1,
        Constraints: group.Constraints,
        ReschedulePolicy: {
          Unlimited: true,
          Attempts: 0,
          Interval: 0,
          Delay: Duration.seconds(30).nanoseconds,
          DelayFunction: "exponential",
          MaxDelay: Duration.hours(1).nanoseconds,
        },
        Tasks: [
          {
            Name: "worker",
            Driver: "docker",
            Config: { image, dns_servers, init: true, command: "bun", args: ["run", "src/jobs/worker.ts"] },
            Env: plainEnvironment(env),
            Resources: { ...(task.Resources as object), Networks: undefined, Devices: undefined, NUMA: undefined },
          },
        ],
      },
    ],
  };
}

/**
 * Returns the environment variables of the lease-less comparison worker. Its job cannot read Vault, Consul or Nomad
 * variables, so it gets literal values, including the default API key of the exchange's test double.
 */
function plainEnvironment(env: Environment): Record<string, string> {
  const values = Object.entries(appEnvironment(env, "worker")).flatMap(([key, source]): [string, string][] =>
    source.from === "secret" ? [] : [[key, source.value]],
  );
  const { METRICS_PORT: _none, ...rest } = Object.fromEntries(values);
  return {
    ...rest,
    TIMESCALE_URL: "postgres://drill@127.0.0.1/none",
    BINGX_API_KEY: LAB_EXCHANGE_KEY.apiKey,
    BINGX_SECRET_KEY: LAB_EXCHANGE_KEY.secretKey,
    LAB_SINK: "none",
  };
}
