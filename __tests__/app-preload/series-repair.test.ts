/** Which candles the repair of one series requests and stores, with a scripted double of the exchange. */
import { DAY_MS } from "../../contracts/candle-interval";
import type { ExchangeCandle } from "../../runtime/app-preload/exchange-client";
import { CandleSeriesRepairer } from "../../runtime/app-preload/series-repair";
import { HOUR_MS, MINUTE_MS } from "../../runtime/app-preload/time";
import { clock, createMarket, finish, toRow, useFakeClock } from "./support/app-double";

const BTC = "BTC-USDT";
/** The start of a page, which holds 480 candles. Times below are counted in candles from it. */
const PAGE = Date.UTC(2027, 0, 31) - (Date.UTC(2027, 0, 31) % (480 * HOUR_MS));
useFakeClock(PAGE);

const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, at) => from + at);
const candle = (time: number, close = "1"): ExchangeCandle => ({
  time,
  open: "1",
  high: "1",
  low: "1",
  close,
  volume: "1",
});

/** @param now in candles. The exchange has had five seconds to settle the one that closes then. */
function createSeries(now: number, interval = "1m") {
  const length = interval === "1m" ? MINUTE_MS : HOUR_MS;
  const toMs = (at: number): number => PAGE + at * length;
  const toIndex = (ms: number): number => (ms - PAGE) / length;
  const setNow = (at: number, ms = 5_000): void => clock.setSystemTime(toMs(at) + ms);
  setNow(now);
  const { app, candles } = createMarket();
  const rows = candles(BTC, interval);
  const requests: number[][] = [];
  const exchange = {
    serves: (_at: number): boolean => true,
    async listClosedCandles(_: string, __: string, from: number, to: number) {
      requests.push([from, to].map(toIndex));
      const end = Math.min(toIndex(to), Math.floor(toIndex(Date.now() - 5_000)));
      return range(Math.ceil(toIndex(from)), end)
        .filter(exchange.serves)
        .map((at) => candle(toMs(at)));
    },
  };
  const repair = new CandleSeriesRepairer({ pair: BTC, interval }, app, exchange as never);
  return {
    ...{ app, rows, exchange, repair, toMs, setNow },
    store(indices: number[], source = "bingx_rest", close = "1"): void {
      for (const at of indices) rows.set(toMs(at), toRow(candle(toMs(at), close), source));
    },
    /** Each returns the spans that it has requested. */
    recent: () => repair.repairRecent().then(() => requests.splice(0)),
    async search(kind: "gaps" | "history") {
      while (await finish(repair.repairNextPage(kind)));
      return requests.splice(0);
    },
  };
}

test("for a series with no stored candles, the repair has nothing to check and sends no request to the exchange", async () => {
  const { repair, recent, search } = createSeries(100);
  expect([await recent(), await search("history"), repair.countPages()]).toEqual([[], [], { total: 0, left: 0 }]);
});

test("the first repair of recent candles requests the newest 480-candle page; later repairs go back about 30 minutes", async () => {
  const { store, recent, setNow, repair } = createSeries(100);
  store(range(-10, 100));
  expect(await recent()).toEqual([[0, 480]]);
  store(range(100, 105));
  setNow(105, 0);
  expect(await recent()).toEqual([[70, 480]]);
  expect(await recent()).toEqual([[75, 480]]);
  expect([repair.findings.size, repair.repairedRows]).toEqual([0, 0]);
});

test.each([
  [
    31,
    [
      [-10, 0],
      [0, 480],
    ],
  ],
  [32, [[0, 480]]],
])(
  "%d minutes into a 480-candle page, the repair of recent candles requests the minute ranges %j",
  async (now, spans) => {
    const { store, recent, setNow } = createSeries(now);
    setNow(now, 0);
    store(range(-10, now));
    expect(await recent()).toEqual(spans);
  },
);

test("the repair stops reading an hourly series 30 minutes after a candle closes, and reads it again when the next one closes", async () => {
  const { store, recent, setNow, app } = createSeries(100, "1h");
  store(range(90, 101));
  await recent();
  const list = jest.spyOn(app, "listBingxCandles");
  const isRead: boolean[] = [];
  // The overlap counts from the previous call.
  for (const ms of [30 * MINUTE_MS, 30 * MINUTE_MS + 1, HOUR_MS - 1, HOUR_MS]) {
    setNow(100, ms);
    await recent();
    isRead.push(list.mock.calls.splice(0).some(([{ start }]) => start));
  }
  expect(isRead).toEqual([true, true, false, true]);
});

test("the gap scan fetches from one candle before a gap, and only the history scan refetches WebSocket-stored candles", async () => {
  const { store, recent, search, rows, toMs, repair } = createSeries(100);
  store(range(-960, 100).filter((at) => at !== -20));
  store([-900], "bingx_ws");
  await recent();
  expect(repair.countPages()).toEqual({ total: 3, left: 3 });
  expect(await search("gaps")).toEqual([[-21, 0]]);
  expect(await search("history")).toEqual([[-900, -480]]);
  expect([rows.get(toMs(-900))?.source, repair.repairedRows]).toEqual(["bingx_rest", 1]);
  expect(repair.countPages()).toEqual({ total: 3, left: 0 });
});

test("the scan for missing candles looks back only 35 days, and is repeated an hour after it last ran", async () => {
  const { store, recent, search, rows, toMs } = createSeries(100, "1h");
  store(range(-1_440, 102).filter((at) => at !== -1_000 && at !== -700));
  await recent();
  const startedAt = Date.now();
  expect(await search("gaps")).toEqual([[-701, -480]]);
  rows.delete(toMs(-700));
  clock.setSystemTime(startedAt + HOUR_MS - 1);
  await recent();
  expect(await search("gaps")).toEqual([]);
  clock.tick(1);
  await recent();
  expect(await search("gaps")).toEqual([[-701, -480]]);
});

test("a scan for missing candles that is still in progress continues where it was, even after an hour has passed", async () => {
  const { store, recent, repair, setNow } = createSeries(100);
  store(range(-480, 200));
  await recent();
  await finish(repair.repairNextPage("gaps"));
  setNow(200);
  await recent();
  expect([await finish(repair.repairNextPage("gaps")), await finish(repair.repairNextPage("gaps"))]).toEqual([
    true,
    false,
  ]);
});

test("after a backfill adds older candles, a finished history scan continues backwards from the previously oldest candles", async () => {
  const { store, recent, search, repair } = createSeries(100);
  store(range(-10, 100));
  await recent();
  await search("history");
  await recent();
  expect(repair.countPages()).toEqual({ total: 2, left: 0 });
  store(range(-490, -10), "bingx_ws");
  await recent();
  expect(await search("history")).toEqual([
    [-480, 0],
    [-490, -480],
  ]);
});

test("a candle that the exchange does not return is reported only from 5 s after its close, and no longer once it is returned", async () => {
  const { store, recent, repair, exchange, setNow, toMs } = createSeries(100);
  store(range(90, 97));
  store([98, 99, 100], "bingx_ws");
  exchange.serves = (at) => at < 97;
  await recent();
  expect([...repair.findings.values()]).toEqual([
    { holes: [{ from: toMs(97), to: toMs(98) }], unserved: { from: toMs(98), to: toMs(100), rows: 2 } },
  ]);
  exchange.serves = () => true;
  setNow(101, 4_999);
  await recent();
  expect(repair.findings.size).toBe(0);
});

test("the newest missing candle is not reported as a gap in the exchange's data until the next candle could have closed", async () => {
  const { store, recent, repair, exchange, toMs } = createSeries(100);
  store(range(90, 97));
  exchange.serves = () => false;
  await recent();
  expect([...repair.findings.values()]).toEqual([{ holes: [{ from: toMs(97), to: toMs(99) }] }]);
});

test("the monthly candle of a 31-day month is not reported as a gap in the exchange's data before it has closed", async () => {
  const { app, candles } = createMarket();
  const december = Date.UTC(2026, 11);
  candles(BTC, "1M").set(december, toRow(candle(december), "bingx_rest"));
  clock.setSystemTime(Date.UTC(2027, 1) - DAY_MS / 4);
  const repair = new CandleSeriesRepairer({ pair: BTC, interval: "1M" }, app, {
    listClosedCandles: async () => [],
  } as never);
  await repair.repairRecent();
  expect(repair.findings.size).toBe(0);
});

test.each([
  [6_000, undefined],
  [6_001, expect.stringContaining("the app did not store")],
])(
  "a candle still wrong after repair is an error only once the WebSocket cannot overwrite it (%d ms into a minute)",
  async (ms, error) => {
    const { store, recent, repair, app, setNow, rows, toMs } = createSeries(100);
    store(range(90, 97));
    store([97, 98, 99], "bingx_ws", "2");
    setNow(100, ms);
    app.backfillBingxCandleWindow = async () => rows.set(toMs(99), toRow(candle(toMs(99)), "bingx_rest"));
    const failure = await recent().then(() => undefined, String);
    expect([failure, repair.repairedRows]).toEqual([error, 1]);
  },
);
