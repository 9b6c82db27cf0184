/** The repair on a fake clock, with doubles of the app and the exchange. */
import { candleCloseTime, DAY_MS } from "../../contracts/candle-interval";
import type { ExchangeCandle } from "../../runtime/app-preload/exchange-client";
import { MarketDataRepair } from "../../runtime/app-preload/market-data-repair";
import { HOUR_MS, MINUTE_MS, toIso } from "../../runtime/app-preload/time";
import { clock, createMarket, finish, toRow, useFakeClock } from "./app-double";

const BTC = "BTC-USDT";
const START = Date.UTC(2027, 0, 31, 12, 0, 20);
useFakeClock(START);
let market: ReturnType<typeof createMarket>;
beforeEach(() => void (market = createMarket()));

const create = (interval: string, pairs = [BTC]) =>
  new MarketDataRepair(pairs, [interval], market.app, market.createClient());
const run = (repair: MarketDataRepair, ms = Infinity) => finish(repair.run(Date.now() + ms, true, async () => true));
const listWrong = (interval: string, served: ExchangeCandle[]) =>
  served.filter(
    (it) => JSON.stringify(market.candles(BTC, interval).get(it.time)) !== JSON.stringify(toRow(it, "bingx_rest")),
  );

test.each([
  ["1m", 990, {}],
  ["1m", 990, { exclusiveEndTime: true, limitKeeps: "newest" }],
  ["4h", 990, { exclusiveEndTime: true, limitKeeps: "oldest" }],
  ["1w", 20, {}],
  ["1M", 20, {}],
] as const)("shifted %s candles become the exchange's: %d, with %j", async (interval, count, behavior) => {
  const served = await market.storeShifted(BTC, interval, count);
  market.exchange.configure({ ...behavior, rateLimit: "1-per-second-per-endpoint" });
  const repair = create(interval);
  await run(repair);
  expect(listWrong(interval, served)).toEqual([]);
  expect(repair.describeProgress()).toEqual({ percent: 100, repairedRows: count, unserved: [], holes: [] });
});

test("a new worker resumes an interrupted repair, and requests no repaired page but the newest", async () => {
  const served = await market.storeShifted(BTC, "1h", 990);
  const first = create("1h");
  await run(first, 50);
  expect(first.describeProgress()!.percent).toBeLessThan(100);
  expect(listWrong("1h", served)).not.toEqual([]);
  await run(create("1h"));
  expect(listWrong("1h", served)).toEqual([]);
  market.requests.length = 0;
  await run(create("1h"));
  expect(market.requests).toHaveLength(1);
});

test("rows that the exchange no longer serves are kept and reported", async () => {
  const served = await market.storeShifted(BTC, "1h", 900);
  market.exchange.configure({ candlesFrom: served[600].time });
  const repair = create("1h");
  await run(repair);
  expect(market.candles(BTC, "1h").size).toBe(900);
  expect(listWrong("1h", served)).toEqual(served.slice(0, 600));
  expect(repair.describeProgress()).toMatchObject({
    unserved: [{ pair: BTC, interval: "1h", from: served[0].time, to: served[600].time, rows: 600 }],
    holes: [],
  });
});

test("a single missing candle is filled within the hour, and only the exchange's own hole is reported", async () => {
  const served = await market.storeShifted(BTC, "5m", 990);
  const hole = { from: served[100].time, to: served[700].time };
  market.exchange.configure({ holes: [hole], exclusiveEndTime: true });
  for (const { time } of served.slice(100, 700)) market.candles(BTC, "5m").delete(time);
  const repair = create("5m");
  await run(repair);
  market.candles(BTC, "5m").delete(served[50].time);
  clock.tick(HOUR_MS);
  await run(repair);
  expect(listWrong("5m", served)).toEqual(served.slice(100, 700));
  expect(repair.describeProgress()!.holes).toEqual([{ pair: BTC, interval: "5m", ...hole }]);
});

test("older pages are read once an hour", async () => {
  const [oldest] = await market.storeShifted(BTC, "1h", 600);
  const repair = create("1h");
  await run(repair);
  const list = jest.spyOn(market.app, "listBingxCandles");
  for (let round = 0; round < 36; round++) {
    clock.tick(5 * MINUTE_MS);
    await run(repair);
  }
  expect(list.mock.calls.filter(([{ start }]) => start === toIso(oldest.time))).toHaveLength(3);
});

test("the gaps of a later backfill are filled in the next run", async () => {
  const served = await market.serve(BTC, "1h", 990);
  const store = (it: ExchangeCandle) => market.candles(BTC, "1h").set(it.time, toRow(it, "bingx_rest"));
  served.slice(-10).forEach(store);
  const repair = create("1h");
  await run(repair);
  served.filter((_, at) => at !== 20 && at !== 979).forEach(store);
  await run(repair);
  expect(listWrong("1h", served.slice(0, -1))).toEqual([]);
});

test("a candle that was stored while it formed is fetched once it has closed, and not before", async () => {
  const [forming] = await market.serve(BTC, "1M", 1);
  market.candles(BTC, "1M").set(forming.time, toRow(forming, "bingx_rest"));
  const repair = create("1M");
  await run(repair);
  expect(market.requests).toEqual([]);
  clock.setSystemTime(Date.UTC(2027, 1, 1, 0, 1));
  await run(repair);
  expect(listWrong("1M", (await market.serve(BTC, "1M", 2)).slice(0, 1))).toEqual([]);
});

test("a candle that a late write overwrites is repaired again", async () => {
  const served = await market.storeShifted(BTC, "1m", 10);
  const repair = create("1m");
  await run(repair);
  market.candles(BTC, "1m").get(served[3].time)!.volume = 1;
  clock.tick(5 * MINUTE_MS);
  await run(repair);
  expect(listWrong("1m", served)).toEqual([]);
});

test("a ban gets one request, and nothing is skipped because of it", async () => {
  await market.storeShifted(BTC, "1m", 10);
  await market.storeShifted("ETH-USDT", "1m", 10);
  const repair = create("1m", [BTC, "ETH-USDT"]);
  await run(repair);
  clock.tick(10 * HOUR_MS);
  market.exchange.configure({ bannedUntil: Date.now() + 10 * MINUTE_MS });
  market.requests.length = 0;
  for (let minute = 0; minute < 10; minute += 5) {
    await expect(run(repair)).rejects.toThrow(/2 series failed.*banned/);
    clock.tick(5 * MINUTE_MS + 1_000);
  }
  expect(market.requests).toHaveLength(1);
  const served = (await market.serve(BTC, "1m", 615)).slice(0, -1);
  await run(repair);
  expect(listWrong("1m", served)).toEqual([]);
});

test("a failing pair is named, does not stop the others, and keeps the repair below 100 %", async () => {
  const served = await market.storeShifted(BTC, "1m", 10);
  market.candles("GONE-USDT", "1m").set(served[0].time, toRow(served[0], "bingx_ws"));
  const repair = create("1m", [BTC, "GONE-USDT"]);
  await expect(run(repair)).rejects.toThrow("GONE-USDT 1m: the exchange answered");
  expect(listWrong("1m", served)).toEqual([]);
  expect(repair.describeProgress()!.percent).toBeLessThan(100);
});

test("an app that does not store the candles fails the repair", async () => {
  await market.storeShifted(BTC, "1m", 10);
  market.app.backfillBingxCandleWindow = async () => 0;
  await expect(run(create("1m"))).rejects.toThrow("the app did not store");
});

test.each([
  [BTC, 8],
  ["PAXG-USDT", 4],
])("the gaps in the funding of %s are filled, also of one rate", async (pair, hours) => {
  const newest = Date.UTC(2027, 0, 31, 8);
  const times = Array.from({ length: (200 * 24) / hours }, (_, at) => newest - at * hours * HOUR_MS);
  for (const time of [...times.slice(0, 2), ...times.slice(3, 8), times.at(-1)!])
    market.rates.set(time, { pair, funding_time: toIso(time), funding_rate: 0 });
  await run(create("1m", [pair]));
  expect([...market.rates.keys()].sort((a, b) => b - a)).toEqual(times);
});

test.each([
  ["2027-01-01T00:00Z", 31],
  ["2028-02-01T00:00Z", 29],
  ["2027-02-28T16:00Z", 31],
])("the month that opens at %s has %d days", (open, days) => {
  expect(candleCloseTime(Date.parse(open), "1M")).toBe(Date.parse(open) + days * DAY_MS);
});
