import { execFileSync } from "node:child_process";
import { ingestedPairs, DEFAULT_CATALOG } from "../../../contracts/markets";
import { readBackendSettings } from "../../../lab/doubles/backend/settings";
import { formatEnvFile, buildLegacyEnvironment } from "../../../lab/doubles/legacy/environment";

const SECRET = "ab".repeat(32);

describe("env files of the legacy host's double", () => {
  it("are complete without any setting, and point every service URL at 127.0.0.1", () => {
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

  it("give the worker the settings with which it shifts candles and never refreshes funding", () => {
    const { backend } = buildLegacyEnvironment({}, SECRET);
    expect(readBackendSettings("worker", backend)).toMatchObject({ backfill: true, webSocket: { enabled: true } });
  });

  it("route LEGACY_ENV_* according to the contracts; unknown keys go to the backend", () => {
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

  it("move every process, and its callers, to the ports that it is given", () => {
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

  it("are refused with an invalid port", () => {
    for (const given of ["", "0", "8787x", "65535"])
      expect(() => buildLegacyEnvironment({ LEGACY_PORT_API: given }, SECRET)).toThrow(
        /LEGACY_PORT_API is ".*": it must be a port, 1 to 65534/,
      );
  });

  it("are refused when a process would not start with them", () => {
    expect(() =>
      buildLegacyEnvironment({ LEGACY_ENV_CONVEX_URL: "nowhere", LEGACY_ENV_NEXT_PUBLIC_API_TOKEN: "t" }, SECRET),
    ).toThrow(
      /api: CONVEX_URL is "nowhere"[\s\S]*worker: CONVEX_URL is "nowhere"[\s\S]*frontend: NEXT_PUBLIC_API_TOKEN is forbidden/,
    );
  });

  it("give bash exactly the values that were set", () => {
    const value = "a 'quoted' $HOME `id` \\ \"text\"";
    expect(execFileSync("bash", ["-c", `${formatEnvFile({ KEY: value })}printf %s "$KEY"`], { encoding: "utf8" })).toBe(
      value,
    );
  });
});
