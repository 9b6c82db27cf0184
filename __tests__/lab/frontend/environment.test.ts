import { findEnvContractViolations, readFrontendSettings } from "../../../lab/doubles/frontend/environment";

describe("settings of the frontend's double", () => {
  it("has the app's defaults", () => {
    expect(readFrontendSettings({})).toEqual({
      apiBaseUrl: undefined,
      apiToken: undefined,
      proxyTimeoutMs: 45_000,
      goldPairs: ["XAUTUSDT", "PAXGUSDT"],
      cryptoPairs: ["ALGO-USDT", "BTC-USDT", "ETH-USDT", "SOL-USDT", "XRP-USDT", "BNB-USDT"],
    });
  });

  it("prefers API_BASE_URL to NEXT_PUBLIC_API_BASE_URL, and BACKEND_PROXY_TIMEOUT_MS to API_PROXY_TIMEOUT_MS", () => {
    const settings = readFrontendSettings({
      NEXT_PUBLIC_API_BASE_URL: "http://b:1",
      API_BASE_URL: "http://a:1",
      API_PROXY_TIMEOUT_MS: "2",
      BACKEND_PROXY_TIMEOUT_MS: "1",
    });
    expect(settings).toMatchObject({ apiBaseUrl: "http://a:1", proxyTimeoutMs: 1 });
    expect(readFrontendSettings({ NEXT_PUBLIC_API_BASE_URL: "http://b:1", API_PROXY_TIMEOUT_MS: "2" })).toMatchObject({
      apiBaseUrl: "http://b:1",
      proxyTimeoutMs: 2,
    });
  });

  it("refuses NEXT_PUBLIC_API_TOKEN, which browsers would see, and invalid variable values, all in one error", () => {
    expect(() =>
      readFrontendSettings({ NEXT_PUBLIC_API_TOKEN: "t", API_BASE_URL: "", BACKEND_PROXY_TIMEOUT_MS: "soon" }),
    ).toThrow(/API_BASE_URL is ""[\s\S]*BACKEND_PROXY_TIMEOUT_MS is "soon"[\s\S]*NEXT_PUBLIC_API_TOKEN is forbidden/);
  });

  it("validation ignores environment variables that the app's contract defines only for other services", () => {
    expect(findEnvContractViolations("frontend", { CONVEX_URL: "nonsense", PATH: "" })).toEqual([]);
    expect(findEnvContractViolations("api", { TIMESCALE_URL: "postgres://a/b" })).toEqual([
      expect.stringContaining("CONVEX_URL is required by api and missing"),
    ]);
  });
});
