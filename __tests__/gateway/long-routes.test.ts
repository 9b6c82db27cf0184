import { LONG_ROUTES, LONGEST_REQUEST_DURATION, SAFE_METHODS, WRITE_ROUTES_BY_SERVICE } from "../../contracts/http";
import appWriteRoutes from "./app-write-routes.json";

test.each([
  ["api", "POST", "/bingx/market-data/backfill", true],
  ["api", "POST", "/ingestion/bingx/backfill", true],
  ["api", "POST", "/sync/tradingview", true],
  ["api", "POST", "/enrichment/run", true],
  ["api", "POST", "/idea-ocr/run", true],
  ["api", "POST", "/news/ingest", true],
  ["api", "POST", "/telegram/ingest", true],
  ["api", "POST", "/ops/trading/reconcile", true],
  ["api", "POST", "/ops/ingestion/bingx/run", true],
  ["api", "POST", "/ops/ingestion/bingx/pause", false],
  ["api", "GET", "/ops/ingestion/runs", false],
  ["api", "POST", "/agent/enable", true],
  ["api", "POST", "/agents/gold/runs/r1/decisions", true],
  ["api", "POST", "/trades/t1/close", true],
  ["api", "POST", "/agents/gold/training", true],
  ["api", "POST", "/agents/gold/evaluations/confirm-heal", true],
  ["api", "GET", "/agents/gold/evaluations", false],
  ["api", "POST", "/agents/gold/kill-switch", false],
  ["api", "GET", "/health", false],
  ["rl-service", "POST", "/training/run", true],
  ["rl-service", "POST", "/inference", false],
] as const)("the %s route %s %s gets the gateway's longest timeout: %s", (service, method, path, long) => {
  expect(
    LONG_ROUTES.some(
      (route) =>
        route.service === service &&
        route.method === method &&
        route.timeout === LONGEST_REQUEST_DURATION &&
        new RegExp(route.path).test(path),
    ),
  ).toBe(long);
});

test("the gateway's table of write routes has no duplicate, and no route with a method that the gateway retries", () => {
  for (const writes of Object.values(WRITE_ROUTES_BY_SERVICE)) {
    const calls = writes.map(({ method, path }) => `${method} ${path}`);
    expect(calls).toEqual([...new Set(calls)]);
    expect(writes.filter(({ method }) => (SAFE_METHODS as readonly string[]).includes(method))).toEqual([]);
  }
});

// The fixture lists the app's routes other than GET. Update it when the app adds one.
test.each(["api", "rl-service"] as const)(
  "every write route of the app's %s is in the gateway's table of write routes",
  (service) => {
    const classified = WRITE_ROUTES_BY_SERVICE[service].map(({ method, path }) => `${method} ${path}`);
    expect(appWriteRoutes[service]).not.toEqual([]);
    expect(classified).toEqual(expect.arrayContaining(appWriteRoutes[service]));
  },
);
