import { ORDER_UNSETTLED_AFTER_MS } from "../../contracts/positions";
import { comparePositions, formatPositionSize, toExchangeSymbol } from "../../runtime/shared/position-comparison";
import { books, long, order, reading, short } from "./support/readings";

const judge = (...args: Parameters<typeof comparePositions>) =>
  comparePositions(...args).positions.map((it) => `${it.symbol} ${it.side} ${it.app} ${it.exchange} ${it.verdict}`);

test.each([
  ["XAUTUSDT", "XAUT-USDT"],
  ["Gold-USDT", "XAUT-USDT"],
  ["btc-usdt", "BTC-USDT"],
  ["PAXGUSDT", "PAXG-USDT"],
  ["BTC-USDC", "BTC-USDC"],
])("the instrument %s maps to the exchange's symbol %s", (instrument, symbol) =>
  expect(toExchangeSymbol(instrument)).toBe(symbol),
);

test("position sizes are formatted without an exponent, and whole numbers keep their trailing zeros", () => {
  expect([0, 100, 0.0000001, 10.5].map(formatPositionSize)).toEqual(["0", "100", "0.0000001", "10.5"]);
});

test("positions under aliases of one symbol are summed without floating-point error", () => {
  const app = books([long(0.1, "XAUTUSDT"), long(0.2, "Gold-USDT")]);
  expect(judge(reading(app, [long(0.3, "XAUT-USDT")]))).toEqual(["XAUT-USDT long 0.3 0.3 equal"]);
});

test("the app's and the exchange's positions differ if the size is off by 0.0001, one is missing, or they are on opposite sides", () => {
  expect(judge(reading(books([long(1)]), [long(1.0001)]))).toEqual(["BTC-USDT long 1 1.0001 differs"]);
  expect(judge(reading(books(), [long(1)]))).toEqual(["BTC-USDT long 0 1 differs"]);
  expect(judge(reading(books([long(1)]), [short(1)]))).toEqual([
    "BTC-USDT long 1 0 differs",
    "BTC-USDT short 0 1 differs",
  ]);
});

test("a long and a short offset each other only in one-way mode", () => {
  const app = books([long(3), short(1)]);
  const exchange = { positions: [long(2)], isOneWay: true };
  expect(judge(reading(app, [], { exchange }))).toEqual(["BTC-USDT long 2 2 equal"]);
  expect(judge(reading(app, [long(2)]))).toEqual(["BTC-USDT long 3 2 differs", "BTC-USDT short 1 0 differs"]);
});

test("opening and closing a trade never shows as a position difference, at whatever moments the app and the exchange are read", () => {
  const [entry, close] = [order(long(1), 0), order(long(1), 0, "exit")];
  // The app's books and the exchange's size after each step, with 5 held throughout.
  const steps = [
    [books([long(5)]), 5],
    [books([long(6)], [entry]), 5],
    [books([long(6)], [entry]), 6],
    [books([long(6)]), 6],
    [books([long(6)], [close]), 6],
    [books([long(6)], [close]), 5],
    [books([long(5)]), 5],
  ] as const;
  const verdicts = new Set<string>();
  for (const [first, [before]] of steps.entries())
    // A whole entry and its close within one reading is left to the guardian's second reading.
    for (const [offset, [after]] of steps.slice(first, first + 6).entries())
      for (const [, size] of steps.slice(first, first + offset + 1))
        verdicts.add(comparePositions(reading(before, [long(size)], { app: [before, after] })).positions[0].verdict);
  expect(verdicts).toEqual(new Set(["equal", "in-flight"]));
});

test("an order in flight does not excuse a position difference larger than the order, or one in another symbol or side", () => {
  const app = books([long(6), short(1), long(1, "ETH-USDT")], [order(long(1), 0)]);
  expect(judge(reading(app, [long(4)])).map((row) => row.split(" ").at(-1))).toEqual(["differs", "differs", "differs"]);
});

test("an order pending longer than ORDER_UNSETTLED_AFTER_MS is reported as unsettled, and no longer excuses a position difference", () => {
  const at = (ageMs: number) => comparePositions(reading(books([long(1)], [order(long(1, "BTCUSDT"), ageMs)])));
  expect(at(ORDER_UNSETTLED_AFTER_MS - 1)).toMatchObject({ positions: [{ verdict: "in-flight" }], unsettled: [] });
  expect(at(ORDER_UNSETTLED_AFTER_MS)).toMatchObject({
    positions: [{ verdict: "differs" }],
    unsettled: [{ symbol: "BTC-USDT" }],
  });
});

test("an excluded symbol's positions are not compared, however the symbol is spelled, but its unsettled order is still reported", () => {
  const app = books([], [order(long(1), ORDER_UNSETTLED_AFTER_MS)]);
  expect(comparePositions(reading(app, [long(1), long(1, "ETH-USDT")]), ["BTCUSDT"])).toMatchObject({
    positions: [{ symbol: "ETH-USDT" }],
    unsettled: [{ symbol: "BTC-USDT" }],
  });
});

test("if the app's or the exchange's positions cannot be read, the verdict is 'unread' instead of assuming no position", () => {
  const failure = { error: "down" };
  expect(judge(reading(books([long(1)]), [], { exchange: failure }))).toEqual(["BTC-USDT long 1 null unread"]);
  expect(judge(reading(books(), [long(1)], { app: failure }))).toEqual(["BTC-USDT long null 1 unread"]);
  expect(comparePositions(reading(books(), [], { app: failure }))).toMatchObject({
    isLive: null,
    errors: { app: "down" },
  });
});
