/** The doubles of the worker and the API have the app's market data faults, which only the preload corrects. */
import { BingxClient } from "../../../lab/doubles/backend/bingx";
import { fetchCandleRows } from "../../../lab/doubles/backend/feeds";
import { countMissingTrades } from "../../../lab/doubles/backend/ingestion-faults";
import { readBackendSettings } from "../../../lab/doubles/backend/settings";
import { ExchangeDouble } from "../../../lab/doubles/exchange/app";
import { MINIMAL_ENV, startApi } from "./support/api-double";
import { MemoryStore } from "./support/store-double";
import { settings, Worker } from "./support/worker-double";

const PAIR = "BTC-USDT";
const KLINES = `${PAIR}@kline_1m`;
const at = (time: string): string => `2026-01-01T${time}:00.000Z`;

let store: MemoryStore;
let clock: { now: number };

beforeEach(() => {
  store = new MemoryStore();
  clock = { now: Date.parse(at("07:00")) };
});
afterEach(() => jest.restoreAllMocks());

const startWorker = (env: Record<string, string> = {}): Worker =>
  new Worker(
    store,
    "a",
    clock,
    readBackendSettings("worker", { ...MINIMAL_ENV, BINGX_MARKET_DATA_PAIRS: PAIR, ...env }),
  );
const findCandle = (time: string) => store.table("bingx_candles").find(({ open_time }) => open_time === at(time));
const newestFunding = (from = store) => from.query<string>("bingx_funding_rates:latestTime", { pair: PAIR });

/** Returns the exchange's candle, through the global `fetch` as it is when the request is sent. */
async function fetchCandle(time: string) {
  const client = new BingxClient(settings.exchange);
  const exchange = new ExchangeDouble(() => []);
  jest.spyOn(globalThis, "fetch").mockImplementation(async (url) => exchange.handle(new Request(url), "", clock.now));
  const rows = await fetchCandleRows(client, PAIR, "1m", { limit: 10 });
  return rows.find(({ open_time }) => open_time === at(time))!;
}

test("the worker double reproduces the app's bug: a streamed candle overwrites the previous minute's row, and polling never repairs it", async () => {
  const worker = startWorker();
  await worker.run(30);
  worker.receive(KLINES);
  const { open, close } = await fetchCandle("07:00");
  await worker.run(150);
  expect(findCandle("06:59")).toMatchObject({ open, close, source: "bingx_ws" });
  expect((await fetchCandle("06:59")).open).not.toBe(open);
});

test("the worker double reproduces the app's bug: a candle polled before its close keeps its partial volume, even after a restart", async () => {
  await startWorker().run(90);
  for (const run of store.table("ingestion_runs")) run.status = "failed";
  await startWorker().run(60);
  expect([findCandle("07:00")!.source, findCandle("07:02")!.source]).toEqual(["bingx_rest", "bingx_rest"]);
  for (const time of ["07:00", "07:01"])
    expect(findCandle(time)!.volume).toBeLessThan(Number((await fetchCandle(time)).volume));
});

test.each([
  { missing: ["07:01"], healed: [] },
  { missing: ["07:01", "07:02"], healed: ["07:01", "07:02"] },
])(
  "the worker double backfills only gaps longer than one candle: of the missing candles $missing, it restores $healed",
  async ({ missing, healed }) => {
    const worker = startWorker();
    await worker.run(5);
    clock.now += (missing.length + 2) * 60_000;
    worker.receive(KLINES);
    await worker.run(10);
    expect(missing.filter(findCandle)).toEqual(healed);
  },
);

test("when the exchange returns no candles for a gap, the worker double still stores the candles after the gap", async () => {
  const worker = startWorker();
  await worker.run(5);
  clock.now += 5 * 60_000;
  worker.receive(KLINES);
  worker.redirect = (url) => {
    if (url.searchParams.has("endTime")) url.searchParams.set("endTime", String(Date.parse(at("07:00"))));
    return url;
  };
  await worker.run(10);
  expect(["07:01", "07:04", "07:05"].filter(findCandle)).toEqual(["07:04", "07:05"]);
});

describe("a newly settled funding rate, in the doubles of the app", () => {
  async function runAcrossSettlement(worker: Worker): Promise<string> {
    await worker.run(15);
    expect(await newestFunding()).toBe(at("00:00"));
    clock.now = Date.parse(at("08:01"));
    worker.requests.length = 0;
    await worker.run(5);
    return newestFunding();
  }

  test("is not stored by default, because the worker requests only rates older than its oldest stored one", async () => {
    const worker = startWorker();
    expect(await runAcrossSettlement(worker)).toBe(at("00:00"));
    const oldest = Date.parse(await store.query("bingx_funding_rates:earliestTime", { pair: PAIR }));
    const requests = worker.requests.filter(({ pathname }) => pathname.endsWith("/fundingRate"));
    expect(requests.map(({ searchParams }) => Object.fromEntries(searchParams))).toMatchObject([
      { startTime: expect.any(String), endTime: String(oldest - 1) },
    ]);
  });

  test("is stored if the worker's request to the exchange has no time range, which is how the platform's preload script fixes the bug", async () => {
    const worker = startWorker();
    worker.redirect = (url) => {
      if (clock.now > Date.parse(at("08:00")))
        for (const name of ["startTime", "endTime"]) url.searchParams.delete(name);
      return url;
    };
    expect(await runAcrossSettlement(worker)).toBe(at("08:00"));
  });

  test("is stored with BINGX_MARKET_DATA_BACKFILL off", async () => {
    expect(await runAcrossSettlement(startWorker({ BINGX_MARKET_DATA_BACKFILL: "false" }))).toBe(at("08:00"));
  });

  test("is stored by the API's refresh endpoint, but not by its backfill endpoint", async () => {
    const api = startApi();
    const old = "2025-01-01T00:00:00.000Z";
    api.store.table("bingx_funding_rates").push({ pair: PAIR, funding_time: old });
    const body = { pairs: [PAIR], max_batches: 1 };
    expect((await api.call("POST", "/ingestion/bingx/backfill", { body })).body).toMatchObject([
      { fundingInserted: 1_000 },
    ]);
    expect(await newestFunding(api.store)).toBe(old);
    await api.call("POST", "/ingestion/bingx/refresh", { body });
    expect(Date.now() - Date.parse(await newestFunding(api.store))).toBeLessThanOrEqual(8 * 3_600_000 + 60_000);
  });
});

test("the worker double discards trades from the WebSocket stream, as the app does, and stores every trade by REST polling", async () => {
  const worker = startWorker();
  worker.receive(`${PAIR}@trade`);
  await worker.ingestion.flush();
  expect(store.table("bingx_trades")).toEqual([]);
  await worker.run(20);
  const trades = store.table("bingx_trades") as { pair: string; trade_id: string; source: string }[];
  expect(trades.length).toBeGreaterThan(30);
  expect(new Set(trades.map(({ source }) => source))).toEqual(new Set(["bingx_rest"]));
  expect(countMissingTrades(trades)).toEqual({ [PAIR]: 0 });
});
