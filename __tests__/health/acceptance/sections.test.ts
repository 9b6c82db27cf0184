import { expectTranscript } from "../../command/support/transcript";
import { acceptanceCommands } from "../../../scripts/health/acceptance/command";
import { runAcceptanceChecks, type CheckResult } from "../../../scripts/health/acceptance/result";
import { combineCheckResults } from "../../../migration/cutover/combine-checks";
import {
  createGoldAndCryptoPageChecks,
  type ExpectedGoldAndCryptoPageState,
} from "../../../scripts/health/acceptance/sections";
import { AppDouble, TOKEN } from "./support/app-double";
import { saidBy } from "./support/outcome-matchers";

const signal = new AbortController().signal;
const CATALOG = { gold: ["XAUTUSDT", "PAXGUSDT"], crypto: ["BTC-USDT", "ETH-USDT"] };

let app: AppDouble;
beforeEach(async () => {
  app = await new AppDouble().start();
});
afterEach(() => app.close());

const checks = (expected: ExpectedGoldAndCryptoPageState) =>
  createGoldAndCryptoPageChecks({ expected, frontends: [app.url], apis: [app.url], token: TOKEN, catalog: CATALOG });
const sections = (expected: ExpectedGoldAndCryptoPageState = "open") => runAcceptanceChecks(checks(expected), signal);
const failed = (checks: readonly CheckResult[]) =>
  checks.flatMap(({ id, outcome }) => (outcome.verdict === "fail" ? [id] : []));

/** Runs the command, and compares its output with the transcript's scene. */
async function scene(title: string, ...args: readonly string[]): Promise<void> {
  const sectionsOf = (_door: unknown, expected: ExpectedGoldAndCryptoPageState) => Promise.resolve(checks(expected));
  const said = await saidBy(acceptanceCommands, ["sections", ...args], { sections: sectionsOf });
  expectTranscript("sections", args, said, [], title);
}

test("the sections check passes when the market pages serve the configured trading pairs, or are closed and --expect closed is given", async () => {
  await scene("");
  app.sections = "closed";
  await scene("closed as they must be", "--expect", "closed");
});

test("the check fails if a market section is reachable when it should be closed, or closed when it should be reachable", async () => {
  await scene("open while they must be closed", "--expect", "closed");
  app.sections = "closed";
  await scene("closed while they must be open");
});

test("a 404 from the app itself is not accepted as proof that a market section is closed; an interrupted check is inconclusive", async () => {
  app.sections = "absent";
  await scene("an app that has no such page", "--expect", "closed");
  const found = await runAcceptanceChecks(checks("open"), AbortSignal.abort());
  expect(new Set(found.map(({ outcome }) => outcome.verdict))).toEqual(new Set(["inconclusive"]));
});

test.each([
  ["a pair is missing", "BTC-USDT"],
  ["one is too many", "BTC-USDT", "ETH-USDT", "DOGE-USDT"],
  ["the order is another", "ETH-USDT", "BTC-USDT"],
])("the check fails if the app's trading pairs differ from the market catalog: %s", async (title, ...crypto) => {
  app.pairs = { ...app.pairs, crypto };
  app.pagePairs = CATALOG;
  await scene(title);
});

test("a market section's route check fails if the frontend image was built with trading pairs that differ from the catalog", async () => {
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
])(
  "a market section's route check fails if the list of trading pairs built into the frontend %s",
  async (_, pagePairs, ids) => {
    app.pagePairs = pagePairs;
    expect(failed(await sections())).toEqual(ids);
  },
);

test.each([
  ["is missing", { status: 404 }, "fail"],
  ["was built without a catalog", { body: 'f(p.env.NEXT_PUBLIC_MARKET_GOLD_PAIRS,["XAUTUSDT","PAXGUSDT"])' }, "fail"],
  ["only mentions the pairs", { body: 'let a=["XAUTUSDT","PAXGUSDT"]' }, "inconclusive"],
])("a market section's route check does not pass if the page's JavaScript bundle %s", async (_, script, verdict) => {
  app.script = script;
  expect((await sections())[0]).toMatchObject({ id: "gold-route", outcome: { verdict } });
});

test.each([{ body: { data: [] } }, { body: { data: [{}] } }, { status: 502 }])(
  "a market section's candle check fails if the candle request for its last trading pair gets the response %j",
  async (answer) => {
    app.candles = { "ETH-USDT": answer };
    expect(failed(await sections())).toEqual(["crypto-candles"]);
  },
);

test("a market section with no ingested trading pair gets no candle check, because that check would pass without testing anything", () => {
  const options = { frontends: [app.url], apis: [app.url], token: TOKEN, catalog: CATALOG, ingested: ["BTC-USDT"] };
  const ids = createGoldAndCryptoPageChecks({ ...options, expected: "open" }).map(({ id }) => id);
  expect(ids.filter((id) => id.endsWith("-candles"))).toEqual(["crypto-candles"]);
});
