/** Tests the counting of overlapping workers, duplicates and gaps. */
import fc from "../../support/properties";
import {
  findDuplicateRows,
  findDuplicateIngestionRuns,
  findIngestionGaps,
  countMissingCandles,
  countMissingTrades,
  findIngestionOverlaps,
  type IngestionRun,
} from "../../../lab/doubles/backend/ingestion-faults";

const T0 = Date.parse("2026-01-01T00:00:00.000Z");
const at = (seconds: number): string => new Date(T0 + seconds * 1000).toISOString();
const run = (instance: string, from: number, to: number | null, more: Partial<IngestionRun> = {}): IngestionRun => ({
  source_type: "bingx",
  source_id: null,
  feed: "ticker",
  instance,
  status: to === null ? "running" : "succeeded",
  started_at: at(from),
  finished_at: to === null ? null : at(to),
  ...more,
});

test("consecutive ingestion runs of one worker have no overlaps, duplicates or gaps", () => {
  const runs = [run("a", 0, 10), run("a", 10, 20), run("a", 20, null, { last_tick_at: at(25) })];
  expect([findIngestionOverlaps(runs), findDuplicateIngestionRuns(runs), findIngestionGaps(runs, 1)]).toEqual([
    [],
    [],
    [],
  ]);
});

test("interleaved ingestion runs of two workers are reported as one continuous overlap, and as duplicate runs", () => {
  const runs = [run("a", 0, 10), run("a", 10, 20), run("b", 7, 17), run("b", 17, 30)];
  expect(findIngestionOverlaps(runs)).toEqual([
    { series: "bingx/-/ticker/all pairs", instances: ["a", "b"], from: at(7), to: at(20), ms: 13_000 },
  ]);
  expect(findDuplicateIngestionRuns(runs)).toHaveLength(3);
});

test("concurrent ingestion runs do not count as overlapping if their feed, source or pair differs", () => {
  expect(
    findIngestionOverlaps([
      run("a", 0, 10),
      run("b", 5, 15, { feed: "trades" }),
      run("b", 5, 15, { source_id: "manual" }),
      run("b", 5, 15, { pair: "BTC-USDT" }),
    ]),
  ).toEqual([]);
});

test("a killed worker's ingestion run counts as ended at its last heartbeat, even if a timeout later recorded a later finish time", () => {
  const killed = run("a", 0, null, { last_tick_at: at(4) });
  const ended = { ...killed, status: "failed", finished_at: at(1800), error_summary: "timeout" };
  for (const left of [killed, ended]) {
    const runs = [left, run("b", 30, 40)];
    expect(findIngestionOverlaps(runs)).toEqual([]);
    expect(findIngestionGaps(runs, 1_000)).toEqual([
      { series: "bingx/-/ticker/all pairs", from: at(4), to: at(30), ms: 26_000, where: "between" },
    ]);
    expect(findIngestionGaps(runs, 26_000)).toEqual([]);
  }
});

test("a pause inside one ingestion run is reported as a gap if it exceeds the threshold", () => {
  expect(findIngestionGaps([run("a", 0, 10, { max_pause_ms: 3_000 })], 2_000)).toMatchObject([
    { ms: 3_000, where: "inside" },
  ]);
});

test("ingestion runs that begin at the same instant are duplicates, even with zero duration", () => {
  expect(findDuplicateIngestionRuns([run("a", 0, null), run("b", 0, null)])).toHaveLength(1);
});

test("counts duplicate rows, and missing trades and candles", () => {
  expect(
    findDuplicateRows(
      [
        { pair: "A", captured_at: "1" },
        { pair: "A", captured_at: "1" },
        { pair: "B", captured_at: "1" },
      ],
      ["pair", "captured_at"],
    ),
  ).toEqual([{ key: "A 1", count: 2 }]);
  expect(
    countMissingTrades([
      { pair: "A", trade_id: "5" },
      { pair: "A", trade_id: "8" },
      { pair: "A", trade_id: "8" },
      { pair: "B", trade_id: "1" },
    ]),
  ).toEqual({ A: 2, B: 0 });
  expect(
    countMissingCandles(
      [0, 60, 180].map((s) => ({ pair: "A", open_time: at(s) })),
      60_000,
    ),
  ).toEqual({ A: 1 });
});

const anyRuns = fc
  .array(
    fc.record({
      instance: fc.constantFrom("a", "b", "c"),
      from: fc.integer({ min: 0, max: 50 }),
      length: fc.integer({ min: 1, max: 10 }),
    }),
    { minLength: 1, maxLength: 12 },
  )
  .map((list) => list.map(({ instance, from, length }) => run(instance, from, from + length)));

/** Returns the workers that are ingesting in each second. */
function bySecond(runs: readonly IngestionRun[]): Set<string>[] {
  return Array.from(
    { length: 61 },
    (_, s) => new Set(runs.filter((r) => r.started_at <= at(s) && r.finished_at! > at(s)).map((r) => r.instance!)),
  );
}

test("for random ingestion runs, the computed overlaps and gaps match a brute-force, second-by-second scan", () => {
  fc.assert(
    fc.property(anyRuns, (runs) => {
      const seconds = bySecond(runs);
      for (const pair of [
        ["a", "b"],
        ["a", "c"],
        ["b", "c"],
      ]) {
        const found = findIngestionOverlaps(runs).filter(({ instances }) => instances.join() === pair.join());
        const covered = seconds.filter((_, s) => found.some(({ from, to }) => from <= at(s) && to > at(s))).length;
        expect(covered).toBe(seconds.filter((who) => pair.every((one) => who.has(one))).length);
      }
      const busy = seconds.flatMap((who, s) => (who.size > 0 ? [s] : []));
      const idle = seconds.filter((who, s) => who.size === 0 && s > busy[0] && s < busy[busy.length - 1]).length;
      expect(findIngestionGaps(runs, 0).reduce((sum, { ms }) => sum + ms / 1000, 0)).toBe(idle);
    }),
  );
});
