/**
 * Tests the doubles' environment validation: it follows the app's contract, and reports all errors at once, without
 * values.
 */
import { allPairs, DEFAULT_CATALOG } from "../../../contracts/markets";
import {
  readBackendSettings,
  findBackendEnvVariableErrors,
  createUniqueProcessName,
} from "../../../lab/doubles/backend/settings";
import {
  findPair,
  groupPairsBySymbol,
  readPairsFromEnv,
  omitAliasPairs,
  exchangeSymbol,
} from "../../../lab/doubles/backend/pairs";
import { MINIMAL_ENV } from "./support/api-double";

test("the backend double reports all invalid environment variables at once, by name and without their values", () => {
  const errors = findBackendEnvVariableErrors("worker", {
    NODE_ENV: "production",
    BINGX_WS_URL: "hunter2",
    BINGX_WS_FLUSH_INTERVAL_MS: "soon",
    METRICS_PORT: "",
    LAB_FAULT: "loud",
    BINGX_API_KEY: "",
    E2E_RUN: "true",
  });
  for (const key of [
    "CONVEX_URL",
    "TIMESCALE_URL",
    "BINGX_WS_URL",
    "BINGX_WS_FLUSH_INTERVAL_MS",
    "METRICS_PORT",
    "DISABLE_TEST_DATA_IN_DB",
    "E2E_RUN",
    "LAB_FAULT",
    "BINGX_API_KEY",
  ])
    expect(errors.filter((error) => error.startsWith(`${key} `))).toHaveLength(1);
  expect(errors.join("\n")).not.toMatch(/hunter2|soon|loud/);
});

test("an environment variable's error message stays readable when the redacted value (here 'is') is also a word of the message", () => {
  expect(findBackendEnvVariableErrors("api", { ...MINIMAL_ENV, PORT: "is" }).join()).toMatch(
    /^PORT is set to something, which is not of kind int; use a whole number/,
  );
});

test("the environment variables that the API and worker jobs set pass the backend double's validation", () => {
  const production = {
    NODE_ENV: "production",
    DISABLE_TEST_DATA_IN_DB: "true",
    TIMESCALE_POOL_MAX: "4",
    ...MINIMAL_ENV,
  };
  expect(
    findBackendEnvVariableErrors("api", {
      ...production,
      PORT: "8787",
      CORS_ORIGIN: "http://f:3000",
      OPS_READ_TIMEOUT_MS: "4000",
    }),
  ).toEqual([]);
  expect(
    findBackendEnvVariableErrors("worker", { ...production, BINGX_WS_ENABLED: "true", METRICS_PORT: "9464" }),
  ).toEqual([]);
});

test("unset environment variables get the same defaults in the backend double as in the app", () => {
  expect(readBackendSettings("worker", MINIMAL_ENV)).toMatchObject({
    pairs: allPairs(DEFAULT_CATALOG),
    webSocket: { enabled: true, flushMs: 1000, depthLevel: 5 },
    metricsPort: 0,
    metricsPrefix: "gvfx_",
    ingestIntervalMs: 100,
    fault: "none",
  });
  expect(readBackendSettings("api", { ...MINIMAL_ENV, RL_SERVICE_TIMEOUT_MS: "1200000" })).toMatchObject({
    port: 8787,
    corsOrigin: "*",
    rlService: { timeoutMs: 1_200_000 },
    backfillBatches: 10,
  });
});

test("pairs are parsed and mapped to exchange symbols as in the app", () => {
  expect(["Gold-USDT", "XAUTUSDT", "PAXGUSDT", "ALGO-USDT", "btcusdt"].map(exchangeSymbol)).toEqual([
    "XAUT-USDT",
    "XAUT-USDT",
    "PAXG-USDT",
    "ALGO-USDT",
    "BTC-USDT",
  ]);
  expect(readPairsFromEnv({ MARKET_GOLD_PAIRS: "XAUTUSDT", MARKET_CRYPTO_PAIRS: "BTC-USDT, ETH-USDT" })).toEqual([
    "XAUTUSDT",
    "BTC-USDT",
    "ETH-USDT",
  ]);
  expect(findPair("btcusdt", ["ETH-USDT", "BTC-USDT"])).toBe("BTC-USDT");
  expect(findPair("Gold-USDT", ["Gold-USDT", "XAUTUSDT"])).toBe("XAUTUSDT");
  expect(omitAliasPairs(["Gold-USDT", "XAUTUSDT", "PAXGUSDT"])).toEqual(["XAUTUSDT", "PAXGUSDT"]);
  expect(groupPairsBySymbol(["Gold-USDT", "XAUTUSDT"])).toEqual(new Map([["XAUT-USDT", ["Gold-USDT", "XAUTUSDT"]]]));
});

test("generated process names differ even for the same hostname and PID", () => {
  expect(new Set(Array.from({ length: 20 }, () => createUniqueProcessName("host", 7))).size).toBeGreaterThan(1);
});
