/**
 * The state that survives a guardian's restart, in one Nomad variable: the incidents (pages), the undelivered alerts
 * and the monitors' state. One write stores them together, so no event is recorded as reported unless its alert is
 * stored too.
 */
import type { Position } from "../../contracts/positions";
import type { Alert } from "../shared/alert-formats";
import { describeError } from "../shared/errors";
import { tryParseJson } from "../shared/http";
import type { NomadClient } from "../shared/nomad";
import type { ClockAndLogger } from "./clock-and-logger";
import { migrateOldFormatPages, type OldFormatPagingState } from "./paging/earlier-pages";
import { isCritical, type Outbox } from "./paging/outbox";
import type { StoredPage } from "./paging/page";
import { parseSilences, SILENCES_VARIABLE } from "./paging/silences";
import type { PageStore } from "./paging/store";

/** Size limit of the stored state, below Nomad's limit of 64 KiB for a variable. */
const MAX_STATE_BYTES = 60_000;
const SHORTENED_SUMMARY_LENGTH = 150;

export interface LastKnownExchangePositions {
  at: number;
  positions: Position[];
}

/**
 * Monitor state that cannot be rebuilt after a restart. Each change is a write to Nomad, so no field may change with
 * every check.
 */
export interface PersistedMonitorState {
  /**
   * Whether the legacy worker has ever been seen holding the worker lease (`lease`) and delivering market data
   * (`data`). The absence of either counts as an outage only if it was seen before, because the legacy worker may run
   * without the lease.
   */
  legacy?: { lease: boolean; data: boolean };
  /** The last trading halt or resume that was announced. */
  announced?: { since: string; resumed: boolean };
  /**
   * When the operator paused each run of the trading agent, by run ID. Stored here because the pause event ages out of
   * the app's audit log. Only releases up to 1.2.0 set `paged`.
   */
  pauses?: Record<string, { since: string; paged?: boolean }>;
  positions?: { isLive?: boolean; known?: LastKnownExchangePositions; hasKey?: boolean };
  /**
   * For each batch job in `app.jobs`, the launch times of the failed runs that were already reported, and of the last
   * run that raised an alert. Stored here because Nomad garbage-collects a run within hours.
   */
  runs?: Record<string, { handled: readonly number[]; lastFailed?: number }>;
}

interface StoredState extends PersistedMonitorState, OldFormatPagingState {
  paging?: { pages: StoredPage[]; alerts: Alert[] };
}

export class GuardianState {
  readonly memory: PersistedMonitorState = {};
  /** The serialized state as stored in the Nomad variable, or undefined until it has been read. */
  private stored: string | undefined;
  private saving: Promise<void> | undefined;
  private readonly errors = new Map<string, string>();

  constructor(
    private readonly path: string,
    private readonly nomad: NomadClient,
    private readonly pages: PageStore,
    private readonly outbox: Outbox,
    private readonly runtime: ClockAndLogger,
  ) {}

  hasLoaded(): boolean {
    return this.stored !== undefined;
  }

  /** Reads the alert silences, and loads the previous guardian's state unless it is already loaded. Never throws. */
  async read(): Promise<void> {
    await Promise.all([
      this.attempt("the silences cannot be read", async () => {
        this.pages.silences = parseSilences((await this.nomad.readVariable(SILENCES_VARIABLE))?.Items);
      }),
      this.hasLoaded() || this.attempt("the previous guardian's pages cannot be read", () => this.load()),
    ]);
  }

  /**
   * Writes the state to Nomad, and repeats if it changed meanwhile. Concurrent calls share the writes. Never throws.
   * @param readCheckpoint Returns MonitoringGapMonitor's checkpoint, which is stored with the state.
   */
  save(readCheckpoint: () => object | undefined): Promise<void> {
    this.saving ??= this.attempt("the pages cannot be stored, so a restart may repeat or lose alerts", async () => {
      for (
        let state;
        this.hasLoaded() && (state = this.serialize(readCheckpoint())) !== this.stored;
        this.stored = state
      )
        await this.nomad.writeVariable(this.path, { state });
    }).finally(() => (this.saving = undefined));
    return this.saving;
  }

  private async load(): Promise<void> {
    const text = (await this.nomad.readVariable(this.path))?.Items?.state ?? "{}";
    if (this.hasLoaded()) return;
    this.stored = text;
    const state = tryParseJson<StoredState | null>(text) ?? {};
    const { legacy, announced, pauses, positions: { isLive, known, hasKey } = {}, runs, paging } = state;
    // Prefer the values in memory, which may be newer if the first read of the variable failed.
    const { memory } = this;
    Object.assign(memory, { announced, runs, ...memory, legacy: legacy ?? memory.legacy });
    memory.pauses = { ...pauses, ...memory.pauses };
    memory.positions = Object.assign(memory.positions ?? {}, { isLive, known, hasKey, ...memory.positions });
    this.pages.restore(paging?.pages ?? migrateOldFormatPages(state, this.runtime.now()));
    this.outbox.backlog.waiting.unshift(...(paging?.alerts ?? []));
  }

  /**
   * Serializes the state within MAX_STATE_BYTES. Shortens the stored incidents (`pages`) if they take more than half of
   * that, and drops the undelivered alerts that do not fit: one-time notices first, then the oldest.
   */
  private serialize(checkpoint: object | undefined): string {
    const paging = { pages: this.pages.toStored(), alerts: [...this.outbox.backlog.waiting] };
    const sizeOf = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));
    const state = { ...this.memory, checkpoint, paging };
    if (sizeOf(paging.pages) > MAX_STATE_BYTES / 2)
      paging.pages = paging.pages.map(({ summary, conditions, ...page }) => ({
        ...page,
        summary: summary.slice(0, SHORTENED_SUMMARY_LENGTH),
        history: [],
        ...(sizeOf(conditions ?? []) < MAX_STATE_BYTES / 2 / paging.pages.length && { conditions }),
      }));
    for (let size = sizeOf(state); size > MAX_STATE_BYTES && paging.alerts.length > 0;) {
      const notice = paging.alerts.findIndex((alert) => !isCritical(alert));
      size -= sizeOf(paging.alerts.splice(Math.max(0, notice), 1)[0]);
    }
    return JSON.stringify(state);
  }

  /** Runs `action`, and logs its error unless the previous attempt had the same error. */
  private async attempt(failure: string, action: () => Promise<void>): Promise<void> {
    const error = await action().then(() => "", describeError);
    if (error && error !== this.errors.get(failure)) this.runtime.log("warning", `${failure}: ${error}`);
    this.errors.set(failure, error);
  }
}
