/**
 * The frontend double's settings. It rejects values that violate the app's environment contract, whereas the app falls
 * back to defaults.
 */
import { listServiceEnvEntries, validateEnv, type EnvSource } from "../../../contracts/env";
import type { AppService } from "../../../contracts/services";

type ProcessEnv = Readonly<Record<string, string | undefined>>;

/** Returns one message per violation of the app's environment contract for a service. */
export function findEnvContractViolations(service: AppService, env: ProcessEnv): string[] {
  const given = listServiceEnvEntries(service).flatMap(({ key, secret }): [string, EnvSource][] => {
    const value = env[key];
    if (value === undefined) return [];
    return [[key, secret ? { from: "secret" } : { from: "value", value }]];
  });
  return validateEnv(service, Object.fromEntries(given));
}

export interface FrontendSettings {
  /** Upstream URL for /api/backend/*. If undefined, port 8787 of the requested host is used, as in the app. */
  readonly apiBaseUrl: string | undefined;
  readonly apiToken: string | undefined;
  /** Timeout of a proxied request, in milliseconds. @default 45000, as in the app */
  readonly proxyTimeoutMs: number;
  readonly goldPairs: readonly string[];
  readonly cryptoPairs: readonly string[];
}

/** Pairs that the app shows if it was built without a catalog (its frontend/src/config/marketCatalog.ts). */
export const DEFAULT_PAIRS = {
  gold: "XAUTUSDT,PAXGUSDT",
  crypto: "ALGO-USDT,BTC-USDT,ETH-USDT,SOL-USDT,XRP-USDT,BNB-USDT",
};

/**
 * Reads the frontend's settings from the environment.
 * @throws Error that lists every contract violation
 */
export function readFrontendSettings(env: ProcessEnv): FrontendSettings {
  const errors = findEnvContractViolations("frontend", env);
  if (errors.length > 0)
    throw new Error(`the environment breaks the app's contract:\n${errors.map((e) => `  ${e}`).join("\n")}`);
  return {
    apiBaseUrl: env.API_BASE_URL ?? env.NEXT_PUBLIC_API_BASE_URL,
    apiToken: env.API_TOKEN,
    proxyTimeoutMs: Number(env.BACKEND_PROXY_TIMEOUT_MS ?? env.API_PROXY_TIMEOUT_MS ?? "45000"),
    goldPairs: (env.NEXT_PUBLIC_MARKET_GOLD_PAIRS ?? DEFAULT_PAIRS.gold).split(","),
    cryptoPairs: (env.NEXT_PUBLIC_MARKET_CRYPTO_PAIRS ?? DEFAULT_PAIRS.crypto).split(","),
  };
}
