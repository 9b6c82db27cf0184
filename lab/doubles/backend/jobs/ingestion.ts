/**
 * Buffers the worker's market data rows and ingestion run records, and flushes them to the store. It has no timers or
 * sockets, so it can be unit-tested.
 */
import type { Feed } from "../../../../contracts/markets";
import { writeFeedRows } from "../feeds";
import { recordMarketDataLastSeenTimes } from "../source-status";
import type { StoredRow, BackendStore } from "../store";
import { RowBuffer } from "./row-buffer";
import { IngestionRunWindow, INGESTION_RUN_WINDOW_MS } from "./run-window";

/** Bounds of the retry delay after a failed write, which doubles each time, as in the app. */
const BACKOFF = { firstMs: 2_000, longestMs: 30_000 } as const;
/**
 * Maximum number of ten-second periods whose ingestion_runs rows are buffered while the store is unreachable: more than
 * an hour's worth.
 */
const MAX_UNWRITTEN_WINDOWS = 500;

export class IngestionWriter {
  readonly indexPrices = new Map<string, number>();
  private readonly pending = new RowBuffer();
  private readonly seen = new Map<Feed, Map<string, string>>();
  private window: IngestionRunWindow;
  private readonly unwritten: IngestionRunWindow[] = [];
  private prepared = false;
  /** Whether this worker may poll the exchange by REST. True while no other worker has an ingestion run in progress. */
  mayPoll = false;
  private progressed = false;
  private flushing = false;
  private backoffMs = 0;
  private notBefore = 0;
  readonly counts = { ticks: 0, flushFailures: 0, restFailures: 0, lateSteps: 0, rows: new Map<Feed, number>() };

  /**
   * @param prepare callback that reads from the store before the first market data row is written; retried if it fails
   */
  constructor(
    private readonly store: BackendStore,
    private readonly instance: string,
    private readonly pairs: readonly string[],
    private readonly prepare: (store: BackendStore) => Promise<void>,
    private readonly now: () => number,
    private readonly log: (message: string) => void,
    private readonly runTimeoutMs: number,
  ) {
    this.window = new IngestionRunWindow(instance, now(), pairs.length);
  }

  get lastProgressMs(): number {
    return this.window.lastProgressMs;
  }

  /** Buffers rows received from the stream or by REST. */
  bufferRows(feed: Feed, rows: readonly StoredRow[]): void {
    if (rows.length === 0) return;
    this.progressed = true;
    if (feed === "mark_index") for (const row of rows) this.indexPrices.set(String(row.pair), Number(row.index_price));
    this.pending.add(feed, rows);
    const at = new Date(this.now()).toISOString();
    const seen = this.seen.get(feed) ?? new Map<string, string>();
    for (const row of rows) seen.set(String(row.pair), at);
    this.seen.set(feed, seen);
  }

  /**
   * Records whether data was ingested since the previous call. Every ten seconds, also ends the current ingestion runs
   * and starts new ones.
   */
  tick(): void {
    const now = this.now();
    if (this.progressed) {
      this.counts.ticks += 1;
      this.window.tick(now);
      this.progressed = false;
    }
    if (now - this.window.startMs < INGESTION_RUN_WINDOW_MS) return;
    this.window.end(now);
    this.unwritten.push(this.window);
    if (this.unwritten.length > MAX_UNWRITTEN_WINDOWS) this.unwritten.shift();
    this.window = new IngestionRunWindow(this.instance, now, this.pairs.length, this.window.lastProgressMs);
  }

  /**
   * Writes all buffered market data and ingestion run records to the store. Does nothing during another flush or during
   * the backoff after a failure.
   */
  async flush(): Promise<void> {
    if (this.flushing || this.now() < this.notBefore) return;
    this.flushing = true;
    try {
      await this.write();
      this.backoffMs = 0;
    } catch (error) {
      this.counts.flushFailures += 1;
      this.backoffMs = Math.min(this.backoffMs ? this.backoffMs * 2 : BACKOFF.firstMs, BACKOFF.longestMs);
      this.notBefore = this.now() + this.backoffMs;
      this.log(
        `flush failed, next one in ${this.backoffMs} ms: ${error instanceof Error ? error.message : String(error)}`,
      );
    } finally {
      this.flushing = false;
    }
  }

  private async write(): Promise<void> {
    if (!this.prepared) {
      await this.prepare(this.store);
      this.prepared = true;
    }
    const window = this.window;
    const results = await Promise.allSettled(
      this.pending.drain().map(async ({ feed, rows }) => {
        try {
          await writeFeedRows(this.store, feed, rows);
        } catch (error) {
          this.pending.requeue(feed, rows);
          throw error;
        }
        window.countWrittenRows(feed, rows.length);
        this.counts.rows.set(feed, (this.counts.rows.get(feed) ?? 0) + rows.length);
      }),
    );
    const failed = results.find((result) => result.status === "rejected");
    if (failed) throw failed.reason;
    if (this.unwritten.length > 0 || !this.mayPoll) {
      await recordMarketDataLastSeenTimes(this.store, this.seen, this.now());
      this.seen.clear();
    }
    while (this.unwritten.length > 0) {
      await this.unwritten[0].persist(this.store, this.runTimeoutMs, this.now());
      this.unwritten.shift();
    }
    this.mayPoll = await this.window.persist(this.store, this.runTimeoutMs, this.now());
    if (!this.mayPoll) this.log("a run of another worker counts as running: nothing is asked of the exchange");
  }
}
