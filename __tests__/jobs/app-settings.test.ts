/** Settings that worked on legacy either work on the platform, or are refused by name. */
import { haproxyConfig } from "../../constructs/gateway/haproxy";
import { appEnvironment, marketVariableItems } from "../../constructs/jobs/app-environment";
import { requestTimeouts } from "../../environments/request-timeouts";
import { listEnvironmentWarnings } from "../../environments/warnings";
import { findSettingsWithMissingFiles } from "../../runtime/app-preload/missing-files";
import { listChromiumBuildArguments } from "../../scripts/deploy/images/build";
import { SecretValueSource } from "../../scripts/keys/secrets/value-source";
import { checkTradingModelsLoadable } from "../../migration/cutover/adapters/models";
import { compareSettings } from "../../scripts/systems/legacy/settings/compare";
import { problem } from "../command/support/problem";
import { environment } from "./support/example-environment";

const tuned = (tuning: Partial<typeof environment.tuning>) => ({
  ...environment,
  tuning: { ...environment.tuning, ...tuning },
});
const compare = (legacy: Record<string, string>) => compareSettings(legacy, environment, { partial: true });

test("the pair Gold-USDT is listed in the gold market, but its data is ingested only if bingxOverride names it, which causes a warning", () => {
  const { MARKET_GOLD_PAIRS, BINGX_MARKET_DATA_PAIRS } = marketVariableItems(environment);
  expect([MARKET_GOLD_PAIRS, BINGX_MARKET_DATA_PAIRS].map((pairs) => pairs.includes("Gold-USDT"))).toEqual([
    true,
    false,
  ]);
  expect(compare({ MARKET_GOLD_PAIRS, BINGX_MARKET_DATA_PAIRS: `Gold-USDT,${BINGX_MARKET_DATA_PAIRS}` })).toEqual([]);
  const restored = { ...environment, markets: { ...environment.markets, bingxOverride: ["Gold-USDT", "XAUTUSDT"] } };
  expect(marketVariableItems(restored).BINGX_MARKET_DATA_PAIRS).toBe("Gold-USDT,XAUTUSDT");
  expect([environment, restored].map((env) => listEnvironmentWarnings(env).length)).toEqual([0, 1]);
});

test.each([
  [11, {}, undefined],
  [12, {}, /^12 pairs with 18 topics each need 216 .* 200\..* at most 11 pairs.* at most 12 intervals/],
  [10, { BINGX_WS_INCLUDE_BOOK_TICKER: "true", BINGX_WS_INCLUDE_LAST_PRICE: "true" }, undefined],
  [11, { BINGX_WS_INCLUDE_LAST_PRICE: "true" }, /need 209 .* at most 10 pairs.*BINGX_WS_INCLUDE_LAST_PRICE$/],
  [11, { BINGX_WS_INCLUDE_LAST_PRICE: "false" }, undefined],
  [33, { BINGX_MARKET_DATA_INTERVALS: "1m,1h" }, undefined],
  [41, { BINGX_MARKET_DATA_INTERVALS: "1m" }, /need 205 .* at most 40 pairs \(markets\)$/],
  [12, { BINGX_WS_ENABLED: "false" }, undefined],
])(
  "%i trading pairs with the worker settings %j get a warning only if they exceed the exchange WebSocket's topic limit",
  (count, worker, warning) => {
    const markets = { gold: [], crypto: Array.from({ length: count }, (_, at) => `COIN${at}-USDT`) };
    expect(
      listEnvironmentWarnings({ ...tuned({ worker }), markets }).map(({ what, fix }) => `${what}. ${fix}`),
    ).toEqual(warning ? [expect.stringMatching(warning)] : []);
  },
);

test("the gateway's timeouts are derived from the app's timeout settings, and the connection drain time is capped at 29 minutes for Nomad", () => {
  const env = tuned({ frontend: { BACKEND_PROXY_TIMEOUT_MS: "90500" }, worker: { RL_SERVICE_TIMEOUT_MS: "5400000" } });
  expect(haproxyConfig(env)).toContain("  timeout server 95500ms\n");
  expect(haproxyConfig(env)).toContain(
    "set-timeout server 5400000ms if { method POST } { path -m reg ^/training/run$ }",
  );
  expect(String(requestTimeouts(env).drain)).toBe("29m");
});

test("the setting DATA_LAKE_RAW_ENABLED=true is refused, and is reported as unsupported when the legacy .env file sets it", () => {
  const worker = { DATA_LAKE_RAW_ENABLED: "true" };
  expect(() => appEnvironment(tuned({ worker }), "worker")).toThrow(
    problem("setting-unsupported", { key: "DATA_LAKE_RAW_ENABLED" }),
  );
  expect(compare(worker)).toMatchObject([{ obstacle: "unsupported" }]);
});

test.each<Record<string, string>>([{ TRADINGVIEW_USE_BROWSER: "true" }, { TRADINGVIEW_COOKIES_PATH: "cookies.json" }])(
  "the worker setting %j adds Chromium to the image build and sets the cookies path, and is reported if the image has no browser",
  (worker) => {
    expect([environment, tuned({ worker })].map(listChromiumBuildArguments)).toEqual([
      [],
      ["--build-arg", "BROWSER=chromium"],
    ]);
    expect(appEnvironment(tuned({ worker }), "worker").TRADINGVIEW_COOKIES_PATH).toEqual({
      from: "value",
      value: "/secrets/tradingview-cookies.json",
    });
    expect(appEnvironment(environment, "worker")).not.toHaveProperty("TRADINGVIEW_COOKIES_PATH");
    expect([true, false].map((exists) => Object.keys(findSettingsWithMissingFiles(worker, () => exists)))).toEqual([
      [],
      ["TRADINGVIEW_USE_BROWSER"],
    ]);
  },
);

test("a TradingView cookies file is stored without its local storage entries, and text that is not a cookies file is refused", async () => {
  const read = (text: string) =>
    new SecretValueSource({ readFile: () => text }, {}).value("TRADINGVIEW_COOKIES", { file: "f" });
  const cookies = [{ name: "sessionid", value: "v", domain: "example.com", path: "/" }];
  expect(await read(JSON.stringify({ cookies, origins: [{}] }, null, 2))).toBe(JSON.stringify({ cookies }));
  expect(await read(JSON.stringify(cookies))).toBe(JSON.stringify(cookies));
  await expect(read("sessionid=v")).rejects.toThrow(problem("cookies-invalid"));
});

test.each([
  ["promoted", "stopped", "fail"],
  ["retired", "paused", "fail"],
  ["retired", "stopped", "pass"],
])(
  "the check that trading models can be loaded, given a %s model at a file:// URI that a %s run uses, has the verdict %s",
  async (status, run, verdict) => {
    const versions = [
      { id: "new", status: "draft" },
      { id: "old", status, artifact_uri: "file:///models/a.zip" },
    ];
    const outcome = await checkTradingModelsLoadable(async (path) =>
      path.endsWith("runs") ? [{ status: run, agent_version_id: "old" }] : versions,
    );
    expect(outcome).toMatchObject({ verdict, detail: expect.stringContaining("file:///models/a.zip") });
  },
);
