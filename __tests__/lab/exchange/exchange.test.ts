/** Tests the exchange double's own endpoints, and the requests that it records. */
import { AlertSink } from "../../../lab/doubles/exchange/alerts";
import { ExchangeDouble } from "../../../lab/doubles/exchange/app";
import { RequestIdCounter } from "../../../lab/doubles/exchange/request-counts";

const NOW = Date.parse("2026-01-01T12:34:56.789Z");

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

describe("the exchange double's /lab control endpoints", () => {
  test("POST /lab/reset clears the recorded orders, request ids and request counts", async () => {
    const exchange = new ExchangeDouble(() => []);
    await ask(exchange, "POST", "/openApi/swap/v2/trade/order?symbol=BTC-USDT");
    await ask(exchange, "POST", "/lab/echo", { body: '{"id":"x"}' });
    await ask(exchange, "POST", "/lab/reset");
    expect([exchange.orders.report().received, exchange.ids.report().received, exchange.requests.report()]).toEqual([
      0,
      0,
      {},
    ]);
  });

  test("DELETE /lab/worker-orders turns off the worker double's periodic test orders until the next POST /lab/reset", async () => {
    const exchange = new ExchangeDouble(() => []);
    const wanted = async () => (await ask(exchange, "GET", "/lab/worker-orders")).body;
    expect(await wanted()).toBe(true);
    await ask(exchange, "DELETE", "/lab/worker-orders");
    expect(await wanted()).toBe(false);
    await ask(exchange, "POST", "/lab/reset");
    expect(await wanted()).toBe(true);
  });

  test("GET /lab/requests counts requests by method and path, and leaves out requests to /lab endpoints", async () => {
    const exchange = new ExchangeDouble(() => [{ address: "10.0.0.5", since: "2026-01-01T00:00:00.000Z", topics: 40 }]);
    await ask(exchange, "GET", "/openApi/swap/v2/quote/ticker?symbol=BTC-USDT");
    expect((await ask(exchange, "GET", "/lab/requests")).body).toEqual({
      requests: { "GET /openApi/swap/v2/quote/ticker": 1 },
      peak: { perSecond: 1, per10Seconds: 1, perSecondPerEndpoint: 1 },
      refused: 0,
      errorBans: 0,
    });
    expect((await ask(exchange, "GET", "/lab/connections")).body).toMatchObject({
      connections: [{ address: "10.0.0.5", topics: 40 }],
    });
  });

  test("a request id reported by two API instances counts as a duplicate, and only the newest 200,000 ids are kept", () => {
    const ids = new RequestIdCounter();
    for (let i = 0; i < 200_005; i++) ids.add(`id-${i}`, "a", NOW);
    expect(ids.add("id-200004", "b", NOW)).toBe(2);
    expect(ids.report()).toMatchObject({
      ids: 200_000,
      forgotten: 5,
      duplicates: [{ id: "id-200004", reporters: ["a", "b"] }],
    });
  });

  test("POST /lab/echo without a string id is refused", async () => {
    for (const body of ["", "{}", '{"id":7}', "[]"])
      expect((await ask(new ExchangeDouble(() => []), "POST", "/lab/echo", { body })).status).toBe(400);
  });
});

test("the alert receiver records alerts and dead man's switch heartbeats with whether a token was sent, but never the token itself", async () => {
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
