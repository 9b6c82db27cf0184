/** A backfill against the exchange's limits, with a double of the app that pages backwards from its oldest candle. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DAY_MS, intervalMs } from "../../../contracts/candle-interval";
import { Duration } from "../../../contracts/units";
import { silentProgress } from "../../../scripts/command/progress";
import { backfillMarketData } from "../../../scripts/data/backfill/backfill";
import { openJournal } from "../../../scripts/data/backfill/journal";
import type { IngestionRun } from "../../../scripts/data/backfill/market-data";
import { shiftCandleOpenTime } from "../../../scripts/data/backfill/series";
import type { IngestRequest } from "../../../scripts/systems/app/ingestion";
import { environment } from "../../jobs/support/example-environment";

/** Late on a 31st, when the open monthly candle is older than a mean month. */
const START = Date.parse("2026-08-31T20:00:00Z");

/** @param days the length of the exchange's history, by interval */
async function backfill(days: Readonly<Record<string, number>>, isEndExclusive: boolean) {
  let now = START;
  const runs: IngestionRun[] = [];
  const newest = (interval: string) => (interval === "1M" ? Date.UTC(2026, 7) : now - (now % intervalMs(interval)));
  const oldest = new Map(Object.keys(days).map((interval) => [interval, newest(interval)]));
  const ingest = async ({ pair, intervals, maxBatches }: IngestRequest) => {
    for (const interval of intervals)
      for (let left = maxBatches * (isEndExclusive ? 501 : 500); left > 0; left--) {
        const older = shiftCandleOpenTime(interval, oldest.get(interval)!, -1);
        if (older >= START - days[interval] * DAY_MS) oldest.set(interval, older);
      }
    // The worker streams a new candle during each call.
    now += 60_000;
    runs.unshift({
      id: `${now}`,
      trigger: "manual",
      status: "succeeded",
      startedAt: now,
      finished: true,
      rows: 1,
      error: undefined,
    });
    return { outcome: "ingested", rows: 1, pair };
  };
  const data = {
    now: async () => now,
    lockRuns: async () => [...runs],
    edges: async (_: string, interval: string) => ({ oldest: oldest.get(interval), newest: newest(interval) }),
  };
  const folder = mkdtempSync(join(tmpdir(), "gvfx-history-"));
  const scope = { side: "nomad", pairs: ["BTC-USDT"], intervals: Object.keys(days), maxBatches: 10 };
  const journal = openJournal(folder, scope);
  try {
    const [result] = await backfillMarketData({ api: { ingest }, data, journal } as never, {
      ...scope,
      settings: { ...environment.coverage, history: Duration.hours(30 * 24), intervals: scope.intervals },
      maxCalls: 25,
      runTimeout: Duration.minutes(30),
      workerInterval: Duration.minutes(1),
      progress: silentProgress,
      say: () => undefined,
      wait: async () => undefined,
      clock: () => now,
    });
    return { ...result, minuteDays: Math.floor((START - oldest.get("1m")!) / DAY_MS) };
  } finally {
    journal.close();
    rmSync(folder, { recursive: true });
  }
}

test.each([
  ["a full history", { "1m": 600, "1M": 600 }, false, { outcome: "covered", minuteDays: 30 }],
  ["an exclusive endTime", { "1m": 600, "1M": 600 }, true, { outcome: "covered", minuteDays: 30 }],
  [
    "a long interval that starts late",
    { "1m": 600, "1d": 10 },
    false,
    { outcome: "exhausted", note: expect.stringMatching(/ for 1d$/), minuteDays: 30 },
  ],
  ["a short history that keeps growing", { "1m": 5 }, false, { outcome: "exhausted", calls: 3, minuteDays: 5 }],
])(
  "the backfill loads as much of the 30-day candle window as the exchange has, given %s",
  async (_, days, isEndExclusive, expected) => expect(await backfill(days, isEndExclusive)).toMatchObject(expected),
);
