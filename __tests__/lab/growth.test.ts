/** The arithmetic of `npm run bench:growth`. */
import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasFinishedCandleBackfill } from "../../lab/bench/lab-growth/catch-up";
import { parseMemoryStat } from "../../lab/bench/lab-growth/sampler";
import { appendSample, readSamples, type DiskAndMemoryUsageSample } from "../../lab/bench/lab-growth/samples";
import { formatDiskAndMemoryGrowth, summarizeDiskAndMemoryGrowth } from "../../lab/bench/lab-growth/summary";

const MB = 1e6;

const sampleAt = (minute: number, values: Partial<DiskAndMemoryUsageSample> = {}): DiskAndMemoryUsageSample => ({
  at: Date.parse("2026-01-01T00:00:00Z") + minute * 60_000,
  marketData: "Postgres",
  walBytes: 0,
  ...{ databaseBytes: {}, bucketBytes: {}, insertedRows: {}, updatedRows: {}, documents: {}, tasks: {} },
  ...values,
});
const convexUsing = (megabytes: number, startedAt = "first") => ({
  tasks: { convex: { memoryBytes: megabytes * MB, startedAt, isDouble: true } },
});

test("storage growth is reported per hour, may be negative, and counts from 0 for a new bucket or table", () => {
  const summary = summarizeDiskAndMemoryGrowth([
    sampleAt(0, { databaseBytes: { app: 100 * MB, convex: 50 * MB }, walBytes: 1_000 * MB }),
    sampleAt(30, {
      databaseBytes: { app: 130 * MB, convex: 45 * MB },
      walBytes: 1_200 * MB,
      bucketBytes: { files: 2 * MB, modules: MB },
      documents: { runs: 21 },
    }),
  ]);
  expect(summary.perHour).toMatchObject({
    databaseBytes: { app: 60 * MB, convex: -10 * MB },
    walBytes: 400 * MB,
    documents: { runs: 42 },
  });
  expect(formatDiskAndMemoryGrowth(summary)).toMatch(/^database app +60\.0 +130\.0$[^]*^object store +6\.0 +3\.0$/m);
});

test("the rate of inserted rows stays correct when the row counter is reset between samples", () => {
  const samples = [500, 700, 50, 150].map((trades, index) => sampleAt(index * 40, { insertedRows: { trades } }));
  expect(summarizeDiskAndMemoryGrowth(samples).perHour.insertedRows).toEqual({ trades: (200 + 50 + 100) / 2 });
});

test("a task's memory growth per hour is a linear fit over all samples, even if they are unevenly spaced", () => {
  const samples = [sampleAt(0, convexUsing(100)), sampleAt(60, convexUsing(400)), sampleAt(180, convexUsing(300))];
  const summary = summarizeDiskAndMemoryGrowth(samples);
  const [{ slopePerHour, ...memory }] = summary.memory;
  expect(memory).toMatchObject({ start: 100 * MB, end: 300 * MB, peak: 400 * MB, restarts: 0 });
  expect(slopePerHour / MB).toBeCloseTo(50);
  expect(formatDiskAndMemoryGrowth(summary)).toMatch(/^convex \(double\) +100\.0 +300\.0 +400\.0 +50\.0 +0$/m);
});

test("the memory summary counts a task's restart, and skips a sample in which the task is absent", () => {
  const { memory } = summarizeDiskAndMemoryGrowth([
    sampleAt(0, convexUsing(90)),
    sampleAt(1),
    sampleAt(2, convexUsing(10, "next")),
  ]);
  expect(memory).toMatchObject([{ start: 90 * MB, end: 10 * MB, restarts: 1 }]);
});

test("summarizing growth throws if there are fewer than two samples", () => {
  expect(() => summarizeDiskAndMemoryGrowth([sampleAt(0)])).toThrow(/two samples/);
});

test("reading a samples file ignores an unfinished last line, and reports the number of a corrupt line", () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-growth-"));
  const [file, samples] = [join(folder, "run/samples.jsonl"), [sampleAt(0), sampleAt(1, convexUsing(1))]];
  try {
    for (const sample of samples) appendSample(file, sample);
    appendFileSync(file, '{"at":17');
    expect(readSamples(file)).toEqual(samples);
    appendFileSync(file, "\n");
    expect(() => readSamples(file)).toThrow(/line 3 /);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("a task's measured memory excludes the page cache, with both cgroup v1 and v2", () => {
  expect(parseMemoryStat("anon 100\nfile 900\nshmem 20\nanon_thp 7\n")).toBe(120);
  expect(parseMemoryStat("cache 900\nrss 100\nrss_huge 7\nshmem 20\ntotal_rss 100\n")).toBe(120);
  expect(() => parseMemoryStat("")).toThrow(/memory\.stat/);
});

test.each([
  [["running 0", "succeeded 12", "succeeded 30"], true],
  [["running 0", "succeeded 12", "succeeded 9000"], false],
  [["running 0", "succeeded 12"], false],
  [["failed 0", "succeeded 12"], false],
])(
  "after the candle ingestion runs %j (status and new rows), the backfill counts as finished = %s",
  (runs, expected) => {
    const parsed = runs.map((run) => run.split(" ")).map(([status, rows]) => ({ status, new_count: Number(rows) }));
    expect(hasFinishedCandleBackfill(parsed)).toBe(expected);
  },
);
