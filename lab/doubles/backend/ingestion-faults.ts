/**
 * Finds ingestion faults: concurrent workers, duplicates and gaps. The functions are pure; the caller fetches the rows,
 * for example with `data:query` {table: "ingestion_runs", filters: [{field: "source_type", op: "eq", value: "bingx"},
 * {field: "started_at", op: "gte", value: <ISO time>}]}.
 */

/**
 * A row of ingestion_runs. The worker double adds `instance`, `last_tick_at` and `max_pause_ms` to the app's fields.
 */
export interface IngestionRun {
  readonly id?: string;
  readonly source_type: string;
  readonly source_id?: string | null;
  readonly feed?: string | null;
  /** The ingested trading pair. Absent if the run covers all pairs, as the runs of the app and the worker double do. */
  readonly pair?: string | null;
  readonly status?: string;
  readonly started_at: string;
  readonly finished_at?: string | null;
  readonly instance?: string;
  /** Time at which the worker last recorded progress in this ingestion run. */
  readonly last_tick_at?: string | null;
  /** Longest time without progress during the run, in milliseconds. */
  readonly max_pause_ms?: number;
  /**
   * A second worker that waited for the ingestion lock held by this run, while already ingesting the WebSocket stream.
   */
  readonly waiting?: { readonly instance: string; readonly from: string; readonly to: string };
}

/** A period during which one instance ingested a series (source, feed and pair). */
interface IngestionPeriod {
  readonly series: string;
  readonly instance: string;
  readonly from: number;
  readonly to: number;
  readonly run: IngestionRun;
}

interface IngestionOverlap {
  readonly series: string;
  readonly instances: readonly [string, string];
  readonly from: string;
  readonly to: string;
  readonly ms: number;
}

export interface IngestionGap {
  readonly series: string;
  readonly from: string;
  readonly to: string;
  /** Duration without ingestion, in milliseconds. */
  readonly ms: number;
  /**
   * Position of the gap. If `between` two ingestion runs, `from` and `to` are the gap's exact bounds. If `inside` a
   * run, they are that run's bounds.
   */
  readonly where: "between" | "inside";
}

const seriesKey = ({ source_type, source_id, feed, pair }: IngestionRun): string =>
  [source_type, source_id ?? "-", feed ?? "-", pair ?? "all pairs"].join("/");
const toIsoTime = (ms: number): string => new Date(ms).toISOString();

/**
 * Returns a run's end time. A run that did not succeed ends at its last progress, even if `finished_at` was set later.
 */
function runEndMs({ status, started_at, finished_at, last_tick_at }: IngestionRun): number {
  const finished = finished_at ? Date.parse(finished_at) : Number.NaN;
  const progressed = last_tick_at ? Date.parse(last_tick_at) : Number.NaN;
  if (status !== "succeeded" && Number.isFinite(progressed)) return progressed;
  return Number.isFinite(finished) ? finished : Date.parse(started_at);
}

/**
 * Returns the ingestion run, plus a synthetic run for any period in which a second worker waited for the ingestion
 * lock.
 */
function withWaitingWorker(run: IngestionRun): IngestionRun[] {
  if (!run.waiting) return [run];
  const { instance, from, to } = run.waiting;
  return [run, { ...run, instance, started_at: from, finished_at: to, last_tick_at: to, max_pause_ms: 0 }];
}

/**
 * Groups the periods of ingestion runs by series (source, feed and pair), sorted by start time. Skips runs with an
 * invalid start time.
 */
function groupPeriodsBySeries(runs: readonly IngestionRun[]): Map<string, IngestionPeriod[]> {
  const bySeries = new Map<string, IngestionPeriod[]>();
  for (const run of runs.flatMap(withWaitingWorker)) {
    const from = Date.parse(run.started_at);
    if (!Number.isFinite(from)) continue;
    const series = seriesKey(run);
    const stretch = { series, instance: run.instance ?? "unknown", from, to: Math.max(from, runEndMs(run)), run };
    bySeries.set(series, [...(bySeries.get(series) ?? []), stretch]);
  }
  for (const list of bySeries.values()) list.sort((a, b) => a.from - b.from);
  return bySeries;
}

/** Returns the periods in which two workers ingested the same source, feed and pair. Adjacent periods are merged. */
export function findIngestionOverlaps(runs: readonly IngestionRun[]): IngestionOverlap[] {
  const found = new Map<string, { series: string; instances: readonly [string, string]; from: number; to: number }[]>();
  for (const list of groupPeriodsBySeries(runs).values()) {
    let open: IngestionPeriod[] = [];
    for (const next of list) {
      open = open.filter((earlier) => earlier.to > next.from);
      for (const earlier of open) {
        if (earlier.instance === next.instance) continue;
        const instances = [earlier.instance, next.instance].sort() as [string, string];
        const [from, to] = [next.from, Math.min(earlier.to, next.to)];
        if (to <= from) continue;
        const key = [next.series, ...instances].join(" ");
        const known = found.get(key) ?? [];
        const last = known.at(-1);
        if (last && from <= last.to) last.to = Math.max(last.to, to);
        else known.push({ series: next.series, instances, from, to });
        found.set(key, known);
      }
      open.push(next);
    }
  }
  return [...found.values()]
    .flat()
    .map(({ from, to, ...rest }) => ({ ...rest, from: toIsoTime(from), to: toIsoTime(to), ms: to - from }));
}

/**
 * Returns the ingestion runs that started during, or at the same instant as, another run of the same source, feed and
 * pair, whichever worker ran them.
 */
export function findDuplicateIngestionRuns(runs: readonly IngestionRun[]): IngestionRun[] {
  return [...groupPeriodsBySeries(runs).values()].flatMap((list) => {
    let busyUntil = -Infinity;
    let lastStart = Number.NaN;
    return list.flatMap(({ from, to, run }) => {
      const duplicate = from < busyUntil || from === lastStart;
      busyUntil = Math.max(busyUntil, to);
      lastStart = from;
      return duplicate ? [run] : [];
    });
  });
}

/**
 * Returns the periods longer than `longerThanMs` in which no worker ingested a series (source, feed and pair), between
 * the first and last ingestion run of that series.
 */
export function findIngestionGaps(runs: readonly IngestionRun[], longerThanMs: number): IngestionGap[] {
  return [...groupPeriodsBySeries(runs).values()].flatMap((list) => {
    let covered = list[0].from;
    return list.flatMap(({ series, from, to, run }): IngestionGap[] => {
      const found: IngestionGap[] = [];
      if (from - covered > longerThanMs)
        found.push({ series, from: toIsoTime(covered), to: toIsoTime(from), ms: from - covered, where: "between" });
      if ((run.max_pause_ms ?? 0) > longerThanMs)
        found.push({ series, from: toIsoTime(from), to: toIsoTime(to), ms: run.max_pause_ms!, where: "inside" });
      covered = Math.max(covered, to);
      return found;
    });
  });
}

/**
 * Counts rows that have equal values in `fields`. For example, two workers write each order book twice, with the same
 * pair, captured_at and source.
 */
export function findDuplicateRows<T extends object>(
  rows: readonly T[],
  fields: readonly (keyof T)[],
): { readonly key: string; readonly count: number }[] {
  const counts = new Map<string, number>();
  for (const row of rows) {
    const key = fields.map((field) => String(row[field])).join(" ");
    counts.set(key, (counts.get(key) ?? 0) + 1);
  }
  return [...counts].flatMap(([key, count]) => (count > 1 ? [{ key, count }] : []));
}

/**
 * Counts the trades missing between each pair's first and last trade. The exchange double numbers trades consecutively.
 */
export function countMissingTrades(
  trades: readonly { readonly pair: string; readonly trade_id: string }[],
): Record<string, number> {
  return countMissingByPair(
    trades.map(({ pair, trade_id }) => [pair, Number(trade_id)]),
    1,
  );
}

/** Counts the candles missing between each pair's first and last candle. All candles must have the same interval. */
export function countMissingCandles(
  candles: readonly { readonly pair: string; readonly open_time: string }[],
  intervalMs: number,
): Record<string, number> {
  return countMissingByPair(
    candles.map(({ pair, open_time }) => [pair, Date.parse(open_time)]),
    intervalMs,
  );
}

function countMissingByPair(positions: readonly (readonly [string, number])[], step: number): Record<string, number> {
  const byPair = new Map<string, Set<number>>();
  for (const [pair, position] of positions) byPair.set(pair, (byPair.get(pair) ?? new Set()).add(position));
  return Object.fromEntries(
    [...byPair].map(([pair, seen]) => {
      const sorted = [...seen].sort((a, b) => a - b);
      return [pair, Math.round((sorted[sorted.length - 1] - sorted[0]) / step) + 1 - seen.size];
    }),
  );
}
