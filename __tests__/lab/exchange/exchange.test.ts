/** Tests the exchange double's orders, and the requests that it records. */
import { AlertSink } from "../../../lab/doubles/exchange/alerts";
import { ExchangeDouble } from "../../../lab/doubles/exchange/app";
import { RequestIdCounter } from "../../../lab/doubles/exchange/request-counts";

const NOW = Date.parse("2026-01-01T12:34:56.789Z");
const SIGNED = "timestamp=1&signature=s";

async function ask(
  exchange: ExchangeDouble,
  method: string,
  path: string,
  options: { readonly headers?: Record<string, string>; readonly body?: string; readonly source?: string } = {},
): Promise<{ status: number; body: { code?: number; msg?: string; data?: unknown } }> {
  const { source = "10.0.0.9", ...init } = options;
  const response = await exchange.handle(new Request(`http://exchange.test${path}`, { method, ...init }), source, NOW);
  return { status: response.status, body: (await response.json()) as { code?: number } };
}

describe("orders", () => {
  const order = `/openApi/swap/v2/trade/order?symbol=BTC-USDT&side=BUY&type=MARKET&quantity=1&clientOrderId=c1`;
  const key = { "X-BX-APIKEY": "k" };

  test("without key, signature or time they are refused, and not kept", async () => {
    const exchange = new ExchangeDouble(() => []);
    expect((await ask(exchange, "POST", `${order}&${SIGNED}`)).body.code).toBe(100413);
    expect((await ask(exchange, "POST", `${order}&timestamp=1`, { headers: key })).body.code).toBe(100001);
    expect((await ask(exchange, "POST", `${order}&signature=s`, { headers: key })).body.code).toBe(100421);
    expect(exchange.orders.report().received).toBe(0);
  });

  test("a repeated order is stored twice, and reported as a duplicate with its senders", async () => {
    const exchange = new ExchangeDouble(() => []);
    for (const source of ["10.0.0.1", "10.0.0.2"])
      expect((await ask(exchange, "POST", `${order}&${SIGNED}`, { headers: key, source })).body.code).toBe(0);
    expect((await ask(exchange, "GET", "/lab/orders")).body).toMatchObject({
      received: 2,
      byClientOrderId: { c1: 2 },
      duplicates: [{ clientOrderId: "c1", count: 2, sources: ["10.0.0.1", "10.0.0.2"] }],
      bySource: { "10.0.0.1": 1, "10.0.0.2": 1 },
    });
  });

  test("an order is found by either id and can be cancelled, also with form parameters", async () => {
    const exchange = new ExchangeDouble(() => []);
    const placed = await ask(exchange, "POST", "/openApi/swap/v2/trade/order", {
      headers: key,
      body: `symbol=ETH-USDT&quantity=2&clientOrderID=c2&${SIGNED}`,
    });
    const { orderId } = (placed.body.data as { order: { orderId: string } }).order;
    for (const by of [`orderId=${orderId}`, "clientOrderId=c2"])
      expect(
        (await ask(exchange, "GET", `/openApi/swap/v2/trade/order?${by}&${SIGNED}`, { headers: key })).body.data,
      ).toMatchObject({ order: { orderId, status: "FILLED", executedQty: "2" } });
    expect(
      (await ask(exchange, "DELETE", `/openApi/swap/v2/trade/order?orderId=${orderId}&${SIGNED}`, { headers: key }))
        .body.data,
    ).toMatchObject({ order: { status: "CANCELLED" } });
    expect(
      (await ask(exchange, "GET", `/openApi/swap/v2/trade/order?orderId=7&${SIGNED}`, { headers: key })).body.msg,
    ).toMatch(/does not exist/);
  });

  test("reset forgets everything", async () => {
    const exchange = new ExchangeDouble(() => []);
    await ask(exchange, "POST", `${order}&${SIGNED}`, { headers: key });
    await ask(exchange, "POST", "/lab/echo", { body: '{"id":"x"}' });
    await ask(exchange, "POST", "/lab/reset");
    expect([exchange.orders.report().received, exchange.ids.report().received, exchange.requests.report()]).toEqual([
      0,
      0,
      {},
    ]);
  });
});

describe("the double's own endpoints", () => {
  test("the worker's own orders can be turned off until the next reset", async () => {
    const exchange = new ExchangeDouble(() => []);
    const wanted = async () => (await ask(exchange, "GET", "/lab/worker-orders")).body;
    expect(await wanted()).toBe(true);
    await ask(exchange, "DELETE", "/lab/worker-orders");
    expect(await wanted()).toBe(false);
    await ask(exchange, "POST", "/lab/reset");
    expect(await wanted()).toBe(true);
  });

  test("requests are counted by method and path, except those to these endpoints", async () => {
    const exchange = new ExchangeDouble(() => [{ address: "10.0.0.5", since: "2026-01-01T00:00:00.000Z", topics: 40 }]);
    await ask(exchange, "GET", "/openApi/swap/v2/quote/ticker?symbol=BTC-USDT");
    expect((await ask(exchange, "GET", "/lab/requests")).body).toEqual({
      requests: { "GET /openApi/swap/v2/quote/ticker": 1 },
      peak: { perSecond: 1, per10Seconds: 1, perSecondPerEndpoint: 1 },
      refused: 0,
    });
    expect((await ask(exchange, "GET", "/lab/connections")).body).toMatchObject({
      connections: [{ address: "10.0.0.5", topics: 40 }],
    });
  });

  test("ids are counted across reporters, and the oldest are dropped when there are too many", () => {
    const ids = new RequestIdCounter();
    for (let i = 0; i < 200_005; i++) ids.add(`id-${i}`, "a", NOW);
    expect(ids.add("id-200004", "b", NOW)).toBe(2);
    expect(ids.report()).toMatchObject({
      ids: 200_000,
      forgotten: 5,
      duplicates: [{ id: "id-200004", reporters: ["a", "b"] }],
    });
  });

  test("an echo without an id is refused", async () => {
    for (const body of ["", "{}", '{"id":7}', "[]"])
      expect((await ask(new ExchangeDouble(() => []), "POST", "/lab/echo", { body })).status).toBe(400);
  });
});

test("alerts and dead-man's signals are recorded with whether they had a token, but never the token itself", async () => {
  const sink = new AlertSink();
  const send = (method: string, path: string, init: RequestInit = {}) =>
    sink.handle(new Request(`http://alerts.test${path}`, { method, ...init }), "10.0.0.3", NOW);
  expect(
    (await send("POST", "/alerts", { headers: { authorization: "Bearer hunter2" }, body: '{"severity":"high"}' }))
      .status,
  ).toBe(202);
  expect((await send("GET", "/heartbeat")).status).toBe(200);
  const text = await (await send("GET", "/lab/alerts")).text();
  expect(JSON.parse(text)).toMatchObject({
    alerts: [{ body: { severity: "high" }, authorized: true, source: "10.0.0.3" }],
    heartbeats: [{ method: "GET", authorized: false }],
  });
  expect(text).not.toMatch(/hunter2/);
});
