/** Tests the exchange double's REST market data against the facts in its README. */
import fc from "../../support/properties";
import { INTERVALS } from "../../../lab/doubles/exchange/intervals";
import { HISTORY_START_MS, priceAt, TRADING_SYMBOLS } from "../../../lab/doubles/exchange/market";
import { DAY, DECIMAL, HOUR, MarketClient, MINUTE, NOW, OPEN, type Row } from "./support/market-client";

const client = new MarketClient();
const NUMBER: unknown = expect.any(Number);
const at = (time: string): number => Date.parse(`2026-${time}Z`);

describe("klines", () => {
  test("a candle has open, close, high, low and volume as decimal strings plus its open time, inside a {code, msg, data} response", async () => {
    expect(await client.quote("klines", { interval: "1m", limit: 1 })).toEqual({
      code: 0,
      msg: "",
      data: [{ open: DECIMAL, close: DECIMAL, high: DECIMAL, low: DECIMAL, volume: DECIMAL, time: OPEN }],
    });
  });

  test.each([
    ["newest first", { limit: 3 }, [0, 1, 2]],
    ["both ends are inclusive", { startTime: OPEN - 3 * MINUTE, endTime: OPEN - MINUTE }, [1, 2, 3]],
    ["a candle that opens before the start is left out", { startTime: OPEN - 2 * MINUTE + 1 }, [0, 1]],
    ["a range keeps its newest", { startTime: OPEN - 9 * MINUTE, endTime: OPEN - MINUTE, limit: 2 }, [1, 2]],
    ["an end alone keeps the newest", { endTime: OPEN - 5 * MINUTE, limit: 2 }, [5, 6]],
    ["a start alone keeps the oldest", { startTime: OPEN - 9 * MINUTE, limit: 2 }, [8, 9]],
    ["the future is empty", { startTime: OPEN + 1, endTime: OPEN + HOUR }, []],
    ["the history is finite", { endTime: HISTORY_START_MS - 1 }, []],
  ])("selects candles by time range and limit: %s", async (_fact, query, minutesAgo) => {
    expect(await client.openTimes(query)).toEqual(minutesAgo.map((ago) => OPEN - ago * MINUTE));
  });

  test.each([
    [undefined, 500],
    [1_440, 1_000],
  ])("a request with limit=%s returns %s candles (the default is 500, the maximum 1,000)", async (limit, rows) =>
    expect(await client.klines({ limit })).toHaveLength(rows),
  );

  test.each([
    ["1M", "on the first of each month", ["03-01T00:00", "02-01T00:00", "01-01T00:00"]],
    ["1w", "on Mondays", ["03-02T00:00", "02-23T00:00", "02-16T00:00"]],
    ["1d", "at midnight UTC", ["03-05T00:00", "03-04T00:00", "03-03T00:00"]],
    ["8h", "three times a day", ["03-05T08:00", "03-05T00:00", "03-04T16:00"]],
  ])("candles of the interval %s open %s", async (interval, _when, times) => {
    expect(await client.openTimes({ interval, limit: 3 })).toEqual(times.map(at));
  });

  test.each(["2m", "7q", "2d", "1y", "", "constructor"])("the interval '%s' is refused", async (interval) => {
    expect(await client.quote("klines", { interval })).toMatchObject({ code: 109400 });
  });

  test("the newest candle is still open, so its close price is the current price", async () => {
    expect(Number((await client.klines({ limit: 1 }))[0].close)).toBe(priceAt("BTC-USDT", NOW));
  });

  describe.each(INTERVALS)("%s candles", (interval) => {
    const pairs = async () => {
      const rows = await client.klines({ interval, limit: 50 });
      return rows.slice(1).map((earlier, i) => ({ earlier, later: rows[i] }));
    };

    test("each candle opens at the previous close", async () => {
      expect((await pairs()).filter(({ earlier, later }) => earlier.close !== later.open)).toEqual([]);
    });

    test("adjacent candles differ in volume, so a shifted candle is detectable", async () => {
      expect((await pairs()).filter(({ earlier, later }) => earlier.volume === later.volume)).toEqual([]);
    });

    test("a candle's volume grows until its close and is then final, so a truncated candle is detectable", async () => {
      const { earlier, later } = (await pairs())[0];
      const readAt = async (now: number) =>
        (await Object.assign(new MarketClient(), { now }).klines({ interval, endTime: earlier.time, limit: 1 }))[0];
      expect(Number((await readAt(later.time - 100)).volume)).toBeLessThan(Number(earlier.volume));
      expect(await readAt(later.time)).toEqual(earlier);
    });
  });

  test("high and low enclose open and close, and prices stay in a narrow range", async () => {
    const series = fc.record({ symbol: fc.constantFrom(...TRADING_SYMBOLS), interval: fc.constantFrom(...INTERVALS) });
    await fc.assert(
      fc.asyncProperty(series, async (query) => {
        for (const { high, low, open, close } of await client.klines({ ...query, limit: 5 })) {
          expect([Math.min(+low, +open, +close), Math.max(+high, +open, +close)]).toEqual([+low, +high]);
          expect(+high / +low).toBeLessThan(1.08);
        }
      }),
    );
  });
});

describe("funding rates", () => {
  const times = async (query: Record<string, string | number>) =>
    (await client.quote<Row[]>("fundingRate", query)).data.map(({ fundingTime }) => fundingTime);

  test("a row has the rate and the mark price of a settlement", async () => {
    expect((await client.quote("fundingRate", { limit: 1 })).data).toEqual([
      { symbol: "BTC-USDT", fundingRate: DECIMAL, fundingTime: at("03-05T08:00"), markPrice: DECIMAL },
    ]);
  });

  test.each([
    ["BTC-USDT", ["03-05T08:00", "03-05T00:00"]],
    ["PAXG-USDT", ["03-05T12:00", "03-05T08:00"]],
  ])("the two latest funding rates of %s have the settlement times %s, newest first", async (symbol, expected) => {
    expect(await times({ symbol, limit: 2 })).toEqual(expected.map(at));
  });

  test("a range with more rates than the limit returns the newest ones", async () => {
    expect(await times({ startTime: NOW - 9 * DAY, endTime: NOW - DAY, limit: 1 })).toEqual([at("03-04T08:00")]);
  });

  test("the default limit is 100", async () => expect(await times({})).toHaveLength(100));

  test("a limit above 1,000 is refused", async () => {
    expect(await client.quote("fundingRate", { limit: 1_001 })).toMatchObject({ code: 109400, data: {} });
  });

  test.each([
    ["between settlements", { startTime: NOW - HOUR }],
    ["before the history", { startTime: 1, endTime: HISTORY_START_MS - 1 }],
  ])("a request for a time range %s returns null, not an empty array", async (_where, query) => {
    expect(await client.quote("fundingRate", query)).toEqual({ code: 0, msg: "", data: null });
  });
});

describe("trades", () => {
  const trades = async (limit?: number) => (await client.quote<Row[]>("trades", { limit })).data;

  test("a row has a fillId and no id", async () => {
    expect(await trades(1)).toEqual([
      {
        time: NOW - 289,
        isBuyerMaker: expect.any(Boolean),
        price: DECIMAL,
        qty: DECIMAL,
        quoteQty: DECIMAL,
        fillId: expect.stringMatching(/^\d+$/),
      },
    ]);
  });

  test("ids are consecutive, newest first", async () => {
    const ids = (await trades(3)).map(({ fillId }) => Number(fillId));
    expect(ids).toEqual([ids[0], ids[0] - 1, ids[0] - 2]);
  });

  test.each([
    [undefined, 500],
    [5_000, 1_000],
  ])("a request with limit=%s returns %s trades (the default is 500, the maximum 1,000)", async (limit, rows) =>
    expect(await trades(limit)).toHaveLength(rows),
  );
});

describe("the order book (depth) endpoint", () => {
  const book = async (limit?: number) => (await client.quote<Record<string, string[][]>>("depth", { limit })).data;

  test("has a timestamp, and bids, asks, bidsCoin and asksCoin with 20 levels by default", async () => {
    const side = Array.from({ length: 20 }, () => [DECIMAL, DECIMAL]);
    expect(await book()).toEqual({ T: NOW, bids: side, asks: side, bidsCoin: side, asksCoin: side });
  });

  test("bids and asks are each sorted with the best price first", async () => {
    const { bids, asks } = await book(5);
    const prices = [...bids.reverse(), ...asks].map(([price]) => Number(price));
    expect(prices).toEqual([...prices].sort((a, b) => a - b));
  });

  test("an unsupported limit such as 30 is refused with the code 109400", async () => {
    expect(await client.quote("depth", { limit: 30 })).toMatchObject({ code: 109400 });
  });
});

test("the ticker has the openTime and closeTime of its 24-hour window, and no time field", async () => {
  const decimals = "priceChange priceChangePercent lastPrice lastQty highPrice lowPrice volume quoteVolume openPrice";
  expect((await client.quote("ticker")).data).toEqual({
    symbol: "BTC-USDT",
    ...Object.fromEntries(`${decimals} askPrice askQty bidPrice bidQty`.split(" ").map((name) => [name, DECIMAL])),
    openTime: NOW - 789 - DAY,
    closeTime: NOW - 789,
  });
});

test("the premiumIndex response has no time field, and its updateTime is the time of the last funding settlement", async () => {
  expect((await client.quote("premiumIndex", { symbol: "PAXG-USDT" })).data).toEqual({
    symbol: "PAXG-USDT",
    markPrice: DECIMAL,
    indexPrice: DECIMAL,
    lastFundingRate: DECIMAL,
    nextFundingTime: at("03-05T16:00"),
    fundingIntervalHours: 4,
    minFundingRate: DECIMAL,
    maxFundingRate: DECIMAL,
    updateTime: at("03-05T12:00"),
  });
});

test("the openInterest response has the open interest, the symbol and the current time", async () => {
  expect((await client.quote("openInterest")).data).toEqual({ openInterest: DECIMAL, symbol: "BTC-USDT", time: NOW });
});

describe("contracts", () => {
  test("a request for one symbol returns an array with that symbol's contract, including its price and quantity precision", async () => {
    expect((await client.quote("contracts")).data).toMatchObject([
      { symbol: "BTC-USDT", pricePrecision: NUMBER, quantityPrecision: NUMBER, size: DECIMAL, apiStateOpen: "true" },
    ]);
  });

  test.each(["tickSize", "stepSize", "minQty"])("a contract in the response has no %s field", async (field) => {
    expect((await client.quote<Row[]>("contracts")).data[0]).not.toHaveProperty(field);
  });
});

test.each(["contracts", "ticker", "premiumIndex"])(
  "a request to the %s endpoint without a symbol lists all trading symbols",
  async (name) => {
    const { data } = await client.quote<Row[]>(name, { symbol: undefined });
    expect(data.map(({ symbol }) => symbol)).toEqual(TRADING_SYMBOLS);
  },
);

test("server/time returns the time of the injected clock", async () => {
  const response = await client.send("GET", "/openApi/swap/v2/server/time");
  expect(await response.json()).toEqual({ code: 0, msg: "", data: { serverTime: NOW } });
});

test.each([
  ["DOGE-USDT", 109425, /^DOGE-USDT not exist/],
  ["BTCUSDT", 109400, /must end with -USDT/],
])(
  "a ticker request for the unknown or malformed symbol %s is refused with the error code %s",
  async (symbol, code, message) => {
    expect(await client.quote("ticker", { symbol })).toEqual({ code, msg: expect.stringMatching(message), data: {} });
  },
);
