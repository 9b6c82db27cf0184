/**
 * The state that survives a guardian's restart, in one Nomad variable: the incidents (pages), the undelivered alerts
 * and the monitors' state. One write stores them together, so no event is recorded as reported unless its alert is
 * stored too.
 */
import { describeError } from "../shared/errors";
import type { NomadClient } from "../shared/nomad";
import type { ClockAndLogger } from "./clock-and-logger";
import { deriveEarlierIncidents, migrateOldFormatPages } from "./paging/earlier-pages";
import type { Outbox } from "./paging/outbox";
import { parseSilences, SILENCES_VARIABLE, type Silence } from "./paging/silences";
import type { PageStore } from "./paging/store";
import { measureJsonBytes, packPaging, unpackPages } from "./paging/stored-paging";
import { parseStoredState, type PersistedMonitorState, type StoredState } from "./state-format";

export type { LastKnownExchangePositions, PersistedMonitorState } from "./state-format";

/** Size limit of the stored state, below Nomad's limit of 64 KiB for a variable. */
const MAX_STATE_BYTES = 60_000;
/** ID under which a trading halt is announced. It has an incident, but is no page. */
const HALT_ID = "trading-halt";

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
    let silences: Silence[] | undefined;
    await Promise.all([
      this.attempt("the silences cannot be read", async () => {
        silences = parseSilences((await this.nomad.readVariable(SILENCES_VARIABLE))?.Items);
      }),
      this.hasLoaded() || this.attempt("the previous guardian's pages cannot be read", () => this.load()),
    ]);
    if (silences) this.pages.silences.set(silences);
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
    const { state, damaged } = parseStoredState(text);
    const { legacy, announced, pauses, positions: { isLive, known, hasKey } = {}, runs, paging } = state;
    // Prefer the values in memory, which may be newer if the first read of the variable failed.
    const { memory } = this;
    Object.assign(memory, { announced, runs, ...memory, legacy: legacy ?? memory.legacy });
    memory.pauses = { ...pauses, ...memory.pauses };
    memory.positions = Object.assign(memory.positions ?? {}, { isLive, known, hasKey, ...memory.positions });
    this.restorePaging(state);
    const consequence =
      "Faults that remain page again, and those that have ended get no resolution. " +
      "Fix: run gvfx status, and resolve any incident at the destination that it does not list.";
    const warn = (kind: string, what: string): void =>
      this.pages.notify({ kind, severity: "warning", summary: `${what}. ${consequence}` });
    if (damaged.length > 0)
      warn(
        "damaged-state",
        `The guardian's state in ${this.path} was damaged (${damaged.join(", ")}), and is replaced`,
      );
    if (paging?.omittedPages)
      warn("summary", `The previous guardian had no room to store ${paging.omittedPages} of its open pages`);
  }

  private restorePaging(state: StoredState): void {
    const [now, { paging, announced }] = [this.runtime.steadyNow(), state];
    const { pages, pagerDuty } = unpackPages(paging ?? { pages: migrateOldFormatPages(state, now) }, now);
    this.pages.restore({ ...paging, pages });
    // Releases up to 1.3.0 queued reminders of several pages. Those are still due, so the store sends them again.
    const alerts = paging?.alerts?.filter((alert) => (alert.pages?.length ?? 0) <= 1) ?? [];
    this.outbox.queue.restore(alerts);
    const open = [...pages, ...(announced?.resumed === false ? [{ id: HALT_ID, revision: 1 }] : [])];
    this.outbox.incidents?.restore(
      pagerDuty ?? deriveEarlierIncidents(open, alerts),
      new Set(open.map(({ id }) => id)),
    );
  }

  private serialize(checkpoint: object | undefined): string {
    const [state, { queue, incidents }] = [{ ...this.memory, checkpoint }, this.outbox];
    const room = MAX_STATE_BYTES - measureJsonBytes(state);
    return JSON.stringify({
      ...state,
      paging: packPaging(this.pages.toStored(), queue.toStored(), incidents?.toStored(), room),
    });
  }

  /** Runs `action`, and logs its error unless the previous attempt had the same error. */
  private async attempt(failure: string, action: () => Promise<void>): Promise<void> {
    const error = await action().then(() => "", describeError);
    if (error && error !== this.errors.get(failure)) this.runtime.log("warning", `${failure}: ${error}`);
    this.errors.set(failure, error);
  }
}
