/** Computes and formats hourly rates from the samples of `npm run bench:growth`. */
import { Duration } from "../../../contracts/units";
import { formatColumns, formatCount, formatDuration } from "../../../scripts/command/format";
import type { DiskAndMemoryUsageSample } from "./samples";

type NumbersByName = Readonly<Record<string, number>>;

const HOUR_MS = Duration.hours(1).milliseconds;

/** One Nomad task's memory use over the sampling period, in bytes. */
interface MemoryTrend {
  readonly task: string;
  readonly isDouble: boolean;
  readonly start: number;
  readonly end: number;
  /** The highest sample. A spike between two samples is missed. */
  readonly peak: number;
  /** Least-squares slope, which garbage collection distorts less than the difference between start and end. */
  readonly slopePerHour: number;
  /** Number of task restarts while sampling. A restart frees the task's memory, which invalidates `slopePerHour`. */
  readonly restarts: number;
}

interface GrowthSummary {
  readonly samples: number;
  readonly elapsedMs: number;
  readonly last: DiskAndMemoryUsageSample;
  readonly perHour: {
    readonly databaseBytes: NumbersByName;
    readonly walBytes: number;
    readonly bucketBytes: NumbersByName;
    readonly insertedRows: NumbersByName;
    readonly updatedRows: NumbersByName;
    readonly documents: NumbersByName;
  };
  readonly memory: readonly MemoryTrend[];
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const difference = (values: readonly number[]): number => values.at(-1)! - values[0];
/** Returns a counter's total increase. A counter that fell was reset, and has counted from zero since. */
const increase = (values: readonly number[]): number =>
  sum(values.slice(1).map((value, index) => (value < values[index] ? value : value - values[index])));
const listNames = (records: readonly object[]): string[] => [...new Set(records.flatMap(Object.keys))].sort();

/** @throws Error if there are fewer than two samples */
export function summarizeDiskAndMemoryGrowth(samples: readonly DiskAndMemoryUsageSample[]): GrowthSummary {
  if (samples.length < 2)
    throw new Error(`a rate needs two samples, and there are ${samples.length}.\nFix: sample for longer (--for)`);
  const elapsedMs = difference(samples.map(({ at }) => at));
  const hours = elapsedMs / HOUR_MS;
  // A table or bucket that is missing from a sample did not exist then, and counts as 0.
  const rates = (key: Exclude<keyof GrowthSummary["perHour"], "walBytes">, change: typeof difference): NumbersByName =>
    Object.fromEntries(
      listNames(samples.map((sample) => sample[key])).map((name) => [
        name,
        change(samples.map((sample) => sample[key][name] ?? 0)) / hours,
      ]),
    );
  return {
    samples: samples.length,
    elapsedMs,
    last: samples.at(-1)!,
    perHour: {
      databaseBytes: rates("databaseBytes", difference),
      walBytes: difference(samples.map(({ walBytes }) => walBytes)) / hours,
      bucketBytes: rates("bucketBytes", difference),
      insertedRows: rates("insertedRows", increase),
      updatedRows: rates("updatedRows", increase),
      documents: rates("documents", difference),
    },
    memory: listNames(samples.map(({ tasks }) => tasks)).map((task) => computeMemoryTrend(task, samples)),
  };
}

function computeMemoryTrend(task: string, samples: readonly DiskAndMemoryUsageSample[]): MemoryTrend {
  const points = samples.flatMap(({ at, tasks }) => (task in tasks ? [{ at, ...tasks[task] }] : []));
  const bytes = points.map(({ memoryBytes }) => memoryBytes);
  const meanTime = sum(points.map(({ at }) => at)) / points.length;
  const hours = points.map(({ at }) => (at - meanTime) / HOUR_MS);
  return {
    task,
    isDouble: points[0].isDouble,
    start: bytes[0],
    end: bytes.at(-1)!,
    peak: Math.max(...bytes),
    slopePerHour: sum(hours.map((hour, index) => hour * bytes[index])) / sum(hours.map((hour) => hour ** 2)),
    restarts: new Set(points.map(({ startedAt }) => startedAt)).size - 1,
  };
}

const formatMegabytes = (bytes: number): string => (Number.isFinite(bytes) ? (bytes / 1e6).toFixed(1) : "-");
const formatRows = (count: number): string => formatCount(Math.round(count));

export function formatDiskAndMemoryGrowth({ samples, elapsedMs, last, perHour, memory }: GrowthSummary): string {
  const { databaseBytes, walBytes, bucketBytes, insertedRows, updatedRows, documents } = perHour;
  const total = (values: NumbersByName): number => sum(Object.values(values));
  const storage = [
    ["storage", "MB per hour", "MB at the end"],
    ...Object.entries(databaseBytes).map(([name, rate]) => [
      `database ${name}`,
      ...[rate, last.databaseBytes[name]].map(formatMegabytes),
    ]),
    ["WAL written", formatMegabytes(walBytes), "-"],
    ["object store", ...[bucketBytes, last.bucketBytes].map(total).map(formatMegabytes)],
  ];
  const rows = [
    ["Postgres table", "inserts per hour", "updates per hour"],
    ...Object.keys(insertedRows)
      .filter((table) => insertedRows[table] + updatedRows[table] > 0)
      .map((table) => [table, formatRows(insertedRows[table]), formatRows(updatedRows[table])]),
    ["all", formatRows(total(insertedRows)), formatRows(total(updatedRows))],
  ];
  const convex = [
    ["Convex table", "more documents per hour"],
    ...Object.entries(documents).flatMap(([table, rate]) => (rate === 0 ? [] : [[table, formatRows(rate)]])),
    ["all", formatRows(total(documents))],
  ];
  const tasks = [
    ["memory in MB", "start", "end", "peak", "slope per hour", "restarts"],
    ...memory.map(({ task, isDouble, start, end, peak, slopePerHour, restarts }) => [
      isDouble ? `${task} (double)` : task,
      ...[start, end, peak, slopePerHour].map(formatMegabytes),
      String(restarts),
    ]),
  ];
  return [
    `${samples} samples over ${formatDuration(elapsedMs)}, with market data in ${last.marketData}`,
    ...[storage, rows, convex, tasks].map((table) => formatColumns(table, (column) => column > 0).join("\n")),
  ].join("\n\n");
}
