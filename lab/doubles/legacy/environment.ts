/**
 * Builds the legacy checkout's env files from the container's environment: LEGACY_ENV_<KEY> for the app,
 * LEGACY_CONVEX_ENV_<KEY> for Convex, and LEGACY_PORT_<PROCESS> for ports.
 */
import { POSTGRES_STORAGE_FLAGS } from "../../../contracts/app-store";
import { APP_SERVICES, DEFAULT_PORTS } from "../../../contracts/services";
import { catalogBuildArguments, marketCatalogToEnvVars, DEFAULT_CATALOG } from "../../../contracts/markets";
import { listServiceEnvEntries } from "../../../contracts/env";
import { findEnvContractViolations } from "../frontend/environment";

type EnvValues = Readonly<Record<string, string>>;

const APP_PREFIX = "LEGACY_ENV_";
const CONVEX_PREFIX = "LEGACY_CONVEX_ENV_";

/** Contents of the env files of the legacy host's processes. */
interface LegacyEnvFileContents {
  /** Variables of backend/.env, shared by the API, the worker and the RL service. */
  readonly backend: EnvValues;
  /** Variables of frontend/.env.local. */
  readonly frontend: EnvValues;
  /** Variables of convex/.env. */
  readonly convex: EnvValues;
}

/** For each process, the container variable that overrides its port, and its default port. */
const PORT_SETTINGS = {
  frontend: ["LEGACY_PORT_FRONTEND", DEFAULT_PORTS.frontend],
  api: ["LEGACY_PORT_API", DEFAULT_PORTS.api],
  rlService: ["LEGACY_PORT_RL_SERVICE", DEFAULT_PORTS.rlService],
  convex: ["LEGACY_PORT_CONVEX", DEFAULT_PORTS.convex],
} as const;

const localhostUrl = (port: number): string => `http://127.0.0.1:${port}`;

const BACKEND_DEFAULTS: EnvValues = {
  NODE_ENV: "production",
  DISABLE_TEST_DATA_IN_DB: "true",
  TIMESCALE_URL: "postgres://legacy@127.0.0.1:5433/legacy",
  ...Object.fromEntries(Object.values(POSTGRES_STORAGE_FLAGS).map((key) => [key, "true"])),
  // Must equal the Nomad worker's interval in the lab: the guardian detects a second worker only if both run the data
  // source monitor at the same interval.
  DATA_SOURCE_MONITOR_INTERVAL_MIN: "1",
  BINGX_WS_ENABLED: "true",
  // Set explicitly, because the app defaults to the real exchange.
  BINGX_BASE_URL: "http://127.0.0.1:8080",
  BINGX_WS_URL: "ws://127.0.0.1:8080/ws",
  ...marketCatalogToEnvVars(DEFAULT_CATALOG),
};

/**
 * Distributes the container's environment variables among the env files.
 * @param secret Convex instance secret (64 hex digits), used unless the container sets one
 * @throws Error that lists every violation of the app's contract
 */
export function buildLegacyEnvironment(
  container: Readonly<Record<string, string | undefined>>,
  secret: string,
): LegacyEnvFileContents {
  const app = extractPrefixedVariables(container, APP_PREFIX);
  const port = ([variable, defaultPort]: (typeof PORT_SETTINGS)[keyof typeof PORT_SETTINGS]): number => {
    const number = Number(container[variable] ?? defaultPort);
    if (!Number.isInteger(number) || number < 1 || number > 65_534)
      throw new Error(`${variable} is ${JSON.stringify(container[variable])}: it must be a port, 1 to 65534`);
    return number;
  };
  const ports = {
    frontend: port(PORT_SETTINGS.frontend),
    api: port(PORT_SETTINGS.api),
    rlService: port(PORT_SETTINGS.rlService),
    convex: port(PORT_SETTINGS.convex),
  };
  const portOverride = (key: string, [variable]: readonly [string, number], value: number): EnvValues =>
    container[variable] === undefined ? {} : { [key]: String(value) };
  const frontendKeys = new Set(listServiceEnvEntries("frontend").map((e) => e.key));
  const backendKeys = new Set(
    APP_SERVICES.filter((s) => s !== "frontend").flatMap((s) => listServiceEnvEntries(s).map((e) => e.key)),
  );
  const pick = (belongs: (key: string) => boolean): EnvValues =>
    Object.fromEntries(Object.entries(app).filter(([key]) => belongs(key)));
  const environment = {
    // A variable that is in none of the app's environment contracts is a setting of a test double, so it goes to
    // backend/.env, which the doubles read.
    backend: {
      ...BACKEND_DEFAULTS,
      CONVEX_URL: localhostUrl(ports.convex),
      RL_SERVICE_URL: localhostUrl(ports.rlService),
      ...portOverride("PORT", PORT_SETTINGS.api, ports.api),
      ...portOverride("RL_SERVICE_PORT", PORT_SETTINGS.rlService, ports.rlService),
      ...pick((key) => backendKeys.has(key) || !frontendKeys.has(key)),
    },
    frontend: {
      API_BASE_URL: localhostUrl(ports.api),
      ...catalogBuildArguments(DEFAULT_CATALOG),
      ...portOverride("PORT", PORT_SETTINGS.frontend, ports.frontend),
      ...pick((key) => frontendKeys.has(key)),
    },
    convex: {
      INSTANCE_NAME: "legacy",
      INSTANCE_SECRET: secret,
      CONVEX_CLOUD_ORIGIN: localhostUrl(ports.convex),
      ...portOverride("DOUBLE_API_PORT", PORT_SETTINGS.convex, ports.convex),
      ...portOverride("DOUBLE_SITE_PORT", PORT_SETTINGS.convex, ports.convex + 1),
      ...extractPrefixedVariables(container, CONVEX_PREFIX),
    },
  };
  const errors = APP_SERVICES.flatMap((service) =>
    findEnvContractViolations(service, service === "frontend" ? environment.frontend : environment.backend).map(
      (e) => `${service}: ${e}`,
    ),
  );
  if (errors.length > 0)
    throw new Error(
      `${APP_PREFIX}* breaks the app's contract, so the processes would not start:\n${errors.map((e) => `  ${e}`).join("\n")}`,
    );
  return environment;
}

/** Formats variables as an env file that bash can source, one per line. */
export function formatEnvFile(values: EnvValues): string {
  return Object.entries(values)
    .map(([key, value]) => `${key}='${value.replaceAll("'", `'\\''`)}'\n`)
    .join("");
}

function extractPrefixedVariables(container: Readonly<Record<string, string | undefined>>, prefix: string): EnvValues {
  return Object.fromEntries(
    Object.entries(container).flatMap(([key, value]) =>
      key.startsWith(prefix) && value !== undefined ? [[key.slice(prefix.length), value]] : [],
    ),
  );
}
