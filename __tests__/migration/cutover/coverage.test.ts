/** The cutover's gates on data as legacy leaves it, with doubles of the store and of the cutover's other systems. */
import type { CandleSpan } from "../../../contracts/market-data-report";
import { Duration } from "../../../contracts/units";
import { failedOutcome, passedOutcome } from "../../../scripts/command/outcome";
import type { MarketDataReader } from "../../../scripts/data/backfill/market-data";
import { measureCoverage } from "../../../scripts/data/backfill/measure";
import { retrySmokeChecksWhileFeedsStale } from "../../../migration/cutover/adapters/acceptance";
import {
  checkPreHandoverMarketDataCoverage,
  checkCandleAndFundingCoverage,
} from "../../../migration/cutover/adapters/coverage";
import { environment } from "../../jobs/support/example-environment";
import { ClientsDouble } from "./support/clients-double";
import { MemoryLedger } from "./support/memory-ledger";
import { perform, SETTINGS } from "./support/procedure";

const [MINUTE, HOUR] = [60_000, 3_600_000];
const NOW = Date.parse("2026-03-01T12:00:00Z");
const settings = { ...environment.coverage, history: Duration.hours(24), intervals: ["1m"] };
const STEPS: Readonly<Record<string, number>> = { funding: 4 * HOUR };
const hole = (pair: string, interval: string): CandleSpan => ({
  pair,
  interval,
  from: NOW - HOUR,
  to: NOW - HOUR + MINUTE,
});
const oneCandle = (feed: string, age: number) => feed === "candles" && age === HOUR;

async function judge(isAbsent: (feed: string, age: number) => boolean, holes?: readonly CandleSpan[]) {
  const list = async (feed: string, from: number) =>
    Array.from({ length: 1_500 }, (_, at) => NOW - at * (STEPS[feed] ?? MINUTE))
      .filter((time) => time >= from && !isAbsent(feed, NOW - time))
      .reverse();
  const data: MarketDataReader = {
    address: "a double",
    now: async () => NOW,
    openTimes: (_pair, _interval, from) => list("candles", from),
    times: (feed, _pair, from) => list(feed, from),
    edges: async () => ({ oldest: (await list("candles", 0))[0], newest: NOW }),
    lockRuns: async () => [],
  };
  const report = await measureCoverage(data, { environment: "", side: "nomad", pairs: ["Gold-USDT"], settings, holes });
  const before = await checkPreHandoverMarketDataCoverage(report, data, settings, SETTINGS.commands);
  return { before, ...checkCandleAndFundingCoverage(report, SETTINGS.commands) };
}

function failToRead(): never {
  throw new Error("no answer");
}

test.each<readonly [string, Parameters<typeof judge>[0], string, string, number]>([
  ["complete data, funded every four hours", () => false, "pass", "pass", 0],
  ["stale funding", (feed, age) => feed === "funding" && age < 12 * HOUR, "pass", "fail", 1],
  ["funding older than the window", (feed) => feed === "funding", "pass", "fail", 1],
  ["one missing candle", oneCandle, "pass", "fail", 1],
  ["the window's first candle missing", (feed, age) => feed === "candles" && age === 24 * HOUR, "pass", "fail", 1],
  ["candles that start late", (feed, age) => feed === "candles" && age > 23 * HOUR, "fail", "fail", 60],
  ["no candles", (feed) => feed === "candles", "fail", "fail", 1_440],
  ["a silent live feed", (feed) => feed === "trades", "fail", "pass", 0],
  ["unreadable candles", (feed) => feed === "candles" && failToRead(), "inconclusive", "inconclusive", 0],
])(
  "the market data coverage checks before and after the worker's handover give the expected verdicts for %s",
  async (_, isAbsent, ...expected) => {
    const { before, outcome, missingRows } = await judge(isAbsent);
    expect([before.verdict, outcome.verdict, missingRows]).toEqual(expected);
  },
);

test("a missing candle passes the coverage check only if the exchange has a known gap for the same pair and interval, which is then reported", async () => {
  expect((await judge(oneCandle, [hole("XAUTUSDT", "1m")])).outcome).toEqual(
    passedOutcome(expect.stringMatching(/Gold-USDT 1m: .* 1 candle between \S+T10:59/) as string),
  );
  expect((await judge(oneCandle, [hole("XAUTUSDT", "5m"), hole("BTC-USDT", "1m")])).outcome).toMatchObject({
    verdict: "fail",
    detail: expect.stringMatching(/^1 of 2 .*Gold-USDT candles: 1m: 1 candle missing/),
  });
});

test.each([
  ["fills legacy's gaps in half an hour", 0, 30, "traffic nomad"],
  ["stops filling them after 20 minutes", 10, 30, undefined],
  ["fills none", 30, 10, undefined],
])(
  "the cutover delays the traffic switch while candle gaps shrink, and stops if they do not (case: the worker %s)",
  async (_, left, minutes, switched) => {
    const clients = new ClientsDouble();
    const began = clients.now;
    let waited = 0;
    clients.before = async (call) => {
      if (call !== "coverage") return;
      waited = (clients.now - began) / MINUTE;
      clients.planted.missingRows = Math.max(left, 30 - Math.floor(waited));
    };
    await perform(new MemoryLedger(), clients);
    expect([waited, clients.changes[2], clients.changes[4]]).toEqual([minutes, "owner nomad", switched]);
  },
);

test.each([
  ["waits for a restarted worker's first poll", ["fresh"], 145, 145, false],
  ["gives up on a feed that stays stale", ["fresh"], Infinity, 300, true],
  ["does not wait if anything else fails", ["fresh", "alive"], Infinity, 0, true],
])("when the smoke test finds stale feeds, the cutover's smoke step %s", async (_, ids, until, seconds, fails) => {
  let now = 0;
  const checks = await retrySmokeChecksWhileFeedsStale(
    async () =>
      ids.map((id) => ({ id, title: id, outcome: now < until * 1e3 ? failedOutcome("", "") : passedOutcome("") })),
    () => undefined,
    { clock: { now: () => now, wait: async (ms) => void (now += ms) } },
  );
  expect([now / 1e3, checks[0].outcome.verdict === "fail"]).toEqual([seconds, fails]);
});
