/** Tests the API double's responses to the requests that operations make. */
import { FEED_NAMES } from "../../../contracts/markets";
import { ExchangeDouble } from "../../../lab/doubles/exchange/app";
import { startApi } from "./support/api-double";

const market = { market: { candles: [{ close: 1 }], lastPrice: 2 } };
const DECIDE = "/agents/gold-rl-agent/runs/run-1/decisions";

describe("authentication in the API double", () => {
  test.each(["/health", "/metrics"])("%s needs no token", async (path) => {
    expect((await startApi().call("GET", path, { headers: { authorization: "" } })).status).toBe(200);
  });

  test.each(["/ops/alerts", "/data-sources/status", "/lab/requests", "/no/such/path"])(
    "%s requires the token",
    async (path) => {
      for (const authorization of ["", "Bearer wrong", "Basic token"])
        expect(await startApi().call("GET", path, { headers: { authorization } })).toMatchObject({
          status: 401,
          body: { error: "Unauthorized" },
        });
    },
  );

  test("without API_TOKEN no token is required, as in the app", async () => {
    expect(
      (await startApi({ API_TOKEN: undefined }).call("GET", "/ops/alerts", { headers: { authorization: "" } })).status,
    ).toBe(200);
  });
});

describe("identification of the API double", () => {
  test("every response identifies the double and its version", async () => {
    const { call } = startApi();
    for (const path of ["/health", "/metrics", "/ops/alerts", "/no/such/path"]) {
      const { headers } = await call("GET", path);
      expect([path, headers.get("x-gvfx-double"), headers.get("x-gvfx-double-version")]).toEqual([path, "api", "7"]);
    }
  });

  test("an app route that the double lacks returns 501, and any other route 404", async () => {
    const { call } = startApi();
    expect((await call("POST", "/ops/learning/run")).status).toBe(501);
    expect((await call("POST", "/no/such/path")).status).toBe(404);
  });
});

describe("the API double while its Convex database is down", () => {
  const zeros = { totals: { open: 0, healing: 0 }, open_events: [] };
  test.each([
    ["/ops/gaps/health", 200, zeros],
    ["/ops/ingestion/runs", 200, { data: [], total: 0 }],
    ["/ops/ingestion/status", 200, { sources: [] }],
    ["/ops/audit", 200, { data: [] }],
    ["/agents/a/kill-switch", 200, { enabled: false, reason: null }],
    ["/agent/config", 200, { id: "local-fallback", mode: "paper" }],
    ["/ops/alerts", 500, { error: "Convex is away" }],
    ["/data-sources/status", 500, { error: "Convex is away" }],
    ["/health", 200, { status: "ok" }],
  ])("GET %s returns %i, as the app does", async (path, status, body) => {
    const { call, store } = startApi();
    store.down = true;
    expect(await call("GET", path)).toMatchObject({ status, body });
  });

  test("a trading decision returns 500, and no order reaches the exchange", async () => {
    const { call, store, exchange } = startApi();
    store.down = true;
    expect((await call("POST", DECIDE, { body: market })).status).toBe(500);
    expect(exchange.orders.report().received).toBe(0);
  });
});

describe("read endpoints of the API double", () => {
  test("/ops/gaps/health counts unresolved market data gaps by pair and by source", async () => {
    const { call, store } = startApi();
    const event = (pair: string, status: string, detected_at: string) => ({
      id: pair,
      pair,
      source_type: "bingx_candles",
      status,
      detected_at,
    });
    store
      .table("data_gap_events")
      .push(
        event("BTC-USDT", "open", "2026-01-02T00:00:00.000Z"),
        event("ETH-USDT", "healing", "2026-01-01T00:00:00.000Z"),
        event("ETH-USDT", "resolved", "2025-01-01T00:00:00.000Z"),
      );
    expect((await call("GET", "/ops/gaps/health")).body).toMatchObject({
      totals: {
        open: 1,
        healing: 1,
        last_detected_at: "2026-01-02T00:00:00.000Z",
        oldest_open_at: "2026-01-01T00:00:00.000Z",
      },
      by_pair: [
        { pair: "BTC-USDT", open: 1 },
        { pair: "ETH-USDT", healing: 1 },
      ],
      by_source: [{ source_type: "bingx_candles", open: 1, healing: 1 }],
    });
    expect((await call("GET", "/ops/gaps/health?pair=NO-SUCH")).body).toEqual({ error: "Invalid pair" });
  });

  test("/data-sources/status reports a data source as stale if its last data is old, and as ok if it is recent or there is none yet", async () => {
    const { call, store } = startApi();
    const seen = (source_type: string, ageMs: number) => ({
      pair: "BTC-USDT",
      source_type,
      last_seen_at: new Date(Date.now() - ageMs).toISOString(),
    });
    store.table("data_source_status").push(seen("bingx_ticker", 1_000), seen("bingx_trades", 130_000));
    const { body } = await call("GET", "/data-sources/status?pair=BTC-USDT");
    const status = Object.fromEntries(
      (body as { source_type: string; status: string }[]).map((row) => [row.source_type, row.status]),
    );
    expect(status).toMatchObject({ bingx_ticker: "ok", bingx_trades: "stale", bingx_candles: "ok" });
  });
});

describe("orders placed by the API double", () => {
  test("a decision places one order at the exchange, under the client order id in the response", async () => {
    const { call, store, exchange } = startApi();
    const { status, body } = await call("POST", DECIDE, { body: market });
    expect(status).toBe(200);
    const { clientOrderId } = body as { clientOrderId: string };
    expect(exchange.orders.report()).toMatchObject({
      received: 1,
      duplicates: [],
      byClientOrderId: { [clientOrderId]: 1 },
    });
    expect(store.table("trade_executions")).toMatchObject([
      { client_order_id: clientOrderId, status: "filled", filled_quantity: 1 },
    ]);
  });

  test("a decision that is sent twice trades twice, as in the app", async () => {
    const { call, exchange } = startApi();
    for (let i = 0; i < 2; i++) await call("POST", DECIDE, { body: market, headers: { "x-request-id": "one" } });
    expect(exchange.orders.report().received).toBe(2);
    expect(exchange.ids.report().duplicates).toMatchObject([{ id: "one", count: 2 }]);
  });

  test("the kill switch blocks decisions, but lets open positions be closed", async () => {
    const { call, exchange } = startApi();
    const { body } = await call("POST", DECIDE, { body: market });
    expect((await call("POST", "/agents/a/kill-switch", { body: { enabled: true, reason: "drill" } })).body).toEqual({
      enabled: true,
      reason: "drill",
    });
    expect((await call("GET", "/agents/a/kill-switch")).body).toEqual({ enabled: true, reason: "drill" });
    expect(await call("POST", DECIDE, { body: market })).toMatchObject({
      status: 500,
      body: { error: "Kill switch enabled. Execution blocked." },
    });
    expect((await call("POST", `/trades/${(body as { trade: { id: string } }).trade.id}/close`)).status).toBe(200);
    expect(exchange.orders.report().received).toBe(2);
  });

  test("closing a trade reduces both the stored trade and the position at the exchange", async () => {
    const { call, store, exchange } = startApi();
    await call("POST", DECIDE, { body: market });
    const close = `/trades/${String(store.table("trades")[0].id)}/close`;
    await call("POST", close, { body: { quantity: 0.25 } });
    expect(store.table("trades")).toMatchObject([{ position_size: 0.75, closed_at: null }]);
    expect(exchange.account.report().positions).toMatchObject([{ size: 0.75 }]);
    await call("POST", close);
    expect(store.table("trades")).toMatchObject([{ position_size: 0, closed_at: expect.any(String) }]);
    expect(exchange.account.report().positions).toEqual([]);
    expect((await call("POST", close)).status).toBe(500);
  });

  test("a trading decision with test: true sends a test order to the exchange, and creates neither a trade nor a position", async () => {
    const { call, store, exchange } = startApi();
    expect((await call("POST", DECIDE, { body: { ...market, test: true } })).status).toBe(200);
    expect(exchange.orders.report().orders).toMatchObject([{ status: "TESTED" }]);
    expect([store.table("trades"), exchange.account.report().positions]).toEqual([[], []]);
  });

  test("without exchange keys no order is sent, and the trade is recorded as rejected", async () => {
    const { call, store, exchange } = startApi({ BINGX_API_KEY: undefined });
    expect(await call("POST", DECIDE, { body: market })).toMatchObject({
      status: 500,
      body: { error: "Missing BingX API credentials." },
    });
    expect(exchange.orders.report().received).toBe(0);
    expect(store.table("trades")).toMatchObject([{ status: "rejected" }]);
  });

  test("/ops/trading/reconcile marks an order as filled when the exchange filled it but its response was lost", async () => {
    const { call, store } = startApi();
    await call("POST", DECIDE, { body: market });
    Object.assign(store.table("trade_executions")[0], {
      exchange_order_id: null,
      reconciliation_status: "pending",
      status: "submitted",
    });
    Object.assign(store.table("trades")[0], { status: "placed" });
    expect((await call("POST", "/ops/trading/reconcile")).body).toMatchObject({ checked: 1, updated: 1, errors: 0 });
    expect(store.table("trades")).toMatchObject([{ status: "filled" }]);
    expect(store.table("trade_executions")).toMatchObject([{ status: "filled" }]);
  });
});

describe("market data backfills through the API double", () => {
  test("a backfill fetches no more history than max_batches allows, and responds only after all rows are written", async () => {
    const { call, store } = startApi();
    const { status, body } = await call("POST", "/ingestion/bingx/backfill", {
      body: { pairs: ["btc-usdt"], max_batches: 2 },
    });
    expect([status, body]).toMatchObject([
      202,
      [{ pair: "BTC-USDT", candlesInserted: 1500, tradesInserted: 1000, tickersInserted: 1 }],
    ]);
    // The newest batch, plus the two batches before it.
    expect(new Set(store.table("bingx_candles").map((row) => row.open_time)).size).toBe(1500);
    expect(store.table("ingestion_runs").map((run) => run.status)).toEqual(
      Array(FEED_NAMES.length + 1).fill("succeeded"),
    );
  });

  test("a backfill writes nothing and returns an empty list while another backfill is running", async () => {
    const { call, store } = startApi();
    store.table("ingestion_runs").push({ id: "other", feed: "__bingx_cycle_lock__", status: "running" });
    expect(await call("POST", "/ingestion/bingx/backfill", { body: { pairs: ["BTC-USDT"] } })).toMatchObject({
      status: 202,
      body: [],
    });
    expect(store.table("bingx_candles")).toEqual([]);
  });

  test.each([[{ pairs: ["NO-SUCH"] }], [{ pairs: "BTC-USDT" }], [{ max_batches: 0 }]])(
    "a backfill request with the invalid body %j returns 400",
    async (body) => {
      expect((await startApi().call("POST", "/ingestion/bingx/backfill", { body })).status).toBe(400);
    },
  );
});

test("training sends the period's candles to the RL service, and returns the result", async () => {
  const { call, trainings } = startApi();
  const { status, body } = await call("POST", "/agents/a/training", {
    body: { pair: "BTC-USDT", periodStart: "2026-01-01T00:00:00Z", periodEnd: "2026-01-01T01:00:00Z", timesteps: 500 },
  });
  expect([status, body]).toMatchObject([201, { artifact: { algorithm_label: "double" } }]);
  expect(trainings).toMatchObject([{ pair: "BTC-USDT", timesteps: 500, interval: "1m" }]);
  expect((trainings[0].dataset_features as unknown[]).length).toBe(61);
});

describe("detection of duplicate requests to the API double", () => {
  test("a request id that two API instances receive is reported as a duplicate by the exchange double, which counts ids for both", async () => {
    const exchange = new ExchangeDouble(() => []);
    const [first, second] = [startApi({}, exchange), startApi({}, exchange)];
    expect((await first.call("POST", "/lab/echo", { body: { id: "load-1" } })).body).toMatchObject({
      id: "load-1",
      count: 1,
      here: 1,
    });
    expect(
      (await second.call("POST", "/lab/echo", { body: { id: "other" }, headers: { "x-request-id": "load-1" } })).body,
    ).toMatchObject({ id: "load-1", count: 2, here: 1 });
    expect(exchange.ids.report("load-").duplicates).toMatchObject([
      { id: "load-1", count: 2, reporters: [expect.any(String), expect.any(String)] },
    ]);
  });

  test("a GET that is repeated with the same request id is not reported as a duplicate", async () => {
    const { call, exchange } = startApi();
    for (let i = 0; i < 2; i++) await call("GET", "/ops/alerts", { headers: { "x-request-id": "r" } });
    expect(exchange.ids.report()).toMatchObject({ received: 0 });
    expect((await call("GET", "/lab/requests")).body).toMatchObject({
      version: "7",
      requests: { "GET /ops/alerts": 2 },
    });
  });
});

describe("the API double with a fault injected by LAB_FAULT", () => {
  test("with LAB_FAULT=unhealthy, /health returns 503 while other routes work", async () => {
    const { call } = startApi({ LAB_FAULT: "unhealthy" });
    expect((await call("GET", "/health")).status).toBe(503);
    expect((await call("GET", "/ops/alerts")).status).toBe(200);
  });

  test("with LAB_FAULT=half, all requests succeed for the first 20 s, then every second one fails, including /health", async () => {
    const api = startApi({ LAB_FAULT: "half" });
    const statuses = async () => [
      (await api.call("GET", "/health")).status,
      (await api.call("GET", "/health")).status,
      (await api.call("GET", "/ops/alerts")).status,
      (await api.call("GET", "/ops/alerts")).status,
    ];
    api.uptimeMs = 19_999;
    expect(await statuses()).toEqual([200, 200, 200, 200]);
    api.uptimeMs = 20_000;
    expect(await statuses()).toEqual([500, 200, 500, 200]);
  });

  test("a request that the injected fault fails is still counted as received", async () => {
    const api = startApi({ LAB_FAULT: "half" });
    api.uptimeMs = 30_000;
    expect((await api.call("POST", DECIDE, { body: market, headers: { "x-request-id": "lost" } })).status).toBe(500);
    expect(api.exchange.ids.report()).toMatchObject({ received: 1 });
  });
});
