/** The repair on a fake clock, with doubles of the app and the exchange. */
import { candleCloseTime, DAY_MS } from "../../contracts/candle-interval";
import {
  findCandleGaps,
  matchesStoredCandle,
  wasWrittenFromWebSocket,
  readCandles,
  storeCandles,
} from "../../runtime/app-preload/candle-rows";
import type { ExchangeCandle } from "../../runtime/app-preload/exchange-client";
import { fillFundingGaps, keepFundingRatesCurrent } from "../../runtime/app-preload/funding-repair";
import { MarketDataRepair } from "../../runtime/app-preload/market-data-repair";
import { HOUR_MS, MINUTE_MS, toIso } from "../../runtime/app-preload/time";
import { clock, createMarket, finish, toRow, useFakeClock } from "./support/app-double";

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
    (it) =>
      !matchesStoredCandle(it, market.candles(BTC, interval)) ||
      wasWrittenFromWebSocket(market.candles(BTC, interval).get(it.time)),
  );

test.each([
  ["1m", 990, {}],
  ["1m", 990, { exclusiveEndTime: true, limitKeeps: "newest" }],
  ["4h", 990, { exclusiveEndTime: true, limitKeeps: "oldest" }],
  ["1w", 20, {}],
  ["1M", 20, {}],
] as const)(
  "%s candles stored with shifted timestamps are replaced with the exchange's (%d candles, exchange options %j)",
  async (interval, count, behavior) => {
    const served = await market.storeShifted(BTC, interval, count);
    market.exchange.configure({ ...behavior, rateLimit: "1-per-second-per-endpoint" });
    const repair = create(interval);
    await run(repair);
    expect(listWrong(interval, served)).toEqual([]);
    expect(repair.describeProgress()).toEqual({ percent: 100, repairedRows: count, unserved: [], holes: [] });
  },
);

test("a restarted worker resumes an interrupted candle repair, and after a finished repair requests only the newest candles", async () => {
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

test("stored candles that the exchange no longer serves are kept, and listed in the repair's progress report", async () => {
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

test("a deleted candle is refilled within an hour, and only the gap that is also in the exchange's data is reported", async () => {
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

test("the repair rereads old stored candles only once an hour, even if it runs every five minutes", async () => {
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

test("gaps among older candles that a backfill adds after a repair run are filled by the next repair run", async () => {
  const served = await market.serve(BTC, "1h", 990);
  const store = (it: ExchangeCandle) => market.candles(BTC, "1h").set(it.time, toRow(it, "bingx_rest"));
  served.slice(-10).forEach(store);
  const repair = create("1h");
  await run(repair);
  served.filter((_, at) => at !== 20 && at !== 979).forEach(store);
  await run(repair);
  expect(listWrong("1h", served.slice(0, -1))).toEqual([]);
});

test("a candle that was stored while still open is fetched again from the exchange once it has closed, and not before", async () => {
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

test("during a ban the repair sends the exchange only one request, and afterwards fetches all the candles that it missed", async () => {
  await market.storeShifted(BTC, "1m", 10);
  await market.storeShifted("ETH-USDT", "1m", 10);
  const repair = create("1m", [BTC, "ETH-USDT"]);
  await run(repair);
  clock.tick(10 * HOUR_MS);
  market.exchange.configure({ bannedUntil: Date.now() + 10 * MINUTE_MS });
  market.requests.length = 0;
  for (let minute = 0; minute < 10; minute += 5) {
    await expect(run(repair)).rejects.toThrow(/2 market data series.*banned/);
    clock.tick(5 * MINUTE_MS + 1_000);
  }
  expect(market.requests).toHaveLength(1);
  const served = (await market.serve(BTC, "1m", 615)).slice(0, -1);
  await run(repair);
  expect(listWrong("1m", served)).toEqual([]);
});

test.each([
  [109415, undefined],
  [777, expect.stringContaining("ETH-USDT 1m: the exchange answered 777")],
])(
  "if the exchange refuses a pair with code %d, other pairs are still repaired, and progress stays below 100 %%",
  async (code, error) => {
    const served = await market.storeShifted(BTC, "1m", 10);
    await market.storeShifted("ETH-USDT", "1m", 10);
    market.exchange.configure({ refusedSymbols: { "ETH-USDT": code } });
    const repair = create("1m", [BTC, "ETH-USDT"]);
    expect(await run(repair).catch(String)).toEqual(error);
    expect(listWrong("1m", served)).toEqual([]);
    expect(repair.describeProgress()!.percent).toBeLessThan(100);
  },
);

describe("an old candle that was stored by REST polling and may be incomplete", () => {
  test.each([
    ["1h", "before its close", -MINUTE_MS],
    ["1h", "just after its close, from an earlier reply", 2_000],
    ["1h", "by a write that hung for minutes", 29 * MINUTE_MS],
    ["1M", "on the 31st day of its month", -HOUR_MS],
  ])(
    "is repaired once and not requested again, if its interval is %s and it was written %s",
    async (interval, _, offsetMs) => {
      const served = (await market.serve(BTC, interval, interval === "1M" ? 13 : 990)).slice(0, -1);
      for (const it of served) market.candles(BTC, interval).set(it.time, toRow(it, "bingx_rest"));
      const [equal, truncated] = served;
      for (const it of [equal, { ...truncated, volume: "1" }])
        market
          .candles(BTC, interval)
          .set(it.time, toRow(it, "bingx_rest", candleCloseTime(it.time, interval) + offsetMs));
      const repair = create(interval);
      await run(repair);
      expect([listWrong(interval, served), repair.describeProgress()]).toMatchObject([
        [],
        { percent: 100, repairedRows: 1 },
      ]);
      market.requests.length = 0;
      await run(create(interval));
      expect(market.requests.filter(({ url }) => Number(url.searchParams.get("endTime")) < START - DAY_MS)).toEqual([]);
    },
  );

  test("is checked against the exchange if its updated_at time is unknown, and reported if the exchange no longer serves it", async () => {
    const served = await market.serve(BTC, "1h", 990);
    for (const it of served)
      market.candles(BTC, "1h").set(it.time, { ...toRow(it, "bingx_rest"), updated_at: undefined });
    const rows = served.slice(1).map(({ time }) => ({ open_time: new Date(time), updated_at: new Date(4e12) }));
    market.app.getTimescaleSql = () => ({ unsafe: async () => rows });
    market.exchange.configure({ candlesFrom: served[5].time });
    const repair = create("1h");
    await run(repair);
    expect(repair.describeProgress()!.unserved).toMatchObject([{ from: served[0].time, rows: 1 }]);
  });
});

describe("the refresh of stored funding rates", () => {
  const settledAt = (hours: number): number => Date.UTC(2027, 0, 31, hours);
  function start(hours: number[]): void {
    for (const time of hours.map(settledAt))
      market.rates.set(time, { pair: BTC, funding_time: toIso(time), funding_rate: 0 });
    void keepFundingRatesCurrent(market.app, market.createClient(), [BTC]);
  }
  async function advance(minutes: number): Promise<void> {
    await finish(new Promise((resolve) => setTimeout(resolve, minutes * MINUTE_MS)));
  }

  test("adds all rates after the newest stored one, adds each new rate within a minute, and changes no stored rate", async () => {
    start([-48, -40]);
    await advance(1);
    expect([...market.rates.keys()].sort()).toEqual([-48, -40, -32, -24, -16, -8, 0, 8].map(settledAt));
    await advance(240);
    expect([market.rates.has(settledAt(16)), market.rates.get(settledAt(-40))!.funding_rate]).toEqual([true, 0]);
    expect(market.requests.length).toBeLessThanOrEqual(6);
  });

  test.each([
    ["for a pair without rates", [], null],
    ["while the feed is paused", [-48], { enabled: false }],
  ])("requests no funding rates from the exchange %s", async (_, hours, config) => {
    market.app.getIngestionConfig = async () => config;
    start(hours);
    await advance(90);
    expect(market.requests).toEqual([]);
  });
});

test("the repair fails with an error if the app's backfill function does not store the fetched candles", async () => {
  await market.storeShifted(BTC, "1m", 10);
  market.app.backfillBingxCandleWindow = async () => 0;
  await expect(run(create("1m"))).rejects.toThrow("the app did not store");
});

test.each([
  [BTC, 8],
  ["PAXG-USDT", 4],
])("gaps in the funding rates of %s are filled, including a gap of a single rate", async (pair, hours) => {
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
])("candleCloseTime closes the monthly candle that opens at %s after %d days", (open, days) => {
  expect(candleCloseTime(Date.parse(open), "1M")).toBe(Date.parse(open) + days * DAY_MS);
});

describe("a market data repair run", () => {
  /** Records the requests to an exchange that serves nothing. */
  function createRecording(intervals: string[], pairs = [BTC]) {
    const requests: string[] = [];
    const exchange = {
      listClosedCandles: async (_: string, interval: string, __: number, to: number) => (
        requests.push(`${interval} ${to > START ? "recent" : "old"}`),
        []
      ),
      listFundingRates: async () => (requests.push("funding"), []),
    };
    for (const time of [0, 24 * HOUR_MS])
      market.rates.set(time, { pair: BTC, funding_time: toIso(time), funding_rate: 0 });
    return { requests, repair: new MarketDataRepair(pairs, intervals, market.app, exchange as never) };
  }

  test("requests recent candles (shortest interval first), then funding, then old candles (longest interval first)", async () => {
    for (const interval of ["1m", "5m"]) await market.storeShifted(BTC, interval, 600);
    const { repair, requests } = createRecording(["1m", "5m"]);
    await run(repair);
    expect([...new Set(requests)]).toEqual(["1m recent", "5m recent", "funding", "5m old", "1m old"]);
  });

  test("skips old candles once its deadline has passed, and requests nothing while its continue callback returns false", async () => {
    await market.storeShifted(BTC, "5m", 600);
    const { repair, requests } = createRecording(["5m"]);
    await finish(repair.run(Infinity, true, async () => false));
    expect([requests, repair.describeProgress()?.percent]).toEqual([[], 0]);
    await run(repair, 0);
    expect(requests).toEqual(["5m recent", "funding"]);
  });

  test("requests funding rates at most once an hour, and only if the caller asks for funding to be repaired", async () => {
    const { repair, requests } = createRecording(["1m"]);
    const counts: number[] = [];
    for (const [ms, withFunding] of [
      [0, false],
      [0, true],
      [HOUR_MS - 1, true],
      [1, true],
    ] as const) {
      clock.tick(ms);
      await finish(repair.run(Infinity, withFunding, async () => true));
      counts.push(requests.length);
    }
    expect([counts, repair.describeProgress()]).toEqual([[0, 1, 1, 2], undefined]);
  });
});

test("gaps in the exchange's own candle data are reported newest first, and separate gaps are not merged", async () => {
  const served = await market.storeShifted(BTC, "5m", 990);
  const holes = [900, 20, 10].map((at) => ({ from: served[at].time, to: served[at + 2].time }));
  market.exchange.configure({ holes });
  for (const { from } of holes) for (const time of [from, from + 5 * MINUTE_MS]) market.candles(BTC, "5m").delete(time);
  const repair = create("5m");
  await run(repair);
  expect(repair.describeProgress()!.holes).toMatchObject(holes);
});

test.each<[number[], number[][]]>([
  [[0, 12], []],
  [[0, 13], [[0, 13]]],
  [[0, 4, 10], []],
  [[0, 4, 11], [[4, 11]]],
  [
    [0, 1_000],
    [
      [40, 1_000],
      [0, 40],
    ],
  ],
  [[0, 960], [[0, 960]]],
])(
  "given stored funding rates at the hours %j, fillFundingGaps requests the hour ranges %j from the exchange",
  async (hours, spans) => {
    const times = hours.map((hour) => hour * HOUR_MS);
    for (const time of times) market.rates.set(time, { pair: BTC, funding_time: toIso(time), funding_rate: 0 });
    // Serves a rate at both ends of the span, and just before it.
    const listFundingRates = jest.fn(async (_: string, from: number, to: number) =>
      [from, from + 1, to].map((fundingTime) => ({ fundingTime, fundingRate: "1" })),
    );
    const upsert = jest.spyOn(market.app, "upsertBingxFundingRates");
    const added = await fillFundingGaps(market.app, { listFundingRates } as never, BTC);
    expect(listFundingRates.mock.calls).toEqual(spans.map(([from, to]) => [BTC, from * HOUR_MS - 1, to * HOUR_MS]));
    const rate = { pair: BTC, funding_rate: 1, funding_time: toIso(40 * HOUR_MS), source: "bingx_rest" };
    expect([added, upsert.mock.calls]).toEqual(spans.length > 1 ? [1, [[[rate]]]] : [0, []]);
  },
);

test.each<[number[], number[][]]>([
  [[], [[0, 5]]],
  [[4, 3, 2, 1, 0], []],
  [
    [1, 2, 3],
    [
      [0, 1],
      [4, 5],
    ],
  ],
  [[0.5, 2, 3, 4], []],
  [[0, 1, 3, 4], [[2, 3]]],
])("in a five-minute window with candles at the minutes %j, findCandleGaps returns the gaps %j", (minutes, gaps) => {
  const toMs = (minute: number) => minute * MINUTE_MS + START;
  expect(findCandleGaps(minutes.map(toMs), "1m", { from: toMs(0), to: toMs(5) })).toEqual(
    gaps.map(([from, to]) => ({ from: toMs(from), to: toMs(to) })),
  );
});

test("readCandles excludes the candle at the end of its time range, and storeCandles includes the last candle that it is given", async () => {
  const [series, served] = [{ pair: BTC, interval: "1m" }, await market.storeShifted(BTC, "1m", 3)];
  const stored = await readCandles(market.app, series, { from: served[0].time, to: served[2].time });
  expect([...stored.keys()]).toEqual([served[0].time, served[1].time]);
  const backfill = jest.spyOn(market.app, "backfillBingxCandleWindow");
  await storeCandles(market.app, series, served);
  expect(backfill.mock.calls).toMatchObject([
    [{ startTime: toIso(served[0].time), endTime: toIso(served[2].time + 1) }],
  ]);
});

test("funding rates that the repair adds count towards its number of repaired rows", async () => {
  await market.storeShifted(BTC, "1m", 10);
  for (const time of [8, -16].map((hour) => Date.UTC(2027, 0, 31, hour)))
    market.rates.set(time, { pair: BTC, funding_time: toIso(time), funding_rate: 0 });
  const repair = create("1m");
  await run(repair);
  expect(repair.describeProgress()!.repairedRows).toBe(12);
});
