/**
 * Builds each app service's environment variables from platform values, the market catalog, tuning and secret
 * references.
 */
import { POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import {
  buildEnvContract,
  listServiceEnvEntries,
  type EnvSource,
  type EnvSpec,
  findUnsupportedReason,
  validateEnv,
  WORKER_ONLY_KEYS,
} from "../../contracts/env";
import { catalogBuildArguments, marketCatalogToEnvVars } from "../../contracts/markets";
import { listJobSecrets, buildSecretCatalog } from "../../contracts/secrets";
import { JOB_NAME_BY_APP_SERVICE, DEFAULT_PORTS, serviceName, type AppService } from "../../contracts/services";
import { MARKET_CATALOG_VARIABLE_PATH, getTuningVariablePath } from "../../contracts/variables";
import type { Environment } from "../../environments/schema";
import { ProblemError } from "../../contracts/problem";
import { TRADINGVIEW_COOKIES, usesBrowser } from "../../contracts/tradingview";

/** The file into which the API's and the worker's tasks render TradingView's cookies. */
export const COOKIES_PATH = "secrets/tradingview-cookies.json";

const TUNING_SECTION = { api: "api", worker: "worker", frontend: "frontend", "rl-service": "rlService" } as const;

/**
 * Returns a service's Consul DNS URL, `http://<service>.service.<domain>:<port>`, which does not depend on any one
 * node.
 */
export function serviceUrl(env: Environment, service: "api" | "frontend" | "rl-service" | "convex"): string {
  const port = {
    api: env.ports.api,
    frontend: env.ports.frontend,
    "rl-service": env.ports.rlService,
    convex: env.ports.convex,
  }[service];
  return `http://${serviceName(service)}.service.${env.consul.domain}:${port}`;
}

/**
 * Returns all environment variables of a service, validated against the app's contract.
 * @throws Error that lists every contract violation
 */
export function appEnvironment(env: Environment, service: AppService): EnvSpec {
  const spec: EnvSpec = {
    ...platformValues(env, service),
    ...variableSources(MARKET_CATALOG_VARIABLE_PATH, marketValues(env, service)),
    ...variableSources(getTuningVariablePath(service), getServiceTuningEnv(env, service)),
    ...secretSources(env, service),
    ...(usesBrowser(getServiceTuningEnv(env, service)) &&
      literalSources({ TRADINGVIEW_COOKIES_PATH: `/${COOKIES_PATH}` })),
  };
  for (const [key, value] of Object.entries(getServiceTuningEnv(env, service))) {
    const reason = findUnsupportedReason(key, value);
    if (reason)
      throw new ProblemError(
        "setting-unsupported",
        { service, key },
        `tuning.${TUNING_SECTION[service]}.${key} is not supported: ${reason}.\nFix: remove it`,
      );
  }
  const errors = validateEnv(service, spec, buildEnvContract(env));
  if (errors.length > 0)
    throw new Error(
      `the environment variables of ${service} do not meet the app's requirements:\n${errors.map((e) => `  ${e}`).join("\n")}`,
    );
  return spec;
}

/** Returns the items of the Nomad variable `gvfx/market`. */
export function marketVariableItems(env: Environment): Record<string, string> {
  return { ...marketCatalogToEnvVars(env.markets, env.markets.bingxOverride), ...catalogBuildArguments(env.markets) };
}

/**
 * Returns a service's settings from the environment's `tuning` section, which are stored as the items of a Nomad
 * variable.
 */
export function getServiceTuningEnv(env: Environment, service: AppService): Record<string, string> {
  return env.tuning[TUNING_SECTION[service]];
}

function marketValues(env: Environment, service: AppService): Record<string, string> {
  const read = new Set(listServiceEnvEntries(service).map((e) => e.key));
  return Object.fromEntries(Object.entries(marketVariableItems(env)).filter(([key]) => read.has(key)));
}

/**
 * Returns the environment variables that other backend jobs inherit from the API and the worker. Worker-only variables
 * are excluded.
 */
export function buildInheritedBackendEnv(env: Environment): Record<string, string> {
  const all = { ...backendValues(env), ...marketValues(env, "worker"), ...env.tuning.api, ...env.tuning.worker };
  return Object.fromEntries(Object.entries(all).filter(([key]) => !WORKER_ONLY_KEYS.has(key)));
}

function backendValues(env: Environment): Record<string, string> {
  return {
    NODE_ENV: "production",
    // The app refuses to start in production without DISABLE_TEST_DATA_IN_DB.
    DISABLE_TEST_DATA_IN_DB: "true",
    CONVEX_URL: serviceUrl(env, "convex"),
    RL_SERVICE_URL: serviceUrl(env, "rl-service"),
    TIMESCALE_POOL_MAX: String(env.dataPlane.postgres.appPool),
    ...Object.fromEntries(Object.values(POSTGRES_STORAGE_FLAGS).map((key) => [key, "true"])),
  };
}

function platformValues(env: Environment, service: AppService): EnvSpec {
  const backend = backendValues(env);
  switch (service) {
    case "api":
      return literalSources({ ...backend, PORT: String(DEFAULT_PORTS.api) });
    case "worker":
      return literalSources({ ...backend, BINGX_WS_ENABLED: "true", METRICS_PORT: String(WORKER_METRICS_PORT) });
    case "frontend":
      // Set the API's URL under both variable names, because different pages of the frontend read different names.
      return literalSources({ API_BASE_URL: serviceUrl(env, "api"), NEXT_PUBLIC_API_BASE_URL: serviceUrl(env, "api") });
    case "rl-service":
      return literalSources({
        RL_ENV: "production",
        RL_SERVICE_HOST: "0.0.0.0",
        RL_SERVICE_PORT: String(DEFAULT_PORTS.rlService),
      });
  }
}

/**
 * The worker's metrics port inside its container. The worker's wrapper process (runtime/worker-lease) scrapes it, and
 * serves the metrics along with its own.
 */
export const WORKER_METRICS_PORT = 9465;

function secretSources(env: Environment, service: AppService): EnvSpec {
  return Object.fromEntries(
    listJobSecrets(JOB_NAME_BY_APP_SERVICE[service], buildSecretCatalog(env))
      .filter(({ field }) => field !== TRADINGVIEW_COOKIES)
      .map((s) => [s.field, { from: "secret" } as EnvSource]),
  );
}

function literalSources(values: Record<string, string>): EnvSpec {
  return Object.fromEntries(Object.entries(values).map(([key, value]) => [key, { from: "value", value } as EnvSource]));
}

function variableSources(path: string, values: Record<string, string>): EnvSpec {
  return Object.fromEntries(
    Object.entries(values).map(([key, value]) => [key, { from: "variable", path, value } as EnvSource]),
  );
}
