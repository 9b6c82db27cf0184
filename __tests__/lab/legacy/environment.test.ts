import { execFileSync } from "node:child_process";
import { ingestedPairs, DEFAULT_CATALOG } from "../../../contracts/markets";
import { readBackendSettings } from "../../../lab/doubles/backend/settings";
import { formatEnvFile, buildLegacyEnvironment } from "../../../lab/doubles/legacy/environment";

const SECRET = "ab".repeat(32);

describe("env files of the legacy host's double", () => {
  it("are generated from defaults when no variable is set, and point every service URL at 127.0.0.1", () => {
    const { backend, frontend, convex } = buildLegacyEnvironment({ PATH: "/bin" }, SECRET);
    expect(backend).toMatchObject({
      CONVEX_URL: "http://127.0.0.1:3210",
      RL_SERVICE_URL: "http://127.0.0.1:9101",
      BINGX_MARKET_DATA_PAIRS: ingestedPairs(DEFAULT_CATALOG).join(","),
    });
    expect(
      Object.entries(backend)
        .filter(([, value]) => value.includes("://"))
        .map(([, value]) => new URL(value).hostname),
    ).toEqual(Array(5).fill("127.0.0.1"));
    expect(frontend).toEqual({
      API_BASE_URL: "http://127.0.0.1:8787",
      NEXT_PUBLIC_MARKET_GOLD_PAIRS: DEFAULT_CATALOG.gold.join(","),
      NEXT_PUBLIC_MARKET_CRYPTO_PAIRS: DEFAULT_CATALOG.crypto.join(","),
    });
    expect(convex).toEqual({
      INSTANCE_NAME: "legacy",
      INSTANCE_SECRET: SECRET,
      CONVEX_CLOUD_ORIGIN: "http://127.0.0.1:3210",
    });
  });

  it("turn on backfill and the WebSocket stream by default, the settings that trigger the app's candle and funding rate bugs", () => {
    const { backend } = buildLegacyEnvironment({}, SECRET);
    expect(readBackendSettings("worker", backend)).toMatchObject({ backfill: true, webSocket: { enabled: true } });
  });

  it("each LEGACY_ENV_* variable goes to the env files of the services that use it, and an unknown one goes to the backend's", () => {
    const { backend, frontend, convex } = buildLegacyEnvironment(
      {
        LEGACY_ENV_API_TOKEN: "t",
        LEGACY_ENV_BINGX_BASE_URL: "http://exchange:8080",
        LEGACY_ENV_BACKEND_PROXY_TIMEOUT_MS: "1000",
        LEGACY_ENV_DOUBLE_LOAD_MS: "10",
        LEGACY_CONVEX_ENV_INSTANCE_NAME: "old",
      },
      SECRET,
    );
    expect(backend).toMatchObject({ API_TOKEN: "t", BINGX_BASE_URL: "http://exchange:8080", DOUBLE_LOAD_MS: "10" });
    expect(backend).not.toHaveProperty("BACKEND_PROXY_TIMEOUT_MS");
    expect(frontend).toMatchObject({ API_TOKEN: "t", BACKEND_PROXY_TIMEOUT_MS: "1000" });
    expect(frontend).not.toHaveProperty("BINGX_BASE_URL");
    expect(convex).toMatchObject({ INSTANCE_NAME: "old" });
  });

  it("LEGACY_PORT_* variables set each process's port, and the URLs by which the other processes reach it", () => {
    const { backend, frontend, convex } = buildLegacyEnvironment(
      {
        LEGACY_PORT_FRONTEND: "13000",
        LEGACY_PORT_API: "18787",
        LEGACY_PORT_RL_SERVICE: "19101",
        LEGACY_PORT_CONVEX: "13210",
      },
      SECRET,
    );
    expect(backend).toMatchObject({
      PORT: "18787",
      RL_SERVICE_PORT: "19101",
      RL_SERVICE_URL: "http://127.0.0.1:19101",
      CONVEX_URL: "http://127.0.0.1:13210",
    });
    expect(frontend).toMatchObject({ PORT: "13000", API_BASE_URL: "http://127.0.0.1:18787" });
    expect(convex).toMatchObject({
      DOUBLE_API_PORT: "13210",
      DOUBLE_SITE_PORT: "13211",
      CONVEX_CLOUD_ORIGIN: "http://127.0.0.1:13210",
    });
  });

  it("generating the files fails if LEGACY_PORT_API is not a port from 1 to 65534", () => {
    for (const given of ["", "0", "8787x", "65535"])
      expect(() => buildLegacyEnvironment({ LEGACY_PORT_API: given }, SECRET)).toThrow(
        /LEGACY_PORT_API is ".*": it must be a port, 1 to 65534/,
      );
  });

  it("generating the files fails, with each service's errors, if a variable would keep the API, worker or frontend from starting", () => {
    expect(() =>
      buildLegacyEnvironment({ LEGACY_ENV_CONVEX_URL: "nowhere", LEGACY_ENV_NEXT_PUBLIC_API_TOKEN: "t" }, SECRET),
    ).toThrow(
      /api: CONVEX_URL is "nowhere"[\s\S]*worker: CONVEX_URL is "nowhere"[\s\S]*frontend: NEXT_PUBLIC_API_TOKEN is forbidden/,
    );
  });

  it("values with quotes, $ and backticks are quoted so that bash reads them back unchanged", () => {
    const value = "a 'quoted' $HOME `id` \\ \"text\"";
    expect(execFileSync("bash", ["-c", `${formatEnvFile({ KEY: value })}printf %s "$KEY"`], { encoding: "utf8" })).toBe(
      value,
    );
  });
});
