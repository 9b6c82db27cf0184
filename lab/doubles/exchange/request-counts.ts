/** Counts requests by method and path, and counts reported request ids, to detect duplicates. */

/** Maximum number of distinct paths. Further paths count as "other", so that a path scan cannot exhaust memory. */
const MAX_PATHS = 1_000;
/** Maximum number of request ids to keep: an hour at 50 ids per second. */
const MAX_IDS = 200_000;

export class RequestCounts {
  private readonly counts = new Map<string, number>();

  add(method: string, path: string): void {
    const key = `${method} ${path}`;
    const known = this.counts.has(key) || this.counts.size < MAX_PATHS ? key : "other";
    this.counts.set(known, (this.counts.get(known) ?? 0) + 1);
  }

  report(): Record<string, number> {
    return Object.fromEntries([...this.counts].sort(([a], [b]) => a.localeCompare(b)));
  }

  reset(): void {
    this.counts.clear();
  }
}

interface IdOccurrences {
  count: number;
  /** Number of times that each client, such as an API instance, reported this request id. */
  readonly reporters: Map<string, number>;
  readonly firstAt: string;
}

export interface RequestIdReport {
  /** Total number of request ids reported, including duplicates. */
  readonly received: number;
  /** Number of distinct ids still in memory. */
  readonly ids: number;
  /** Number of ids evicted from memory. */
  readonly forgotten: number;
  readonly duplicates: readonly {
    readonly id: string;
    readonly count: number;
    readonly reporters: readonly string[];
    readonly firstAt: string;
  }[];
}

/** Counts request ids across all reporters, such as several API instances before and after a restart. */
export class RequestIdCounter {
  private readonly seen = new Map<string, IdOccurrences>();
  private received = 0;
  private forgotten = 0;

  /** Records an id. @returns how often it has been reported, including this time */
  add(id: string, reporter: string, nowMs: number): number {
    this.received += 1;
    const entry = this.seen.get(id) ?? {
      count: 0,
      reporters: new Map<string, number>(),
      firstAt: new Date(nowMs).toISOString(),
    };
    entry.count += 1;
    entry.reporters.set(reporter, (entry.reporters.get(reporter) ?? 0) + 1);
    this.seen.set(id, entry);
    if (this.seen.size > MAX_IDS) {
      this.seen.delete(this.seen.keys().next().value as string);
      this.forgotten += 1;
    }
    return entry.count;
  }

  /** Returns totals and duplicates. @param prefix selects ids by prefix, such as those of one load test */
  report(prefix = ""): RequestIdReport {
    const chosen = [...this.seen].filter(([id]) => id.startsWith(prefix));
    return {
      received: prefix ? chosen.reduce((sum, [, { count }]) => sum + count, 0) : this.received,
      ids: chosen.length,
      forgotten: this.forgotten,
      duplicates: chosen.flatMap(([id, { count, reporters, firstAt }]) =>
        count > 1 ? [{ id, count, reporters: [...reporters.keys()], firstAt }] : [],
      ),
    };
  }

  reset(): void {
    this.seen.clear();
    this.received = 0;
    this.forgotten = 0;
  }
}
