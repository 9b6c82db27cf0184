/**
 * The typed contract of the app's environment variables. `validateEnv` checks each job's variables at synth. Every
 * process of the app validates all keys at startup, so an invalid value would otherwise cause a crash loop.
 */
import { ENV_CATALOG } from "./env-catalog";
import { ENV_RANGES } from "./env-ranges";
import { APP_SERVICES, type AppService } from "./services";
import type { EnvEntry, EnvKind } from "./env-entry";

export const ENV_CONTRACT: readonly EnvEntry[] = ENV_CATALOG;

/** The part of an environment that adds variables to the contract. */
export interface EnvDeclarations {
  readonly app?: {
    readonly settings?: Readonly<Record<string, EnvKind>>;
    readonly secrets?: Readonly<Record<string, object>>;
  };
}

/** Returns ENV_CONTRACT plus an environment's `app.settings` and `app.secrets`. Built-in entries take precedence. */
export function buildEnvContract({ app }: EnvDeclarations): readonly EnvEntry[] {
  const declare = (key: string, kind: EnvKind, secret: boolean): EnvEntry => {
    const services = APP_SERVICES.filter(
      (service) => !listServiceEnvEntries(service).some((entry) => entry.key === key),
    );
    return { key, kind, secret, services, required: false, default: null };
  };
  return [
    ...ENV_CONTRACT,
    ...Object.keys(app?.secrets ?? {}).map((key) => declare(key, "string", true)),
    ...Object.entries(app?.settings ?? {}).map(([key, kind]) => declare(key, kind, false)),
  ];
}

/** Allowed values of each `enum` variable (backend/src/config/env.ts in the app). */
const ENUM_VALUES: Readonly<Record<string, readonly string[]>> = {
  RL_ONLINE_LEARNING_ROLLOUT_MODE: ["shadow", "canary", "full"],
};

/** Source of an environment variable's value. */
export type EnvSource =
  /** Literal text in the job specification; never for a secret. */
  | { readonly from: "value"; readonly value: string }
  /** Read from the secret store by the task itself, through its workload identity. */
  | { readonly from: "secret" }
  /** Read from a Nomad variable by the task's template. */
  | { readonly from: "variable"; readonly path: string; readonly value: string };

/** A job's environment variables: the source of each value, by variable name. */
export type EnvSpec = Readonly<Record<string, EnvSource>>;

/**
 * Variables that only the worker may receive, because they start a scheduler, a market data socket, polling or a
 * backfill, which would run twice if two processes had them. The worker's other variables (addresses, sizes) start
 * nothing, and are restricted only by the contract's `services`.
 */
export const WORKER_ONLY_KEYS: ReadonlySet<string> = new Set([
  "BINGX_WS_ENABLED",
  ...ENV_CONTRACT.filter(
    (e) => e.services.length === 1 && e.services[0] === "worker" && /_(INTERVAL_(MIN|SEC|MS)|ENABLED)$/.test(e.key),
  ).map((e) => e.key),
]);

/** Variables that no job may receive, each with the reason. */
export const FORBIDDEN_KEYS: Readonly<Record<string, string>> = {
  NEXT_PUBLIC_API_TOKEN: "Next.js inlines it into the browser bundle; the frontend's server adds API_TOKEN itself",
};

/** Environment variables that the app refuses to have enabled when NODE_ENV is production. */
export const REFUSED_IN_PRODUCTION: readonly string[] = [
  "E2E_RUN",
  "BINGX_MARKET_DATA_MOCK",
  "TRADINGVIEW_USE_HTML",
  "TRADINGVIEW_HTML_PATH",
  "TELEGRAM_MESSAGES_PATH",
];
const FALSE_VALUES = new Set(["", "0", "false", "no", "off"]);

/**
 * Returns why the Nomad jobs cannot support this value of an environment variable, although it works on a single host.
 * Returns undefined if it is supported.
 */
export function findUnsupportedReason(key: string, value: string): string | undefined {
  return key === "DATA_LAKE_RAW_ENABLED" && !FALSE_VALUES.has(value)
    ? "the app would write its raw data into the container, which no backup covers and each restart erases"
    : undefined;
}

/** Returns the contract entries of the environment variables that a service reads. */
export function listServiceEnvEntries(service: AppService, contract: readonly EnvEntry[] = ENV_CONTRACT): EnvEntry[] {
  return contract.filter((e) => e.services.includes(service));
}

const KIND_VALIDATORS: Readonly<Record<EnvKind, { readonly test: (v: string) => boolean; readonly expected: string }>> =
  {
    string: { test: (v) => v.length > 0, expected: "a non-empty string; omit the key to unset it" },
    url: { test: isUrl, expected: 'an absolute URL, for example "http://gvfx-api.service.consul:8787"' },
    int: {
      test: (v) => /^-?\d+$/.test(v) && Number.isSafeInteger(Number(v)),
      expected: 'a whole number, for example "30"',
    },
    number: { test: (v) => /^-?\d+(\.\d+)?$/.test(v), expected: 'a decimal number, for example "0.35"' },
    boolean: { test: (v) => v === "true" || v === "false", expected: '"true" or "false"' },
    csv: {
      test: (v) => v.split(",").every((part) => part.length > 0 && part.trim() === part),
      expected: 'a comma-separated list without spaces, for example "BTC-USDT,ETH-USDT"',
    },
    enum: { test: (v) => v.length > 0, expected: "one of the values that the app accepts" },
  };

function isUrl(value: string): boolean {
  try {
    return /^[a-z][a-z0-9]*:$/.test(new URL(value).protocol) && value.includes("://");
  } catch {
    return false;
  }
}

/** Returns an error message if `value` is invalid for the variable, or undefined if it is valid. */
export function findEnvValueError(entry: EnvEntry, value: string): string | undefined {
  const allowed = entry.kind === "enum" ? ENUM_VALUES[entry.key] : undefined;
  if (allowed) return allowed.includes(value) ? undefined : `is "${value}"; use one of ${allowed.join(", ")}`;
  const { test, expected } = KIND_VALIDATORS[entry.kind];
  if (!test(value)) return `is "${value}", which is not of kind ${entry.kind}; use ${expected}`;
  const range = ENV_RANGES.find(({ keys }) => keys.includes(entry.key));
  return !range || range.test(value)
    ? undefined
    : `is "${value}", which prevents the app from starting; use ${range.expected}`;
}

/** Returns all violations of the contract in a service's environment variables, or an empty list. */
export function validateEnv(service: AppService, env: EnvSpec, contract: readonly EnvEntry[] = ENV_CONTRACT): string[] {
  const entries = new Map(listServiceEnvEntries(service, contract).map((e) => [e.key, e]));
  const errors: string[] = [];
  for (const [key, source] of Object.entries(env)) {
    const entry = entries.get(key);
    if (Object.hasOwn(FORBIDDEN_KEYS, key)) errors.push(`${key} is forbidden: ${FORBIDDEN_KEYS[key]}; remove it`);
    else if (!entry)
      errors.push(
        `${key} is not in the contract of ${service}: the app would ignore it; remove it, or give it to a service that reads it (contracts/env-catalog.ts)`,
      );
    else if (entry.secret && source.from !== "secret")
      errors.push(
        `${key} is a secret and is given as plain ${source.from}: it would be readable in the job; use { from: "secret" }`,
      );
    else if (source.from !== "secret") {
      const error = findEnvValueError(entry, source.value);
      if (error) errors.push(`${key} ${error}`);
    }
  }
  for (const entry of entries.values()) {
    if (entry.required && !env[entry.key])
      errors.push(`${entry.key} is required by ${service} and missing: the app would not start; set it`);
  }
  return [...errors, ...productionErrors(env)];
}

function productionErrors(env: EnvSpec): string[] {
  const text = (key: string): string | undefined => {
    const source = env[key];
    return source && source.from !== "secret" ? source.value : undefined;
  };
  if (text("NODE_ENV") !== "production") return [];
  const errors = REFUSED_IN_PRODUCTION.filter((key) => text(key) !== undefined && !FALSE_VALUES.has(text(key)!)).map(
    (key) => `${key} is set while NODE_ENV is production: the app refuses to start; remove it`,
  );
  if (text("DISABLE_TEST_DATA_IN_DB") !== "true")
    errors.push(
      "DISABLE_TEST_DATA_IN_DB must be true while NODE_ENV is production: the app refuses to start otherwise",
    );
  return errors;
}
