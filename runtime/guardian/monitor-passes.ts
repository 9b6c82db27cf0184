/**
 * Detects a second worker by the app's data source monitor. Ingestion runs cannot show one: the app starts them under a lock.
 * The monitor takes no lock, runs only on the worker's timer, and first fires a whole interval after the worker starts.
 * Restarts and failovers therefore only lengthen the time between passes, while two workers leave two interleaved series.
 */

const MINUTE_MS = 60_000;
/** The app's default interval. */
const DEFAULT_INTERVAL_MS = 5 * MINUTE_MS;
/** In intervals. A pass reads the store before it takes its timestamp. */
const JITTER = 0.1;
/** Well below a minute, the step between the intervals that the app accepts. */
const MAX_JITTER_MS = 20_000;
/** In intervals. Four passes of one worker span at least 2, however they are delayed; those of two workers reach 1.5 or less. */
const MAX_SPAN = 1.75;
/** In intervals. Two workers repeat the pattern every interval, so evidence must outlast one. */
const MIN_RETENTION = 1.25;

export interface StatusRow {
  pair?: string;
  source_type?: string;
  last_seen_at?: string | null;
  updated_at?: string | null;
}

export class MonitorPasses {
  private previous: StatusRow | undefined;
  /** The last four passes, by their worker's clock. */
  private recent: number[] = [];
  /** Interleaved passes, and when each was last recognized. */
  private readonly interleaved = new Map<number, number>();

  /** @param intervalMs the interval of the worker's data source monitor */
  constructor(private readonly intervalMs: number = DEFAULT_INTERVAL_MS) {}

  /**
   * A pass rewrites `updated_at` of every source. The only other writer of the source `trades`, an order, also moves `last_seen_at`.
   * @param rows response of GET /data-sources/status
   */
  observe(rows: readonly (StatusRow | null)[], now: number): void {
    const row = rows.find((each) => each?.source_type === "trades");
    if (!row) return;
    const { previous } = this;
    this.previous = row;
    if (
      !previous ||
      previous.pair !== row.pair ||
      previous.last_seen_at !== row.last_seen_at ||
      previous.updated_at === row.updated_at
    )
      return;
    const at = Date.parse(row.updated_at ?? "");
    if (Number.isNaN(at) || this.recent.includes(at)) return;
    this.recent = [...this.recent.slice(-3), at];
    if (isInterleaved(this.recent, this.intervalMs)) for (const pass of this.recent) this.interleaved.set(pass, now);
  }

  /** Passes of two workers that were recognized in the window: 0 for one worker. */
  count(windowMs: number, now: number): number {
    const from = now - Math.max(windowMs, MIN_RETENTION * this.intervalMs);
    for (const [pass, seenAt] of this.interleaved) if (seenAt <= from) this.interleaved.delete(pass);
    return this.interleaved.size;
  }
}

/** Whether four passes are A, B, A, B of two timers. */
function isInterleaved(passes: readonly number[], intervalMs: number): boolean {
  if (passes.length < 4) return false;
  const [a1, b1, a2, b2] = passes;
  const near = (ms: number, expected: number) =>
    Math.abs(ms - expected) <= Math.min(JITTER * intervalMs, MAX_JITTER_MS);
  // The app takes whole minutes. One worker configured with half the expected interval would leave the same passes.
  const ambiguous = intervalMs % (2 * MINUTE_MS) === 0 && near(b1 - a1, intervalMs / 2);
  return (
    near(a2 - a1, intervalMs) && near(b2 - b1, intervalMs) && Math.abs(b2 - a1) <= MAX_SPAN * intervalMs && !ambiguous
  );
}
