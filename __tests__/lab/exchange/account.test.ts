/** Tests the exchange double's account: its checks of signed requests, its positions, and its faults. */
import { createHmac } from "node:crypto";
import { install } from "@sinonjs/fake-timers";
import type { AccountOptions } from "../../../lab/doubles/exchange/account";
import { ExchangeDouble } from "../../../lab/doubles/exchange/app";

const NOW = Date.parse("2026-01-01T12:34:56.789Z");
const ORDER = "/openApi/swap/v2/trade/order";
const POSITIONS = "/openApi/swap/v2/user/positions";
const KEY = { apiKey: "key", secretKey: "secret" };
const ENTRY = { symbol: "BTC-USDT", side: "BUY", positionSide: "LONG", type: "MARKET", quantity: 0.3 };
/** How the app closes a long. */
const APP_CLOSE = { side: "SELL", positionSide: "SHORT", reduceOnly: true };
const btc = (side: "long" | "short", size: number) => ({ symbol: "BTC-USDT", side, size });

type Fields = Record<string, string | number | boolean>;
type Sender = Partial<typeof KEY> & { readonly source?: string; readonly signal?: AbortSignal };

function sign(fields: Fields, secretKey = KEY.secretKey): string {
  const sorted = Object.entries({ timestamp: NOW, ...fields }).toSorted(([a], [b]) => (a < b ? -1 : 1));
  const signature = createHmac("sha256", secretKey).update(sorted.map((it) => it.join("=")).join("&"));
  const query = sorted.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join("&");
  return `${query}&signature=${signature.digest("hex")}`;
}

function start(options: AccountOptions = {}) {
  const exchange = new ExchangeDouble(() => [], undefined, { ...KEY, ...options });
  const send = async (method: string, path: string, body?: string, sender: Sender = {}) => {
    const { apiKey = KEY.apiKey, source = "10.0.0.9", signal } = sender;
    const init = { method, body, signal, headers: { "x-bx-apikey": apiKey } };
    const response = await exchange.handle(new Request(`http://exchange.test${path}`, init), source, NOW);
    const text = await response.text();
    return { ...(text.startsWith("{") && JSON.parse(text)), status: response.status, text };
  };
  const signed = (method: string, path: string, fields: Fields = {}, sender: Sender = {}) =>
    send(method, `${path}?${sign(fields, sender.secretKey)}`, undefined, sender);
  return {
    exchange,
    send,
    signed,
    order: (fields: Fields = {}, sender?: Sender) => signed("POST", ORDER, { ...ENTRY, ...fields }, sender),
    held: () => exchange.account.report().positions,
  };
}

test.each<[string, number, AccountOptions, Fields, Sender?]>([
  ["an unknown key", 100413, {}, {}, { apiKey: "other" }],
  ["a revoked key", 100413, { revoked: true }, {}],
  ["a wrong secret, also if lenient", 100001, { lenient: true }, {}, { secretKey: "other" }],
  ["an unlisted address", 100419, { allowedAddresses: ["10.0.0.1"] }, {}],
  ["a clock that is behind", 100421, { clockOffsetMs: 5_001 }, {}],
  ["a clock that is ahead", 100421, { clockOffsetMs: -1_001 }, { recvWindow: 1_000 }],
  ["a timestamp that is no number", 100421, {}, { timestamp: "now" }],
  ["a symbol without its hyphen", 109400, {}, { symbol: "BTCUSDT" }],
  ["an unknown symbol", 109425, {}, { symbol: "NONE-USDT" }],
  ["no quantity", 109400, {}, { quantity: 0 }],
  ["reduceOnly in hedge mode", 109400, {}, { side: "SELL", reduceOnly: true }],
  ["BOTH in hedge mode", 109400, {}, { positionSide: "BOTH" }],
  ["a position side in one-way mode", 109400, { mode: "one-way" }, {}],
  ["the app's close in hedge mode", 109400, { positions: [btc("long", 1)] }, APP_CLOSE],
  ["the app's close in one-way mode", 109400, { mode: "one-way", positions: [btc("long", 1)] }, APP_CLOSE],
  ["closing no position", 101205, {}, { side: "SELL" }],
  ["closing no position, also if lenient", 101205, { lenient: true }, APP_CLOSE],
  ["closing more than is open", 101290, { positions: [btc("long", 0.2)] }, { side: "SELL" }],
])(
  "an invalid order (%s) is refused with the code %i, is recorded as refused, and changes no position",
  async (...[, code, options, fields, sender]) => {
    const { exchange, order, held } = start(options);
    expect(await order(fields, sender)).toMatchObject({ status: 200, code });
    expect(exchange.orders.report()).toMatchObject({ received: 1, orders: [{ status: "REFUSED", code }] });
    expect(held()).toEqual(options.positions ?? []);
  },
);

test("reading positions requires a valid signature over all query parameters, and an allowed source address", async () => {
  const { exchange, send, signed } = start({ allowedAddresses: ["10.0.0.9"], clockOffsetMs: 5_000 });
  expect((await signed("GET", POSITIONS)).code).toBe(0);
  expect((await send("GET", `${POSITIONS}?timestamp=${NOW}`)).code).toBe(100412);
  expect((await send("GET", `${POSITIONS}?${sign({})}&symbol=BTC-USDT`)).code).toBe(100001);
  expect((await signed("GET", POSITIONS, {}, { source: "10.0.0.2" })).code).toBe(100419);
  expect(exchange.orders.report()).toMatchObject({ received: 0, refusedBySource: { "10.0.0.2": 1 } });
  expect((await send("GET", "/openApi/swap/v2/server/time")).data).toEqual({ serverTime: NOW + 5_000 });
});

test("in hedge mode, a long and a short are separate positions", async () => {
  const { order, signed } = start();
  expect((await signed("GET", "/openApi/swap/v1/positionSide/dual")).data).toEqual({ dualSidePosition: "true" });
  await order({ takeProfit: '{"type": "TAKE_PROFIT_MARKET"}' });
  await order({ side: "SELL", positionSide: "SHORT", quantity: 2 });
  await order({ side: "SELL", quantity: 0.1 });
  expect((await signed("GET", POSITIONS)).data).toMatchObject([
    { symbol: "BTC-USDT", positionSide: "SHORT", positionAmt: "2" },
    { symbol: "BTC-USDT", positionSide: "LONG", positionAmt: "0.2" },
  ]);
  expect((await signed("GET", POSITIONS, { symbol: "ETH-USDT" })).data).toEqual([]);
});

test("in one-way position mode, an opposite order is netted against the existing position", async () => {
  const { order, signed, held } = start({ mode: "one-way" });
  expect((await signed("GET", "/openApi/swap/v1/positionSide/dual")).data).toEqual({ dualSidePosition: "false" });
  await order({ positionSide: "BOTH" });
  await order({ positionSide: "BOTH", side: "SELL", quantity: 1 });
  expect(held()).toEqual([btc("short", 0.7)]);
  await order({ positionSide: "BOTH", quantity: 0.7, reduceOnly: true });
  expect(held()).toEqual([]);
});

test.each(["hedge", "one-way"] as const)(
  "with the lenient option in %s mode, the account accepts the app's nonstandard orders (unhyphenated symbol, wrong closing side)",
  async (mode) => {
    const { order, held } = start({ lenient: true, mode });
    expect((await order({ symbol: "BTCUSDT" })).data.order.orderId).toMatch(/^\d{19}$/);
    expect(held()).toEqual([btc("long", 0.3)]);
    expect((await order(APP_CLOSE)).code).toBe(0);
    expect(held()).toEqual([]);
  },
);

test("a filled order is found by order id or client order id, but not by the id rounded to a JavaScript number, and cannot be cancelled", async () => {
  const { send, signed } = start();
  const { data, text } = await send("POST", ORDER, sign({ ...ENTRY, clientOrderID: "C1" }));
  const { orderId, orderID } = data.order;
  expect(text).toContain(`"orderId":${orderID},`);
  expect(orderId).toBeGreaterThan(Number.MAX_SAFE_INTEGER);
  for (const by of [{ orderId: orderID }, { clientOrderId: "c1" }] as Fields[])
    expect((await signed("GET", ORDER, by)).data.order).toMatchObject({ status: "FILLED", executedQty: "0.3" });
  expect((await signed("GET", ORDER, { orderId })).code).toBe(109421);
  expect((await signed("DELETE", ORDER, { orderId: orderID })).code).toBe(109421);
});

test("an order that repeats a client order id is refused, and /lab/orders reports the duplicate with both source addresses", async () => {
  const { order, send, held } = start();
  expect((await order({ clientOrderId: "c1" }, { source: "10.0.0.1" })).code).toBe(0);
  expect((await order({ clientOrderId: "c1" }, { source: "10.0.0.2" })).code).toBe(101400);
  expect(held()).toEqual([btc("long", 0.3)]);
  expect(await send("GET", "/lab/orders")).toMatchObject({
    received: 2,
    byClientOrderId: { c1: 2 },
    duplicates: [{ clientOrderId: "c1", count: 2, sources: ["10.0.0.1", "10.0.0.2"] }],
    bySource: { "10.0.0.1": 1, "10.0.0.2": 1 },
  });
});

test("an order to the test endpoint is authenticated and counted, but opens no position and does not consume an injected fault", async () => {
  const { exchange, signed } = start({ dropOrders: 1, loseReplies: 1 });
  for (const secretKey of ["secret", "other"])
    await signed("POST", `${ORDER}/test`, { ...ENTRY, clientOrderId: "c1" }, { secretKey });
  expect(exchange.orders.report()).toMatchObject({
    orders: [{ status: "TESTED" }, { status: "REFUSED" }],
    duplicates: [{ count: 2 }],
  });
  expect(exchange.account.report()).toMatchObject({ positions: [], dropOrders: 1, loseReplies: 1 });
});

test("with loseReplies: 1, the next valid order is filled but answered with 504, and a rejected order does not consume the fault", async () => {
  const { order, held } = start({ loseReplies: 1 });
  const replies = [await order({ quantity: 0 }), await order(), await order()];
  expect(replies.map(({ status }) => status)).toEqual([200, 504, 200]);
  expect(held()).toEqual([btc("long", 0.6)]);
});

test.each([
  ["a delayed order is filled at once", { replyDelayMs: 60_000 }, [btc("long", 0.3)], 200],
  ["a dropped order is never filled", { dropOrders: 1 }, [], 504],
])(
  "with an order fault injected in the exchange double, %s, and the response arrives a minute later",
  async (_, options, positions, status) => {
    const clock = install({ toFake: ["setTimeout", "clearTimeout"] });
    try {
      const { exchange, order, held } = start(options);
      let hasReplied = false;
      const reply = order().finally(() => (hasReplied = true));
      await clock.tickAsync(59_999);
      expect([hasReplied, held(), exchange.orders.report().received]).toEqual([false, positions, 1]);
      await clock.tickAsync(1);
      expect([(await reply).status, held()]).toEqual([status, positions]);
    } finally {
      clock.uninstall();
    }
  },
);

test("with dropOrders: 1, the first order gets no response until its client aborts, and the second order is filled", async () => {
  const { exchange, order } = start({ dropOrders: 1 });
  const client = new AbortController();
  const dropped = order({}, { signal: client.signal });
  await order();
  client.abort();
  await dropped;
  expect(exchange.orders.report().orders).toMatchObject([{ status: "DROPPED" }, { status: "FILLED" }]);
});

test("PUT /lab/account applies all of its changes or none, and POST /lab/reset keeps the account's settings and positions", async () => {
  const { send, order } = start();
  await order();
  const changes = { mode: "one-way", positions: [btc("short", 2)] };
  expect(await send("PUT", "/lab/account", JSON.stringify(changes))).toMatchObject(changes);
  expect((await send("PUT", "/lab/account", '{"mode":"hedge","dropOrders":-1}')).status).toBe(400);
  await send("POST", "/lab/reset");
  expect(await send("GET", "/lab/account")).toMatchObject({ ...changes, lenient: false, signatures: [] });
});

test("after POST /lab/keys adds a second API key, requests signed with either key are accepted", async () => {
  const { send, signed } = start();
  const added = { apiKey: "second", secretKey: "its secret" };
  await send("POST", "/lab/keys", JSON.stringify(added));
  for (const key of [KEY, added]) expect((await signed("GET", POSITIONS, {}, key)).code).toBe(0);
});

test("signed requests to any path are counted, and the last 200 signatures are kept", async () => {
  const { exchange, send, signed } = start();
  await send("GET", "/openApi/swap/v2/server/time");
  await signed("POST", "/openApi/swap/v2/trade/closeAllPositions");
  for (let i = 0; i < 200; i++) await signed("GET", POSITIONS);
  const { requests, signatures } = exchange.account.report();
  expect(requests).toEqual({ [`GET ${POSITIONS}`]: 200, "POST /openApi/swap/v2/trade/closeAllPositions": 1 });
  expect(signatures).toEqual(Array(200).fill(sign({}).slice(-64)));
});
