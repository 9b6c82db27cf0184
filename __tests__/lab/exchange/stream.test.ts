/** Tests the exchange double's stream against the facts in its README. */
import { DEFAULT_BEHAVIOR } from "../../../lab/doubles/exchange/behavior";
import { INTERVALS } from "../../../lab/doubles/exchange/intervals";
import { TRADING_SYMBOLS } from "../../../lab/doubles/exchange/market";
import { StreamSession } from "../../../lab/doubles/exchange/stream-session";
import { DECIMAL, HOUR, MarketClient, MINUTE, NOW, OPEN, type StreamClient } from "./support/market-client";

/** The first whole second after `NOW`. */
const NEXT = NOW + 211;
const s = "BTC-USDT";
const decimals = (names: string): object => Object.fromEntries(names.split("").map((name) => [name, DECIMAL]));
const reply = (code: number, msg: string): object => ({ id: "7", code, msg, dataType: "", data: null });

function subscribe(dataType: string, client = new MarketClient()): StreamClient {
  const stream = client.connect();
  stream.subscribe(dataType);
  return stream;
}

describe("frames", () => {
  const side = Array.from({ length: 5 }, () => [DECIMAL, DECIMAL]);

  test.each([
    ["kline_1m", "has no t, and T is the open time", { s, data: [{ ...decimals("cohlv"), T: OPEN }] }],
    ["trade", "is an array without ids", { data: [{ ...decimals("qp"), T: NEXT, m: expect.any(Boolean), s }] }],
    ["depth5", "has its time outside the data", { ts: NEXT, data: { bids: side, asks: side } }],
    ["markPrice", "has the price in p", { data: { e: "markPriceUpdate", E: NEXT, s, p: DECIMAL } }],
    ["lastPrice", "has the price in c", { data: { e: "lastPriceUpdate", E: NEXT, s, c: DECIMAL } }],
    [
      "ticker",
      "has the day's statistics",
      { data: { e: "24hTicker", E: NEXT, s, O: NEXT, C: NEXT, ...decimals("pPcLhlvqoAaBb") } },
    ],
    [
      "bookTicker",
      "has an update id",
      { data: { e: "bookTicker", u: expect.any(Number), E: NEXT, T: NEXT, s, ...decimals("bBaA") } },
    ],
  ])("a WebSocket frame of the %s topic has BingX's format: it %s", (kind, _fact, fields) => {
    expect(subscribe(`${s}@${kind}`).frames(211)).toEqual([{ code: 0, dataType: `${s}@${kind}`, ...fields }]);
  });

  test("a depth frame lists the best bid first, but the worst ask first", () => {
    const [{ data }] = subscribe(`${s}@depth5`).frames<Record<string, string[][]>>(211);
    const prices = [...data.asks, ...data.bids].map(([price]) => Number(price));
    expect(prices).toEqual([...prices].sort((a, b) => b - a));
  });

  test.each(INTERVALS)(
    "a streamed %s kline frame has the same values as the newest candle from the REST endpoint",
    async (interval) => {
      const client = new MarketClient();
      const [{ data }] = subscribe(`${s}@kline_${interval}`, client).frames(211);
      const [{ time, open, high, low, close, volume }] = await client.klines({ interval, limit: 1 });
      expect(data).toEqual([{ T: time, o: open, h: high, l: low, c: close, v: volume }]);
    },
  );

  test.each([
    ["BTC-USDT@depth5", 20],
    ["BTC-USDT@depth100@500ms", 50],
    ["SOL-USDT@depth20@200ms", 20],
    ["BTC-USDT@bookTicker", 50],
    ["BTC-USDT@ticker", 10],
    ["BTC-USDT@markPrice", 10],
    ["BTC-USDT@kline_1h", 10],
    ["BTC-USDT@trade", 20],
  ])("a subscription to %s receives %s frames in 10 s", (dataType, count) => {
    const stream = subscribe(dataType);
    expect(Array.from({ length: 100 }, () => stream.frames(100)).flat()).toHaveLength(count);
  });

  test("after the simulated clock jumps an hour, only the newest kline frame is sent, not the skipped ones", () => {
    expect(subscribe(`${s}@kline_1m`).frames(HOUR)).toMatchObject([{ data: [{ T: OPEN + HOUR }] }]);
  });

  test("a trade frame has every trade since the last one, newest first", () => {
    const stream = subscribe(`${s}@trade`);
    const times = [...stream.frames(1_211), ...stream.frames(1_000)].map(({ data }) => data.map(({ T }) => T));
    expect(times).toEqual([
      [NEXT + 1_000, NEXT + 500, NEXT],
      [NEXT + 2_000, NEXT + 1_500],
    ]);
  });

  test("a trade frame has at most 100 trades", () =>
    expect(subscribe(`${s}@trade`).frames(HOUR)[0].data).toHaveLength(100));
});

describe("subscriptions", () => {
  test("are acknowledged with their id", () => {
    expect(new MarketClient().connect().subscribe(`${s}@trade`)).toEqual(reply(0, ""));
  });

  test("a repeated subscription is acknowledged, and adds no frames", () => {
    const stream = subscribe(`${s}@ticker`);
    expect(stream.subscribe(`${s}@ticker`)).toEqual(reply(0, ""));
    expect(stream.frames(1_000)).toHaveLength(1);
  });

  test("unsub stops the frames", () => {
    const stream = subscribe(`${s}@ticker`);
    stream.subscribe(`${s}@ticker`, "unsub");
    expect(stream.frames(MINUTE)).toEqual([]);
  });

  test.each([
    "DOGE-USDT@trade",
    "btc-usdt@trade",
    "BTC-USDT@kline_2m",
    "BTC-USDT@depth30@200ms",
    "BTC-USDT@depth5@1ms",
    "BTC-USDT@ticker@100ms",
    "BTC-USDT@constructor",
    "BTC-USDT",
    "",
  ])("subscribing to the unsupported topic '%s' is refused with the code 80015", (dataType) => {
    expect(new MarketClient().connect().subscribe(dataType)).toEqual(reply(80015, "dataType not support"));
  });

  test("a connection can subscribe to at most 200 topics, and the 201st is refused", () => {
    const kinds = [...INTERVALS.map((interval) => `kline_${interval}`), "trade", "ticker", "markPrice", "lastPrice"];
    kinds.push("depth5", "depth10", "depth20", "depth50");
    const topics = TRADING_SYMBOLS.flatMap((symbol) => kinds.map((kind) => `${symbol}@${kind}`)).slice(0, 201);
    const stream = new MarketClient().connect();
    expect(topics.map((topic) => stream.subscribe(topic)).slice(199)).toEqual([
      reply(0, ""),
      reply(80403, "your topic num over max 200"),
    ]);
    expect(stream.frames(1_000)).toHaveLength(200);
  });

  test.each(["hello", "", "null", "{}", '{"reqType":"sub","dataType":["BTC-USDT@trade"]}'])(
    "the malformed message '%s' gets no reply",
    (text) => expect(new MarketClient().connect().say(text)).toEqual([]),
  );
});

describe("pings", () => {
  test("come every 5 s", () => {
    const stream = new MarketClient().connect();
    expect([4_999, 1, 4_999, 1].map((ms) => stream.step(ms))).toEqual([[], ["Ping"], [], ["Ping"]]);
  });

  test.each([
    ["never answers", "", 30],
    ["answers", "Pong", undefined],
  ])("a client that %s is timed out only after 30 s without a Pong", (_behavior, answer, timedOutAfter) => {
    const stream = new MarketClient().connect();
    const seconds = Array.from({ length: 60 }, (_, i) => i + 1).find(() => {
      if (stream.step(1_000).length > 0) stream.say(answer);
      return stream.session.isTimedOut;
    });
    expect(seconds).toBe(timedOutAfter);
  });

  test("a one-hour jump of the simulated clock does not disconnect the client for missing Pong replies", () => {
    const stream = new MarketClient().connect();
    stream.step(HOUR);
    expect(stream.session.isTimedOut).toBe(false);
  });
});

test("the stream session returns a worker's heartbeat message, parsed, to the server code, and sends no reply on the WebSocket", () => {
  const sent: string[] = [];
  const session = new StreamSession(DEFAULT_BEHAVIOR, (text) => sent.push(text), NOW);
  expect(session.receive('{"reqType":"tick","instance":"a","job":"j","at":1}', NOW)).toMatchObject({ instance: "a" });
  expect(sent).toEqual([]);
});
