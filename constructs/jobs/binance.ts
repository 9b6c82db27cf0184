/**
 * Jobs that ingest Binance market data with the app's own programs: a live feed, and a backfill of its gaps. They place
 * no orders and request only public data, so they need neither the lease nor an exchange API key.
 */
import { BINANCE_BACKFILLS, BINANCE_POOL } from "../../contracts/binance";
import { imageReference, type ImageLock } from "../../contracts/images";
import { JOBS, serviceName } from "../../contracts/services";
import { Duration, port, Size } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { NODE_TAILNET_ADDRESS, onAppNodes } from "../nomad/placement";
import { Probe, type JobSpec, type TaskSpec } from "../nomad/spec";
import { toExchange } from "./app";
import {
  CHECK_INTERVAL,
  CHECK_TIMEOUT,
  HANGS_AFTER,
  PRIORITY,
  RESCHEDULE_WITHOUT_LIMIT,
  RESTART_BEFORE_NEXT_RUN,
  RESTART_THEN_MOVE,
  updatePolicy,
} from "./policies";
import { appDatabaseTemplate } from "./postgres";
import { secretAccess } from "./secret-syntax";

/** Health check port inside the container. Nomad publishes it on a dynamic port. */
const HEALTH_PORT = port(9465);
/**
 * A preload script that adds the health endpoint that the app's program lacks. It responds unless the process is stuck,
 * and does not keep the process alive.
 */
const HEALTH_SERVER_SCRIPT = `Bun.serve({ port: ${HEALTH_PORT}, fetch: () => new Response("ok") }).unref();\n`;

export function binanceJob(env: Environment, lock: ImageLock): JobSpec {
  return {
    id: JOBS.binance,
    region: env.nomad.region,
    datacenter: env.nomad.datacenter,
    namespace: env.nomad.namespace,
    priority: PRIORITY.app,
    rationale:
      "one replica, since Binance limits requests by address; what a restart misses is fetched by the next poll or backfill",
    group: {
      kind: "singleton",
      name: "binance",
      constraints: onAppNodes(env),
      ports: [{ label: "health", to: HEALTH_PORT }],
      services: [
        {
          name: serviceName("binance"),
          port: "health",
          check: Probe.fromHttpGet("/", { interval: CHECK_INTERVAL, timeout: CHECK_TIMEOUT }),
          restartAfter: HANGS_AFTER,
        },
      ],
      restart: RESTART_THEN_MOVE,
      reschedule: RESCHEDULE_WITHOUT_LIMIT,
      // A temporary second instance is harmless, because both write the same rows.
      disconnect: { replace: true, reconcile: "keep_replacement" },
      update: updatePolicy(env),
      // Use a shutdown delay of one second only because Nomad warns about 0.
      shutdownDelay: Duration.seconds(1),
      tasks: [
        {
          ...binanceTask(env, lock, JOBS.binance, { BINANCE_WS_ENABLED: "true" }),
          name: "binance",
          args: ["--preload", "/local/health.mjs", "run", "src/jobs/binance_worker.ts"],
          ports: ["health"],
          templates: [
            appDatabaseTemplate(env, JOBS.binance, "TIMESCALE_URL"),
            { data: HEALTH_SERVER_SCRIPT, destination: "local/health.mjs" },
          ],
        },
      ],
    },
  };
}

export function binanceBackfillJob(env: Environment, lock: ImageLock): JobSpec {
  const every = env.binance?.backfillEvery ?? Duration.minutes(5);
  const backfill = (kind: string, index: number): TaskSpec => ({
    ...binanceTask(env, lock, JOBS.binanceBackfill, {
      BINANCE_BACKFILL_ENABLED: "true",
      // The app selects the kind of backfill by NOMAD_ALLOC_INDEX. Override it, because each backfill is a separate
      // task group, so Nomad would set 0 for all.
      NOMAD_ALLOC_INDEX: String(index),
    }),
    name: kind,
    args: ["run", "scripts/binance-full-backfill.ts"],
    templates: [appDatabaseTemplate(env, JOBS.binanceBackfill, "TIMESCALE_URL")],
  });
  const [first, ...others] = BINANCE_BACKFILLS.map(backfill);
  return {
    id: JOBS.binanceBackfill,
    region: env.nomad.region,
    datacenter: env.nomad.datacenter,
    namespace: env.nomad.namespace,
    priority: PRIORITY.backup,
    rationale: `every ${every}, without overlap: a run resumes from the newest and the oldest row; kill timeout 10 s: writes are idempotent`,
    group: {
      kind: "periodic",
      parallel: true,
      name: "backfill",
      interval: every,
      constraints: onAppNodes(env),
      ports: [],
      services: [],
      restart: RESTART_BEFORE_NEXT_RUN,
      tasks: [first, ...others],
    },
  };
}

function binanceTask(
  env: Environment,
  lock: ImageLock,
  job: typeof JOBS.binance | typeof JOBS.binanceBackfill,
  extraEnv: Readonly<Record<string, string>>,
): Omit<TaskSpec, "name"> {
  const tuning = Object.entries(env.tuning.worker).filter(([key]) => key.startsWith("BINANCE_"));
  return {
    image: imageReference(env.images.backend, lock.backend),
    command: "bun",
    env: {
      NODE_ENV: "production",
      DISABLE_TEST_DATA_IN_DB: "true",
      TIMESCALE_POOL_MAX: String(BINANCE_POOL),
      ...Object.fromEntries(tuning),
      BINANCE_MARKET_DATA_ENABLED: "true",
      ...extraEnv,
    },
    ...secretAccess(env, job),
    resources: { cpuMhz: 200, memory: Size.mebibytes(256), memoryMax: Size.gibibytes(2) },
    killSignal: "SIGTERM",
    killTimeout: Duration.seconds(10),
    ...toExchange(env),
    dnsServer: NODE_TAILNET_ADDRESS,
    init: true,
  };
}
