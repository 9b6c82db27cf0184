/**
 * Jobs that ingest Binance market data with the app's own programs: a live feed, and a backfill of its gaps. They place
 * no orders and request only public data, so they need neither the worker's lock (lease) nor an exchange API key.
 */
import { BINANCE_BACKFILLS } from "../../contracts/binance";
import type { ImageLock } from "../../contracts/images";
import { JOBS, serviceName } from "../../contracts/services";
import { Duration, port, Size } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { Probe, type JobSpec } from "../nomad/spec";
import { backendJob, type BackendJobTask } from "./backend-job";
import { withBunPreload } from "./backend-task";
import {
  CHECK_INTERVAL,
  CHECK_TIMEOUT,
  RESTART_UNHEALTHY_AFTER,
  RESCHEDULE_WITHOUT_LIMIT,
  PERIODIC_JOB_RESTART_POLICY,
  RESTART_THEN_RESCHEDULE,
  updatePolicy,
} from "./policies";

/** Health check port inside the container. Nomad publishes it on a dynamic port. */
const HEALTH_PORT = port(9465);
/**
 * A Bun preload script that adds a health endpoint, because the app's Binance ingestion program has none. The endpoint
 * responds unless the process is stuck, and does not keep the process alive.
 */
const HEALTH_SERVER_SCRIPT = `Bun.serve({ port: ${HEALTH_PORT}, fetch: () => new Response("ok") }).unref();\n`;

export function binanceJob(env: Environment, lock: ImageLock): JobSpec {
  return backendJob(env, lock, {
    id: JOBS.binance,
    rationale:
      "one replica, since Binance limits requests by address; what a restart misses is fetched by the next poll or backfill",
    group: {
      kind: "singleton",
      name: "binance",
      ports: [{ label: "health", to: HEALTH_PORT }],
      services: [
        {
          name: serviceName("binance"),
          port: "health",
          check: Probe.fromHttpGet("/", { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
          restartAfter: RESTART_UNHEALTHY_AFTER,
        },
      ],
      restart: RESTART_THEN_RESCHEDULE,
      reschedule: RESCHEDULE_WITHOUT_LIMIT,
      // A temporary second instance is harmless, because both write the same rows.
      disconnect: { replace: true, reconcile: "keep_replacement" },
      update: updatePolicy(env),
      // No shutdown delay is needed, but Nomad prints a warning if it is 0.
      shutdownDelay: Duration.seconds(1),
    },
    tasks: [
      // The app's preload gives the streams TCP keepalive.
      withBunPreload({
        ...binanceTask(env, { BINANCE_WS_ENABLED: "true" }),
        name: "binance",
        args: ["--preload", "/local/health.mjs", "run", "src/jobs/binance_worker.ts"],
        ports: ["health"],
        templates: [{ data: HEALTH_SERVER_SCRIPT, destination: "local/health.mjs" }],
      }),
    ],
  });
}

export function binanceBackfillJob(env: Environment, lock: ImageLock): JobSpec {
  const every = env.binance?.backfillEvery ?? Duration.minutes(5);
  const backfill = (kind: string, index: number): BackendJobTask => ({
    ...binanceTask(env, {
      BINANCE_BACKFILL_ENABLED: "true",
      // The app selects the kind of backfill by NOMAD_ALLOC_INDEX. Override it, because each backfill is a separate
      // task group, so Nomad would set 0 for all.
      NOMAD_ALLOC_INDEX: String(index),
    }),
    name: kind,
    args: ["run", "scripts/binance-full-backfill.ts"],
  });
  return backendJob(env, lock, {
    id: JOBS.binanceBackfill,
    rationale: `every ${every}, without overlap: a run resumes from the newest and the oldest row; kill timeout 10 s: writes are idempotent`,
    group: {
      kind: "periodic",
      parallel: true,
      name: "backfill",
      interval: every,
      ports: [],
      services: [],
      restart: PERIODIC_JOB_RESTART_POLICY,
    },
    tasks: BINANCE_BACKFILLS.map(backfill),
  });
}

function binanceTask(env: Environment, extraEnv: Readonly<Record<string, string>>): Omit<BackendJobTask, "name"> {
  const tuning = Object.entries(env.tuning.worker).filter(([key]) => key.startsWith("BINANCE_"));
  return {
    env: { ...Object.fromEntries(tuning), BINANCE_MARKET_DATA_ENABLED: "true", ...extraEnv },
    resources: { cpuMhz: 200, memory: Size.mebibytes(256), memoryMax: Size.gibibytes(2) },
  };
}
