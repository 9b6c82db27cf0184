import { expectTranscript } from "../../command/support/transcript";
import { acceptanceCommands } from "../../../scripts/health/acceptance/command";
import { combineCheckResults, runAcceptanceChecks, type CheckResult } from "../../../scripts/health/acceptance/result";
import { marketSectionChecks, type ExpectedMarketSectionState } from "../../../scripts/health/acceptance/sections";
import { AppDouble, TOKEN } from "./support/app-double";
import { saidBy } from "./support/outcome-matchers";

const signal = new AbortController().signal;
const CATALOG = { gold: ["XAUTUSDT", "PAXGUSDT"], crypto: ["BTC-USDT", "ETH-USDT"] };

let app: AppDouble;
beforeEach(async () => {
  app = await new AppDouble().start();
});
afterEach(() => app.close());

const checks = (expected: ExpectedMarketSectionState) =>
  marketSectionChecks({ expected, frontends: [app.url], apis: [app.url], token: TOKEN, catalog: CATALOG });
const sections = (expected: ExpectedMarketSectionState = "open") => runAcceptanceChecks(checks(expected), signal);
const failed = (checks: readonly CheckResult[]) =>
  checks.flatMap(({ id, outcome }) => (outcome.verdict === "fail" ? [id] : []));

/** Runs the command, and compares its output with the transcript's scene. */
async function scene(title: string, ...args: readonly string[]): Promise<void> {
  const sectionsOf = (_door: unknown, expected: ExpectedMarketSectionState) => Promise.resolve(checks(expected));
  const said = await saidBy(acceptanceCommands, ["sections", ...args], { sections: sectionsOf });
  expectTranscript("sections", args, said, [], title);
}

test("open market sections with the catalog's pairs pass, and closed sections pass with --expect closed", async () => {
  await scene("");
  app.sections = "closed";
  await scene("closed as they must be", "--expect", "closed");
});

test("detects a section that is open while it must be closed, or closed while it must be open", async () => {
  await scene("open while they must be closed", "--expect", "closed");
  app.sections = "closed";
  await scene("closed while they must be open");
});

test("the app's own 404 does not count as a closed section; an interrupted run is inconclusive", async () => {
  app.sections = "absent";
  await scene("an app that has no such page", "--expect", "closed");
  const found = await runAcceptanceChecks(checks("open"), AbortSignal.abort());
  expect(new Set(found.map(({ outcome }) => outcome.verdict))).toEqual(new Set(["inconclusive"]));
});

test.each([
  ["a pair is missing", "BTC-USDT"],
  ["one is too many", "BTC-USDT", "ETH-USDT", "DOGE-USDT"],
  ["the order is another", "ETH-USDT", "BTC-USDT"],
])("detects wrong pairs: %s", async (title, ...crypto) => {
  app.pairs = { ...app.pairs, crypto };
  app.pagePairs = CATALOG;
  await scene(title);
});

test("detects a page of an image that was built with other pairs", async () => {
  app.pagePairs = { ...CATALOG, gold: ["XAGUSDT"] };
  const checks = await sections();
  expect(failed(checks)).toEqual(["gold-route"]);
  expect(combineCheckResults(checks, "gvfx sections")).toMatchObject({
    verdict: "fail",
    detail: expect.stringMatching(/^1 of 6 .*XAUTUSDT/),
    fix: expect.stringMatching(/gvfx sections$/),
  });
});

test.each([
  ["lacks a pair that the app's defaults have", { ...CATALOG, crypto: ["BTC-USDT"] }, ["crypto-route"]],
  ["has a crypto pair under gold", { ...CATALOG, gold: [...CATALOG.gold, "BTC-USDT"] }, ["gold-route"]],
  ["has the sections swapped", { gold: CATALOG.crypto, crypto: CATALOG.gold }, ["gold-route", "crypto-route"]],
])("a route fails if the frontend's catalog %s", async (_, pagePairs, ids) => {
  app.pagePairs = pagePairs;
  expect(failed(await sections())).toEqual(ids);
});

test.each([
  ["is missing", { status: 404 }, "fail"],
  ["was built without a catalog", { body: 'f(p.env.NEXT_PUBLIC_MARKET_GOLD_PAIRS,["XAUTUSDT","PAXGUSDT"])' }, "fail"],
  ["only mentions the pairs", { body: 'let a=["XAUTUSDT","PAXGUSDT"]' }, "inconclusive"],
])("the route does not pass if the page's script %s", async (_, script, verdict) => {
  app.script = script;
  expect((await sections())[0]).toMatchObject({ id: "gold-route", outcome: { verdict } });
});

test.each([{ body: { data: [] } }, { body: { data: [{}] } }, { status: 502 }])(
  "detects that the candles of the last pair answer %j",
  async (answer) => {
    app.candles = { "ETH-USDT": answer };
    expect(failed(await sections())).toEqual(["crypto-candles"]);
  },
);

test("a section without an ingested pair gets no candle check, which would pass vacuously", () => {
  const options = { frontends: [app.url], apis: [app.url], token: TOKEN, catalog: CATALOG, ingested: ["BTC-USDT"] };
  const ids = marketSectionChecks({ ...options, expected: "open" }).map(({ id }) => id);
  expect(ids.filter((id) => id.endsWith("-candles"))).toEqual(["crypto-candles"]);
});
