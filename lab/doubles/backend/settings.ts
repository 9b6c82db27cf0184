/**
 * Settings of the API and worker doubles. As in the app, startup validation reports all errors at once and never prints
 * a value.
 */
import { randomBytes } from "node:crypto";
import { isEnvFlagEnabled, POSTGRES_STORAGE_FLAGS } from "../../../contracts/app-store";
import { listServiceEnvEntries, validateEnv, type EnvSource } from "../../../contracts/env";
import { isBackendFault, type BackendFault } from "./faults";
import { readPairsFromEnv } from "./pairs";

type ProcessEnv = Readonly<Record<string, string | undefined>>;

export interface BackendSettings {
  readonly convexUrl: string;
  /** Postgres URL and maximum size of the connection pool. */
  readonly postgres: { readonly url: string; readonly connections: number };
  /** Kinds of data that are stored in Postgres instead of Convex. */
  readonly inPostgres: { readonly marketData: boolean; readonly trading: boolean };
  readonly apiToken: string | undefined;
  readonly port: number;
  /** Value of the Access-Control-Allow-Origin header. @default "*", as in the app */
  readonly corsOrigin: string;
  readonly pairs: readonly string[];
  readonly intervals: readonly string[];
  readonly exchange: {
    readonly baseUrl: string;
    readonly apiKey: string | undefined;
    readonly secretKey: string | undefined;
    readonly recvWindow: number;
    readonly timeoutMs: number;
  };
  readonly webSocket: {
    readonly enabled: boolean;
    readonly url: string;
    readonly depthLevel: number;
    readonly flushMs: number;
    readonly reconnectMinMs: number;
    readonly reconnectMaxMs: number;
  };
  readonly rlService: { readonly url: string; readonly timeoutMs: number };
  readonly monitorIntervalMinutes: number;
  readonly runTimeoutMinutes: number;
  /** Whether the worker requests older funding rates instead of the newest. */
  readonly backfill: boolean;
  readonly backfillBatches: number;
  readonly opsReadTimeoutMs: number;
  /** Port of /metrics; 0 disables it. */
  readonly metricsPort: number;
  readonly metricsPrefix: string;
  /** Milliseconds between ingestion steps. Specific to the double. @default 100 */
  readonly ingestIntervalMs: number;
  /**
   * Destination of market data. With `none`, the worker receives data but stores nothing. Specific to the double.
   * @default "convex"
   */
  readonly sink: "convex" | "none";
  readonly fault: BackendFault;
  readonly version: string;
}

/** The real exchange's URLs, which are the app's defaults. A lab never connects to them. */
const REAL_BINGX_URLS = {
  rest: "https://open-api.bingx.com",
  webSocket: "wss://open-api-swap.bingx.com/swap-market",
} as const;
/**
 * Default candle intervals. The app ingests fourteen intervals; one is enough to detect gaps, and needs a fourteenth of
 * the writes.
 */
const DEFAULT_INTERVALS = "1m";

/** Returns one message per violation of the app's environment contract. Messages name the key but never its value. */
export function findBackendEnvVariableErrors(service: "api" | "worker", env: ProcessEnv): string[] {
  const given = listServiceEnvEntries(service).flatMap(({ key, secret }): [string, EnvSource][] => {
    const value = env[key];
    return value === undefined ? [] : [[key, secret ? { from: "secret" } : { from: "value", value }]];
  });
  const contract = validateEnv(service, Object.fromEntries(given)).map((error) => {
    const value = env[error.slice(0, error.indexOf(" "))];
    return value === undefined
      ? error
      : error.replace(`"${value}"`, () => (value === "" ? "empty" : "set to something"));
  });
  const emptySecrets = listServiceEnvEntries(service)
    .filter(({ key, secret }) => secret && env[key] === "")
    .map(({ key }) => `${key} is empty: leave it out to unset it`);
  return [...contract, ...emptySecrets, ...findLabEnvViolations(env)];
}

function findLabEnvViolations(env: ProcessEnv): string[] {
  const errors: string[] = [];
  if (env.LAB_INGEST_INTERVAL_MS !== undefined && !/^[1-9]\d*$/.test(env.LAB_INGEST_INTERVAL_MS))
    errors.push('LAB_INGEST_INTERVAL_MS is set to something else than whole milliseconds; use for example "100"');
  if (env.LAB_FAULT !== undefined && !isBackendFault(env.LAB_FAULT))
    errors.push("LAB_FAULT is set to something unknown; use none, crash, unhealthy or half");
  if (env.LAB_SINK !== undefined && env.LAB_SINK !== "none")
    errors.push("LAB_SINK is set to something unknown; use none, or leave it out");
  return errors;
}

/**
 * Reads a service's settings from the environment.
 * @throws Error that lists every contract violation
 */
export function readBackendSettings(service: "api" | "worker", env: ProcessEnv): BackendSettings {
  const errors = findBackendEnvVariableErrors(service, env);
  if (errors.length > 0)
    throw new Error(`the environment breaks the app's contract:\n${errors.map((e) => `  ${e}`).join("\n")}`);
  const defaults = new Map(listServiceEnvEntries(service).map((entry) => [entry.key, entry.default]));
  const text = (key: string, fallback = ""): string => env[key] ?? defaults.get(key) ?? fallback;
  const number = (key: string, fallback = 0): number => Number(text(key, String(fallback)));
  return {
    convexUrl: text("CONVEX_URL").replace(/\/$/, ""),
    postgres: { url: text("TIMESCALE_URL"), connections: number("TIMESCALE_POOL_MAX") },
    inPostgres: {
      marketData: isEnvFlagEnabled(env[POSTGRES_STORAGE_FLAGS.marketData]),
      trading: isEnvFlagEnabled(env[POSTGRES_STORAGE_FLAGS.trading]),
    },
    apiToken: env.API_TOKEN,
    port: number("PORT", 8787),
    corsOrigin: text("CORS_ORIGIN", "*"),
    pairs: readPairsFromEnv(env),
    intervals: text("BINGX_MARKET_DATA_INTERVALS", DEFAULT_INTERVALS).split(","),
    exchange: {
      baseUrl: text("BINGX_BASE_URL", REAL_BINGX_URLS.rest).replace(/\/$/, ""),
      apiKey: env.BINGX_API_KEY,
      secretKey: env.BINGX_SECRET_KEY,
      recvWindow: number("BINGX_RECV_WINDOW"),
      timeoutMs: number("BINGX_HTTP_TIMEOUT_MS"),
    },
    webSocket: {
      enabled: text("BINGX_WS_ENABLED") === "true",
      url: text("BINGX_WS_URL", REAL_BINGX_URLS.webSocket),
      depthLevel: number("BINGX_WS_DEPTH_LEVEL", 5),
      flushMs: number("BINGX_WS_FLUSH_INTERVAL_MS", 1_000),
      reconnectMinMs: number("BINGX_WS_RECONNECT_MIN_MS", 1_000),
      reconnectMaxMs: number("BINGX_WS_RECONNECT_MAX_MS", 30_000),
    },
    rlService: { url: text("RL_SERVICE_URL").replace(/\/$/, ""), timeoutMs: number("RL_SERVICE_TIMEOUT_MS") },
    monitorIntervalMinutes: number("DATA_SOURCE_MONITOR_INTERVAL_MIN"),
    runTimeoutMinutes: number("INGESTION_RUN_TIMEOUT_MIN"),
    backfill: isEnvFlagEnabled(text("BINGX_MARKET_DATA_BACKFILL")),
    backfillBatches: number("DATA_GAP_HEAL_MAX_BATCHES"),
    opsReadTimeoutMs: number("OPS_READ_TIMEOUT_MS", 4_000),
    metricsPort: number("METRICS_PORT"),
    metricsPrefix: text("METRICS_PREFIX"),
    sink: env.LAB_SINK === "none" ? "none" : "convex",
    ingestIntervalMs: Number(env.LAB_INGEST_INTERVAL_MS ?? "100"),
    fault: isBackendFault(env.LAB_FAULT) ? env.LAB_FAULT : "none",
    version: env.GVFX_DOUBLE_VERSION ?? env.LAB_VERSION ?? "unknown",
  };
}

/**
 * Returns a unique name for this process. It has a random suffix, because two containers may share a host name and
 * process id.
 */
export function createUniqueProcessName(hostname: string, pid: number): string {
  return `${hostname}/${pid}/${randomBytes(2).toString("hex")}`;
}
