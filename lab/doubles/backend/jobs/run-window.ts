/**
 * Records this worker's activity in the table ingestion_runs: one run per feed, covering all pairs, for each
 * consecutive ten-second window. A run records its last progress, which shows when a killed worker really stopped. As
 * in the app, runs start through `startIfIdle`, so a second worker cannot start a run while one is open.
 */
import { randomUUID } from "node:crypto";
import { FEED_NAMES, type Feed } from "../../../../contracts/markets";
import { toIsoTime } from "../feeds";
import { equalsFilter, updateRows, upsertRows, type StoredRow, type BackendStore } from "../store";

/**
 * Time span that each of the worker's ingestion runs covers. It yields 420 runs in ten minutes, which is within the
 * newest 1,000 that the guardian reads.
 */
export const INGESTION_RUN_WINDOW_MS = 10_000;
const RUNS_TABLE = "ingestion_runs";
/** Upsert key of a row in ingestion_runs. These fields are set at insert, so an index can find the row. */
const UPSERT_KEY_FIELDS = ["id", "source_type", "started_at"];
/**
 * Feed whose ingestion run serves as the lock on all feeds during a window. The worker does not take the app's
 * ingestion cycle lock: it is never idle, so it would block backfills forever.
 */
const LOCK_FEED = FEED_NAMES[0];
/**
 * `source_id` of the worker double's ingestion runs. The app's API skips a feed that has an open run without a source
 * id. Unlike the app's stream, which opens no runs, the double almost always has one open, so its runs need an id.
 */
const WORKER_SOURCE_ID = "worker";

export class IngestionRunWindow {
  private readonly ids = new Map<Feed, string>(FEED_NAMES.map((feed) => [feed, randomUUID()]));
  private readonly written = new Map<Feed, number>();
  private ticks = 0;
  private lastTickMs: number;
  private longestPauseMs = 0;
  private endMs: number | undefined;
  private stored = false;
  private locked = false;
  private waitingSinceMs: number | undefined;

  /**
   * @param previousProgressMs time at which data was last received before this window began, so that a pause that spans
   * two windows is measured in full
   */
  constructor(
    readonly instance: string,
    public startMs: number,
    private readonly pairs: number,
    previousProgressMs = startMs,
  ) {
    this.lastTickMs = previousProgressMs;
  }

  get lastProgressMs(): number {
    return this.lastTickMs;
  }

  /** Records that data was received. */
  tick(atMs: number): void {
    this.ticks += 1;
    this.longestPauseMs = Math.max(this.longestPauseMs, atMs - this.lastTickMs);
    this.lastTickMs = Math.max(this.lastTickMs, atMs);
  }

  countWrittenRows(feed: Feed, count: number): void {
    this.written.set(feed, (this.written.get(feed) ?? 0) + count);
  }

  end(atMs: number): void {
    this.longestPauseMs = Math.max(this.longestPauseMs, atMs - this.lastTickMs);
    this.endMs = atMs;
  }

  get ended(): boolean {
    return this.endMs !== undefined;
  }

  private progressFields(): StoredRow {
    return {
      last_tick_at: toIsoTime(Math.max(this.lastTickMs, this.startMs)),
      ticks: this.ticks,
      max_pause_ms: this.longestPauseMs,
    };
  }

  /** Returns the window's current ingestion_runs rows, one per feed. */
  rows(): StoredRow[] {
    const failed = this.ended && this.ticks === 0;
    return FEED_NAMES.map((feed) => ({
      id: this.ids.get(feed),
      source_type: "bingx",
      source_id: WORKER_SOURCE_ID,
      feed,
      trigger: "schedule",
      status: !this.ended ? "running" : failed ? "failed" : "succeeded",
      started_at: toIsoTime(this.startMs),
      finished_at: this.endMs === undefined ? null : toIsoTime(this.endMs),
      new_count: this.written.get(feed) ?? 0,
      updated_count: 0,
      error_count: failed ? 1 : 0,
      error_summary: failed ? "nothing came from the exchange" : null,
      coverage_pct: null,
      missing_fields_count: null,
      parse_confidence: null,
      instance: this.instance,
      pairs: this.pairs,
      ...this.progressFields(),
    }));
  }

  /**
   * Tries to acquire the ingestion lock. On failure, records this worker in the `waiting` field of the lock holder's
   * run, so that the lab can detect two concurrent workers. The app has no such field.
   */
  private async tryLock(store: BackendStore, timeoutMs: number, nowMs: number): Promise<boolean> {
    const started_at = toIsoTime(this.startMs);
    const { created, run } = await store.mutation<{ created: boolean; run: StoredRow }>("ingestion_runs:startIfIdle", {
      source_type: "bingx",
      source_id: WORKER_SOURCE_ID,
      feed: LOCK_FEED,
      trigger: "schedule",
      timeout_minutes: timeoutMs / 60_000,
      started_at,
    });
    const responseWasLost = run.started_at === started_at && run.instance === undefined;
    if (created || responseWasLost) {
      this.ids.set(LOCK_FEED, String(run.id));
      return true;
    }
    this.waitingSinceMs ??= this.startMs;
    this.startMs = this.endMs ?? nowMs;
    await updateRows(
      store,
      RUNS_TABLE,
      [equalsFilter("source_type", "bingx"), equalsFilter("started_at", run.started_at)],
      {
        waiting: { instance: this.instance, from: toIsoTime(this.waitingSinceMs), to: toIsoTime(this.startMs) },
      },
    );
    return false;
  }

  /**
   * Writes the window's ingestion_runs rows in full if the window is new or has ended, and otherwise only their
   * progress fields. Idempotent.
   * @returns false while another worker's run holds the ingestion lock
   */
  async persist(store: BackendStore, timeoutMs: number, nowMs: number): Promise<boolean> {
    this.locked ||= await this.tryLock(store, timeoutMs, nowMs);
    if (!this.locked) return false;
    if (this.stored && !this.ended) {
      await updateRows(
        store,
        RUNS_TABLE,
        [
          equalsFilter("source_type", "bingx"),
          equalsFilter("started_at", toIsoTime(this.startMs)),
          equalsFilter("instance", this.instance),
        ],
        this.progressFields(),
      );
      return true;
    }
    await upsertRows(store, RUNS_TABLE, this.rows(), UPSERT_KEY_FIELDS);
    this.stored = true;
    return true;
  }
}
