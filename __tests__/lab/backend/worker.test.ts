/** Tests the worker double's ingestion on a simulated clock. */
import { FEED_NAMES } from "../../../contracts/markets";
import {
  findDuplicateRows,
  findDuplicateIngestionRuns,
  findIngestionGaps,
  findIngestionOverlaps,
  type IngestionRun,
} from "../../../lab/doubles/backend/ingestion-faults";
import { IngestionWriter } from "../../../lab/doubles/backend/jobs/ingestion";
import { formatWorkerMetrics } from "../../../lab/doubles/backend/jobs/metrics";
import { subscriptionTopics, MarketStreamParser } from "../../../lab/doubles/backend/jobs/stream";
import { parseTopic } from "../../../lab/doubles/exchange/stream";
import { MemoryStore } from "./support/store-double";
import { RUN_TIMEOUT_MS, settings, Worker } from "./support/worker-double";

const runsOf = (store: MemoryStore) => store.table("ingestion_runs") as unknown as IngestionRun[];
const clockAt = () => ({ now: Date.parse("2026-01-01T00:00:00.000Z") });

test("after one REST polling cycle, the worker double has stored rows for every pair in every market data table", async () => {
  const store = new MemoryStore();
  const worker = new Worker(store, "a", clockAt());
  await worker.run(Math.ceil(worker.cycle.length / 10) + 3);
  for (const table of [
    "bingx_candles",
    "bingx_orderbook_snapshots",
    "bingx_trades",
    "bingx_funding_rates",
    "bingx_open_interest",
    "bingx_mark_index_prices",
    "bingx_tickers",
  ])
    expect([table, new Set(store.table(table).map((row) => row.pair)).size]).toEqual([table, 9]);
});

test("the worker double records one ingestion run per feed every ten seconds, tagged with its process name, without gaps or overlaps", async () => {
  const store = new MemoryStore();
  await new Worker(store, "a", clockAt()).run(35);
  const runs = runsOf(store);
  expect(runs).toHaveLength(4 * FEED_NAMES.length);
  expect(runs.filter((run) => run.status === "running")).toHaveLength(FEED_NAMES.length);
  expect(new Set(runs.map((run) => run.instance))).toEqual(new Set(["a"]));
  expect([findIngestionOverlaps(runs), findDuplicateIngestionRuns(runs), findIngestionGaps(runs, 2_000)]).toEqual([
    [],
    [],
    [],
  ]);
});

test("a killed worker's unfinished ingestion runs block its successor until they are marked failed; it then fetches the missed trades", async () => {
  const store = new MemoryStore();
  const clock = clockAt();
  await new Worker(store, "a", clock).run(14);
  clock.now += 26_000;
  const second = new Worker(store, "b", clock);
  await second.run(5);
  expect([second.ingestion.mayPoll, second.ingestion.counts.ticks]).toEqual([false, 0]);
  for (const run of store.table("ingestion_runs")) if (run.instance === "a") run.status = "failed";
  await second.run(12);
  const runs = runsOf(store);
  expect(findIngestionOverlaps(runs)).toEqual([]);
  const found = findIngestionGaps(runs, 5_000).filter(({ where }) => where === "between");
  expect(found).toHaveLength(FEED_NAMES.length);
  for (const { ms } of found) expect(Math.round(ms / 1_000)).toBe(26);
  const trades = store
    .table("bingx_trades")
    .filter((row) => row.pair === "BTC-USDT")
    .map((row) => Number(row.trade_id));
  expect(new Set(trades).size).toBe(Math.max(...trades) - Math.min(...trades) + 1);
});

test("a new worker backfills the missing candles even though an earlier worker, unable to poll, stored newer ones from the stream", async () => {
  const store = new MemoryStore();
  const clock = clockAt();
  const candles = () => store.table("bingx_candles").filter(({ pair }) => pair === "BTC-USDT");
  const minutes = () => new Set(candles().map(({ open_time }) => String(open_time).slice(11, 16)));
  await new Worker(store, "killed", clock).run(10);

  clock.now += 5 * 60_000;
  const blocked = new Worker(store, "blocked", clock);
  blocked.receive("BTC-USDT@kline_1m");
  await blocked.run(10);
  expect([minutes().has("00:01"), minutes().has("00:04")]).toEqual([false, true]);

  for (const run of store.table("ingestion_runs")) run.status = "failed";
  await new Worker(store, "next", clock).run(10);
  expect(["00:01", "00:02", "00:03"].filter((minute) => !minutes().has(minute))).toEqual([]);
});

test("a second worker that is blocked by the first one's ingestion runs but still reads the stream is detected as an overlap", async () => {
  const store = new MemoryStore();
  const clock = clockAt();
  const [first, second] = [new Worker(store, "a", clock), new Worker(store, "b", clock)];
  second.listens = true;
  await first.run(5);
  for (let i = 0; i < 20; i++) {
    await first.run(1);
    await second.run(1);
  }
  expect(
    findIngestionOverlaps(runsOf(store)).map(({ instances, series }) => [series.split("/")[2], instances]),
  ).toEqual(expect.arrayContaining(FEED_NAMES.map((feed) => [feed, ["a", "b"]])));
  expect(findDuplicateIngestionRuns(runsOf(store).map((run) => ({ ...run, waiting: undefined })))).toEqual([]);
  expect(findDuplicateIngestionRuns(runsOf(store)).length).toBeGreaterThan(0);
});

test("a worker whose startIfIdle call was committed but timed out is not blocked by the ingestion run that the call created", async () => {
  const store = new MemoryStore();
  const mutation = store.mutation.bind(store);
  jest.spyOn(store, "mutation").mockImplementationOnce(async (path, args) => {
    await mutation(path, args);
    throw new Error("timed out");
  });
  const worker = new Worker(store, "a", clockAt());
  await worker.run(5);
  expect(store.mutations[0]).toBe("ingestion_runs:startIfIdle");
  expect([worker.ingestion.mayPoll, runsOf(store).length]).toEqual([true, FEED_NAMES.length]);
});

test("after a one-minute database outage, no trade is missing and no order book snapshot is stored twice", async () => {
  const store = new MemoryStore();
  const clock = clockAt();
  const worker = new Worker(store, "a", clock);
  await worker.run(10);
  store.down = true;
  await worker.run(60);
  store.down = false;
  await worker.run(35);
  expect(worker.ingestion.counts.flushFailures).toBeGreaterThan(2);
  const trades = store
    .table("bingx_trades")
    .filter((row) => row.pair === "SOL-USDT")
    .map((row) => Number(row.trade_id));
  expect(new Set(trades).size).toBe(Math.max(...trades) - Math.min(...trades) + 1);
  const books = store.table("bingx_orderbook_snapshots").map((row) => `${String(row.pair)} ${String(row.captured_at)}`);
  expect(new Set(books).size).toBe(books.length);
  expect(findIngestionGaps(runsOf(store), 2_000)).toEqual([]);
});

test("an ingestion run is recorded as failed when the exchange returns no data during it", async () => {
  const store = new MemoryStore();
  const clock = clockAt();
  const ingestion = new IngestionWriter(
    store,
    "a",
    settings.pairs,
    async () => undefined,
    () => clock.now,
    () => undefined,
    RUN_TIMEOUT_MS,
  );
  for (let i = 0; i < 12; i++) {
    clock.now += 1_000;
    ingestion.tick();
    await ingestion.flush();
  }
  expect(runsOf(store).filter((run) => run.status === "failed")).toHaveLength(FEED_NAMES.length);
  expect(runsOf(store)[0]).toMatchObject({ error_summary: "nothing came from the exchange", max_pause_ms: 10_000 });
});

test("a stream message for an exchange symbol becomes one row for each pair that maps to that symbol", () => {
  const reader = new MarketStreamParser(settings.pairs, (pair) => (pair === "Gold-USDT" ? 4_000 : undefined));
  const now = Date.parse("2026-01-01T00:00:30.500Z");
  const arrived = Object.fromEntries(
    subscriptionTopics(["XAUTUSDT"], ["1m"], 5).flatMap((dataType) => {
      const read = reader.read(JSON.stringify(parseTopic(dataType)!.message(now)));
      return read ? [[read.feed, read.rows.map((row) => row.pair)]] : [];
    }),
  );
  const both = ["Gold-USDT", "XAUTUSDT"];
  // A mark price waits for the index price of its pair.
  expect(arrived).toEqual({ ticker: both, mark_index: ["Gold-USDT"], orderbook: both, candles: both });
});

test("two workers that listen to one WebSocket stream write identical order book snapshots, one per second", async () => {
  const store = new MemoryStore();
  const clock = clockAt();
  const workers = ["a", "b"].map(
    (name) =>
      new IngestionWriter(
        store,
        name,
        settings.pairs,
        async () => undefined,
        () => clock.now,
        () => undefined,
        RUN_TIMEOUT_MS,
      ),
  );
  const reader = new MarketStreamParser(settings.pairs, () => 1);
  for (let i = 0; i < 30; i++) {
    clock.now += 100;
    const { feed, rows } = reader.read(JSON.stringify(parseTopic("BTC-USDT@depth5")!.message(clock.now)))!;
    for (const worker of workers) worker.bufferRows(feed, rows);
    // Their flushes fall at different times.
    await workers[0].flush();
    if (i % 7 === 6) await workers[1].flush();
  }
  await workers[1].flush();
  const books = store.table("bingx_orderbook_snapshots") as { pair: string; captured_at: string }[];
  const twice = findDuplicateRows(books, ["pair", "captured_at"]);
  expect(twice.length).toBeGreaterThanOrEqual(3);
  expect(twice.map(({ count }) => count)).toEqual(Array(books.length / 2).fill(2));
});

test("the worker double's Prometheus metrics include its process name and the number of rows written per feed", async () => {
  const worker = new Worker(new MemoryStore(), "host/7/ab", clockAt());
  await worker.run(3);
  const text = formatWorkerMetrics("gvfx_", "host/7/ab", worker.ingestion);
  expect(text).toMatch(/^gvfx_double_worker_info\{instance="host\/7\/ab"\} 1$/m);
  expect(text).toMatch(/^gvfx_double_worker_rows_total\{feed="mark_index"\} [1-9]/m);
});
