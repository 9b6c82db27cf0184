/**
 * Tests that the passes of the app's data source monitor reveal a second worker, without false positives for a single
 * worker.
 */
import fc from "fast-check";
import { runDataSourceMonitor, loadMarketDataSourceStatuses } from "../../lab/doubles/backend/source-status";
import { DuplicateWorkerDetector } from "../../runtime/guardian/monitor-passes";
import { RollbackTriggerSampler } from "../../runtime/guardian/sampler";
import { MemoryStore } from "../lab/backend/support/store-double";
import { double } from "./support/doubles";

const WINDOW_MS = 600_000;
const iso = (seconds: number): string => new Date(seconds * 1_000).toISOString();

/** Returns the times, in seconds, at which a worker's timer fires. */
const timerTicks = (start: number, end: number, interval = 300): number[] =>
  Array.from({ length: Math.floor((end - start) / interval) }, (_, index) => start + (index + 1) * interval);

/** Polls every ten seconds for two hours, and returns the times, in seconds, at which two workers were reported. */
function detectionTimes(passes: readonly number[], { orders = [] as number[], interval = 300 } = {}): number[] {
  const monitor = new DuplicateWorkerDetector(interval * 1_000);
  return timerTicks(0, 7_200, 10).filter((now) => {
    const last = (times: readonly number[]): string => iso(Math.max(0, ...times.filter((at) => at <= now)));
    const row = { source_type: "trades", last_seen_at: last(orders), updated_at: last([...passes, ...orders]) };
    monitor.observe([row], now * 1_000);
    return monitor.countInterleaved(WINDOW_MS, now * 1_000) > 1;
  });
}

test.each([11, 60, 150, 240, 289])(
  "a second worker whose data source monitor runs %d s after the first worker's is detected within three monitor intervals",
  (phase) => {
    const start = 900 + phase;
    const times = detectionTimes([...timerTicks(0, 7_200), ...timerTicks(start, 3_600)]);
    expect(times[0] - start).toBeLessThanOrEqual(900);
    expect(times).toEqual(timerTicks(times[0] - 10, times.at(-1)!, 10));
    expect(times.at(-1)).toBeGreaterThan(3_600);
    expect(times.at(-1)).toBeLessThanOrEqual(3_600 + 900);
  },
);

test("a single worker is never mistaken for two, despite restarts, slow data source monitor runs and orders", () => {
  const life = fc.record({ lasts: fc.nat(2_000), pause: fc.nat(60), delays: fc.array(fc.nat(299)) });
  fc.assert(
    fc.property(fc.array(life), fc.array(fc.nat(7_200)), (lives, orders) => {
      let end = 0;
      const passes = lives.flatMap(({ lasts, pause, delays }) => {
        const start = end + pause;
        end = start + lasts;
        return timerTicks(start, end)
          .map((at, index) => at + (delays[index] ?? 0))
          .filter((at) => at <= end);
      });
      expect(detectionTimes(passes, { orders })).toEqual([]);
    }),
  );
});

test("two very late data source monitor runs, or orders placed at regular intervals, are not mistaken for a second worker", () => {
  expect(detectionTimes([585, 885, 900, 1_200])).toEqual([]);
  expect(detectionTimes(timerTicks(0, 7_200), { orders: timerTicks(100, 7_200) })).toEqual([]);
});

test("one worker that checks its data sources more or less often than configured is not mistaken for two workers", () => {
  for (const interval of timerTicks(0, 1_200, 60))
    for (const actual of [60, 120, 180, 300, 600])
      expect([interval, actual, detectionTimes(timerTicks(0, 3_600, actual), { interval })]).toEqual([
        interval,
        actual,
        [],
      ]);
});

test("the duplicate-worker sample counts interleaved monitor runs, ignores overlapping ingestion runs, and is missing if the data is unreadable", async () => {
  const store = new MemoryStore();
  const pairs = ["BTC-USDT"];
  // Overlapping runs, as when a backfill outlives the lock's timeout and the worker starts its own runs.
  const data = [1, 2, 3].map((at) => ({
    id: `${at}`,
    source_type: "bingx",
    status: "succeeded",
    started_at: iso(at),
    finished_at: iso(9),
  }));
  let now = 10_000;
  let statuses: object = {};
  const api = await double(({ path }) => ({
    status: 200,
    body: path === "/data-sources/status" ? statuses : { data },
  }));
  const settings = {
    api: api.url,
    rlService: api.url,
    probeTimeoutMs: 5_000,
    readTimeoutMs: 5_000,
    runTimeoutMs: 0,
    lookBackMs: 0,
  };
  const sources = new RollbackTriggerSampler(
    { ...settings, monitorIntervalMs: 60_000 },
    { apiToken: "t" },
    { now: () => now, steadyNow: () => now },
  );
  const sample = async () => {
    await sources.probeApi();
    const { duplicates } = await sources.readIngestion({ duplicates: WINDOW_MS, failures: WINDOW_MS }, true);
    return "count" in duplicates ? duplicates.count : "missing";
  };
  try {
    const samples = [await sample()];
    for (now of [60_000, 120_000, 140_000, 180_000, 200_000]) {
      await runDataSourceMonitor(store, pairs, now);
      statuses = await loadMarketDataSourceStatuses(store, pairs, now);
      samples.push(await sample());
    }
    expect(samples).toEqual(["missing", 0, 0, 0, 0, 4]);
  } finally {
    await api.close();
  }
});
