import { ENV_RANGES } from "../../contracts/env-ranges";
import fc from "../support/properties";
import { ENV_CONTRACT, listServiceEnvEntries, validateEnv, WORKER_ONLY_KEYS, type EnvSpec } from "../../contracts/env";
import type { EnvKind } from "../../contracts/env-entry";
import { APP_SERVICES } from "../../contracts/services";

const value = (text: string) => ({ from: "value", value: text }) as const;
const secret = { from: "secret" } as const;
const worker: EnvSpec = { CONVEX_URL: value("http://gvfx-convex.service.consul:3210"), TIMESCALE_URL: secret };

test("validateEnv accepts a worker that has only its required environment variables", () => {
  expect(validateEnv("worker", worker)).toEqual([]);
});

test.each<[string, EnvSpec, string]>([
  ["a key that the contract lacks", { ...worker, NOPE: value("1") }, "NOPE"],
  ["a key of another service", { ...worker, CORS_ORIGIN: value("x") }, "CORS_ORIGIN"],
  ["a required key missing", { TIMESCALE_URL: secret }, "CONVEX_URL"],
  ["a required secret missing", { CONVEX_URL: worker.CONVEX_URL }, "TIMESCALE_URL"],
  ["a secret as plain value", { ...worker, BINGX_API_KEY: value("abc") }, "BINGX_API_KEY"],
  [
    "a secret from a variable",
    { ...worker, BINGX_API_KEY: { from: "variable", path: "x", value: "abc" } },
    "BINGX_API_KEY",
  ],
  [
    "a switch that production refuses",
    { ...worker, NODE_ENV: value("production"), DISABLE_TEST_DATA_IN_DB: value("true"), E2E_RUN: value("true") },
    "E2E_RUN",
  ],
  ["production with test data", { ...worker, NODE_ENV: value("production") }, "DISABLE_TEST_DATA_IN_DB"],
  [
    "an unknown enum value",
    { ...worker, RL_ONLINE_LEARNING_ROLLOUT_MODE: value("blue") },
    "RL_ONLINE_LEARNING_ROLLOUT_MODE .* shadow, canary, full",
  ],
])(
  "validateEnv reports one error, which names the variable, for a worker environment with %s",
  (_name, env, expected) => {
    expect(validateEnv("worker", env)).toEqual([expect.stringMatching(`^${expected}`)]);
  },
);

test("validateEnv rejects NEXT_PUBLIC_API_TOKEN for the frontend, even when it is supplied as a secret", () => {
  expect(validateEnv("frontend", { NEXT_PUBLIC_API_TOKEN: secret })).toEqual([
    expect.stringMatching("^NEXT_PUBLIC_API_TOKEN"),
  ]);
});

const WRONG: Readonly<Record<EnvKind, string[]>> = {
  url: ["", "localhost:9101", "/path", "http//x"],
  int: ["", "1.5", "abc", "1e3", "99999999999999999999"],
  number: ["", "abc", "1,5", "."],
  boolean: ["", "yes", "1", "TRUE"],
  csv: ["", "a, b", "a,,b", ","],
  enum: ["", "x"],
  string: [""],
};

test.each(ENV_CONTRACT.filter((e) => !e.secret).map((e) => [e.key, e] as const))(
  "validateEnv rejects values of the wrong type for the variable %s",
  (_key, entry) => {
    for (const wrong of WRONG[entry.kind]) {
      const errors = validateEnv(entry.services[0], { ...worker, [entry.key]: value(wrong) });
      expect(errors.some((error) => error.startsWith(`${entry.key} `))).toBe(true);
    }
  },
);

test.each([
  ["BINGX_WS_FLUSH_INTERVAL_MS", "0"],
  ["TRADINGVIEW_SCROLL_PAGES", "-1"],
  ["RL_ONLINE_LEARNING_MAX_DRAWDOWN", "1.2"],
  ["RL_ONLINE_LEARNING_INTERVAL", "5"],
])("%s=%s, with which the app does not start, is refused", (key, wrong) => {
  expect(validateEnv("worker", { ...worker, [key]: value(wrong) })).toEqual([
    expect.stringMatching(`^${key} .*"${wrong}"`),
  ]);
});

test("every variable with a range of allowed values is a known app variable, and has only one range", () => {
  const all = ENV_RANGES.flatMap(({ keys }) => keys);
  expect(all.filter((key) => !ENV_CONTRACT.some((entry) => entry.key === key))).toEqual([]);
  expect(new Set(all).size).toBe(all.length);
});

test("the default value of every app environment variable is valid for that variable's type", () => {
  for (const entry of ENV_CONTRACT.filter((e) => e.default !== null && e.default !== "" && !e.secret)) {
    const errors = validateEnv(entry.services[0], { [entry.key]: value(entry.default!) });
    expect(errors.filter((error) => error.startsWith(`${entry.key} `))).toEqual([]);
  }
});

test("WORKER_ONLY_KEYS includes the scheduler and market data WebSocket variables, and only variables that the worker reads", () => {
  expect(WORKER_ONLY_KEYS.has("BINGX_WS_ENABLED")).toBe(true);
  expect(WORKER_ONLY_KEYS.has("TRADINGVIEW_SYNC_INTERVAL_MIN")).toBe(true);
  for (const key of ["BINANCE_WS_ENABLED", "BINANCE_MARKET_DATA_ENABLED", "BINANCE_BACKFILL_ENABLED"])
    expect(WORKER_ONLY_KEYS.has(key)).toBe(true);
  for (const key of WORKER_ONLY_KEYS) expect(listServiceEnvEntries("worker").some((e) => e.key === key)).toBe(true);
});

test("validateEnv rejects toString, constructor and __proto__ as unknown variables", () => {
  for (const key of ["toString", "constructor", "__proto__"])
    expect(validateEnv("api", Object.fromEntries([[key, value("1")]]))).toContainEqual(
      expect.stringMatching(`^${key} .* api`),
    );
});

test("property: validateEnv rejects any unknown environment variable for every service", () => {
  fc.assert(
    fc.property(
      fc.constantFrom(...APP_SERVICES),
      fc.string().filter((key) => !ENV_CONTRACT.some((e) => e.key === key)),
      (service, key) =>
        validateEnv(service, Object.fromEntries([[key, value("1")]])).some((error) => error.startsWith(`${key} `)),
    ),
  );
});
