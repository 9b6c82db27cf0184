/** Validates `tuning`. Rejects variables that would keep a service from starting, or would run a scheduler twice. */
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import {
  buildEnvContract,
  listServiceEnvEntries,
  ENV_CONTRACT,
  FORBIDDEN_KEYS,
  findEnvValueError,
  WORKER_ONLY_KEYS,
} from "../../contracts/env";
import type { EnvEntry } from "../../contracts/env-entry";
import { ingestedPairs, hasPair } from "../../contracts/markets";
import type { AppService } from "../../contracts/services";
import type { Environment } from "../schema";
import type { ValidationFinding } from "./finding";

/** Environment variables that the platform sets itself, by service. `tuning` may not override them. */
const PLATFORM_KEYS: Readonly<Record<AppService, readonly string[]>> = {
  api: [
    "CONVEX_URL",
    "NODE_ENV",
    "PORT",
    "RL_SERVICE_URL",
    "MARKET_GOLD_PAIRS",
    "MARKET_CRYPTO_PAIRS",
    "BINGX_MARKET_DATA_PAIRS",
    "TIMESCALE_POOL_MAX",
    "DISABLE_TEST_DATA_IN_DB",
  ],
  worker: [
    "CONVEX_URL",
    "NODE_ENV",
    "RL_SERVICE_URL",
    "MARKET_GOLD_PAIRS",
    "MARKET_CRYPTO_PAIRS",
    "BINGX_MARKET_DATA_PAIRS",
    "BINGX_WS_ENABLED",
    "TIMESCALE_POOL_MAX",
    "METRICS_PORT",
    "DISABLE_TEST_DATA_IN_DB",
  ],
  frontend: ["API_BASE_URL", "NEXT_PUBLIC_MARKET_GOLD_PAIRS", "NEXT_PUBLIC_MARKET_CRYPTO_PAIRS"],
  "rl-service": ["RL_ENV", "RL_SERVICE_HOST", "RL_SERVICE_PORT"],
};

const LEARNING_PAIR = "RL_ONLINE_LEARNING_PAIR";
const appDefaultValue = (key: string): string => ENV_CONTRACT.find((entry) => entry.key === key)?.default ?? "";

export const SERVICE_BY_TUNING_SECTION = {
  api: "api",
  worker: "worker",
  frontend: "frontend",
  rlService: "rl-service",
} as const;

/** Returns why `tuning` may not give this value to the service, or undefined if it may. */
export function findTuningError(
  service: AppService,
  key: string,
  value: string,
  contract: readonly EnvEntry[] = ENV_CONTRACT,
): string | undefined {
  if (Object.hasOwn(FORBIDDEN_KEYS, key)) return `is forbidden: ${FORBIDDEN_KEYS[key]}`;
  const entry = listServiceEnvEntries(service, contract).find((e) => e.key === key);
  if (!entry) {
    const others = [...new Set(ENV_CONTRACT.filter((e) => e.key === key).flatMap((e) => e.services))];
    return others.length > 0
      ? `is not read by ${service}, only by ${others.join(" and ")}; move it there`
      : `is in no service's contract; correct the name (contracts/env-catalog.ts lists them), or declare a new setting: app: { settings: { ${key}: "string" } }`;
  }
  if (entry.secret) return "is a secret: store it with `gvfx secrets put`, never in an environment file";
  if (PLATFORM_KEYS[service].includes(key))
    return "is set by the platform from other fields of the environment; remove it";
  if (service !== "worker" && WORKER_ONLY_KEYS.has(key))
    return "is for the worker only: a second process with it would run the same scheduler twice; move it to tuning.worker";
  return findEnvValueError(entry, value);
}

/** Checks that the online learning pair is among the ingested pairs, as the app requires. */
export function validateOnlineLearningPair({
  markets,
  tuning,
}: Pick<Environment, "markets" | "tuning">): ValidationFinding[] {
  const ingested = ingestedPairs(markets);
  return (["api", "worker"] as const).flatMap((section) => {
    const pair = tuning[section][LEARNING_PAIR] ?? appDefaultValue(LEARNING_PAIR);
    return hasPair(ingested, pair)
      ? []
      : [
          {
            path: `tuning.${section}.${LEARNING_PAIR}`,
            message: `is "${pair}", which is not an ingested pair, so the app would not start`,
            example: ingested[0],
          },
        ];
  });
}

/** Checks that the API and the worker are configured to use the same database. */
export function validateApiAndWorkerUseSameDatabase({
  tuning: { api, worker },
}: Pick<Environment, "tuning">): ValidationFinding[] {
  return Object.values(POSTGRES_STORAGE_FLAGS).flatMap((key) =>
    isStoredInPostgres(api, key) === isStoredInPostgres(worker, key)
      ? []
      : [
          {
            path: `tuning.${api[key] === undefined ? "api" : "worker"}.${key}`,
            message:
              `is ${isStoredInPostgres(api, key) ? "on for the API and off for the worker" : "off for the API and on for the worker"}: ` +
              `they would use different stores; set both, or neither (then it is on)`,
            example: (api[key] ?? worker[key])!,
          },
        ],
  );
}

export function validateTuning({ tuning, app }: Pick<Environment, "tuning" | "app">): ValidationFinding[] {
  return Object.entries(SERVICE_BY_TUNING_SECTION).flatMap(([section, service]) =>
    Object.entries(tuning[section as keyof typeof SERVICE_BY_TUNING_SECTION]).flatMap(([key, value]) => {
      const message = findTuningError(service, key, value, buildEnvContract({ app }));
      const example = listServiceEnvEntries(service).find((e) => e.key === key)?.default ?? undefined;
      return message ? [{ path: `tuning.${section}.${key}`, message, example }] : [];
    }),
  );
}
