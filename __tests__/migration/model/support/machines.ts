/**
 * One legacy host, one Consul, one ledger and two Convexes, shared by the real procedures: the data move and the
 * cutover see the same state. The legacy worker does not use the lease, which is the case that can go wrong.
 */
import type { CutoverDirection } from "../../../../migration/cutover/ledger-entry";
import { runCutover } from "../../../../migration/cutover/procedure";
import { CUTOVER_CLAIM_ID } from "../../../../migration/cutover/half-done";
import type { CutoverLedger } from "../../../../migration/cutover/ledger";
import { planCutover } from "../../../../migration/cutover/planner";
import type { LegacyProcess } from "../../../../migration/cutover/clients";
import { undoDataMove } from "../../../../migration/cutover/adapters/data-move";
import {
  releaseClaimsOfEndedDataMoves,
  findLastDataMove,
  type StoredDataMove,
} from "../../../../migration/data-move/stored-moves";
import { performMove, undoMove, type MoveRunOptions } from "../../../../migration/data-move/procedure";
import { replayJournal } from "../../../../migration/data-move/state";
import type { DataMoveClients } from "../../../../migration/data-move/clients";
import { ProcedureClaimClient, type HeldClaim, type ClaimKind } from "../../../../scripts/procedure/claims";
import { KEY, MemoryKv } from "../../../procedure/support/memory-kv";
import { inputs } from "../../cutover/support/small-cutover";
import { CONVEX, ClientsDouble as CutoverDouble } from "../../cutover/support/clients-double";
import { MemoryLedger } from "../../cutover/support/memory-ledger";
import { all, order } from "../../cutover/support/procedure";
import { MemoryJournal, options } from "../../data-move/support/run-move";
import { ClientsDouble as MoveDouble, NEW_URL } from "../../data-move/support/clients-double";
import type { Process, Processes } from "./processes";

const NO_CLAIM: HeldClaim = {
  lost: new AbortController().signal,
  abandon: async () => undefined,
  release: async () => undefined,
  suspend: async () => undefined,
  beginDowntime: async () => undefined,
  endDowntime: async () => undefined,
};

export class Machines {
  readonly legacy = new MoveDouble();
  private readonly ledger = new MemoryLedger();
  private readonly kv = new MemoryKv({
    get value() {
      return undefined;
    },
    set value(_) {},
  });
  private frontend = true;
  private sections = "closed";
  /** The largest number of workers that ran at once after any call. It must never reach two. */
  mostWorkers = 0;
  /** The first word of every row that any Convex has ever held. */
  private readonly written = new Set<string>();
  private moveNumber = 0;
  private beat = 0;

  /** @param broken disables both the claims and the owner check, since either alone would prevent the fault */
  constructor(private readonly broken = false) {
    const { state } = this.legacy;
    Object.defineProperty(this.kv, "at", {
      value: {
        get value() {
          return state.lock;
        },
        set value(text: string | undefined) {
          state.lock = text;
        },
      },
    });
  }

  get workers(): readonly string[] {
    const { owners, running } = this.legacy.state;
    return [...(owners.worker === "nomad" ? ["nomad"] : []), ...(running.worker ? ["legacy"] : [])];
  }
  get claims(): readonly { readonly kind: ClaimKind; readonly id: string }[] {
    return JSON.parse(this.legacy.state.lock ?? "[]") as { kind: ClaimKind; id: string }[];
  }

  readonly check = (): void => {
    this.mostWorkers = Math.max(this.mostWorkers, this.workers.length);
    for (const rows of this.rows()) for (const row of rows) this.written.add(row.split(" ")[0]);
  };

  /** Returns the rows that are in no Convex, and in no file that a command keeps or names. */
  lost(): string[] {
    const found = new Set([...this.rows(), ...this.kept()].flat().map((row) => row.split(" ")[0]));
    return [...this.written].filter((row) => !found.has(row));
  }
  private rows(): string[][] {
    const { source, target } = this.legacy.state;
    return [source, target].flatMap(({ rows }) => Object.values(rows));
  }
  private kept(): string[][] {
    return [...this.legacy.disk.values()].flatMap((rows) => Object.values(rows));
  }

  claimsOf(process: Process, processes: Processes): Pick<ProcedureClaimClient, "take" | "end"> {
    if (this.broken) return { take: async () => NO_CLAIM, end: async () => undefined };
    let time = 0;
    return new ProcedureClaimClient({
      kv: process.seen(this.kv),
      key: KEY,
      by: process.name,
      gvfx: "gvfx",
      clock: {
        now: () => new Date(Date.UTC(2026, 1, 1) + time),
        wait: (ms) =>
          process.call(() => {
            time += ms;
            this.beatOf(processes.living);
          }),
      },
    });
  }

  /** Sends a heartbeat for the claim of each living process. */
  private beatOf(living: ReadonlySet<string>): void {
    const claims = this.claims as readonly {
      readonly kind: ClaimKind;
      readonly id: string;
      by: string;
      beat: number | null;
    }[];
    if (claims.length > 0)
      this.kv.value = JSON.stringify(
        claims.map((claim) => (living.has(claim.by) && claim.beat !== null ? { ...claim, beat: ++this.beat } : claim)),
      );
  }

  /** Runs `gvfx data move`, with --resume if a move is unfinished. */
  async move(process: Process, processes: Processes, kept: StoredDataMove[]): Promise<void> {
    const last = findLastDataMove(kept);
    const state = last && replayJournal(last.journal.entries()).state;
    if (kept.some(({ id }) => this.claims.some((claim) => claim.id === id)) && state !== "open" && state !== "undoing")
      return releaseClaimsOfEndedDataMoves(kept, this.claimsOf(process, processes));
    if (last && state === "undoing") return undoMove(await this.mover(process, processes, last), false);
    if (last && state === "open") return performMove(await this.mover(process, processes, last));
    const id = `m${++this.moveNumber}`;
    const begun = { id, folder: `/moves/${id}`, journal: new MemoryJournal(this.legacy, true, false, id) };
    kept.unshift(begun);
    return performMove(await this.mover(process, processes, begun));
  }

  /** Runs `gvfx data move undo`, with --give-up-new-writes if that is required. */
  async undo(process: Process, processes: Processes, kept: readonly StoredDataMove[]): Promise<void> {
    const last = findLastDataMove(kept);
    if (last && replayJournal(last.journal.entries()).state !== "undone")
      await undoMove(await this.mover(process, processes, last), true);
  }

  private async mover(
    process: Process,
    processes: Processes,
    { journal, folder }: StoredDataMove,
    hold = (move: string): Promise<HeldClaim> => this.claimsOf(process, processes).take("data-move", move),
  ): Promise<MoveRunOptions> {
    const { legacy } = this;
    const keys = { ...pick(process.seen(legacy.keys)), hold };
    const clients: DataMoveClients = {
      host: process.seen(legacy.host),
      api: process.seen(legacy.api),
      trades: process.seen(legacy.trades),
      source: process.seen(legacy.source),
      target: process.seen(legacy.target),
      snapshots: process.seen(legacy.snapshots),
      storage: legacy.storage,
      keys: this.broken ? { ...keys, owners: async () => ({ worker: "legacy", traffic: "legacy" }) } : keys,
      app: legacy.app,
      timescale: undefined,
      importsFromHost: () => process.call(() => legacy.importsFromHost()),
      announce: (message) => legacy.announce(message),
      missingSafeguards: () => legacy.missingSafeguards(),
      clock: {
        now: () => legacy.clock.now(),
        wait: (ms, signal) => process.call(() => legacy.clock.wait(ms, signal)),
      },
    };
    return options(legacy, journal, { clients, folder });
  }

  /** Runs `gvfx cutover run` or `gvfx cutover roll-back`. */
  async cutover(
    process: Process,
    processes: Processes,
    direction: CutoverDirection,
    kept: readonly StoredDataMove[],
    data = false,
  ): Promise<void> {
    const planned = planCutover(
      inputs(await this.ledger.entries(), direction, {
        order,
        data,
        evidence: { dataMove: this.legacy.state.evidence.verdict ?? "none" },
      }),
    );
    if ("problems" in planned)
      return planned.atItsEnd ? this.claimsOf(process, processes).end(CUTOVER_CLAIM_ID) : undefined;
    const clients = this.cutoverClients(process, processes, kept);
    await runCutover({
      plan: planned.plan,
      ledger: this.ledgerOf(process, processes),
      claim: () =>
        this.claimsOf(process, processes).take(direction === "forward" ? "cutover" : "roll-back", CUTOVER_CLAIM_ID),
      clients,
      steps: all,
      triggers: clients.triggers,
      accept: new Map(),
      say: () => undefined,
      signal: new AbortController().signal,
    });
  }

  /** Returns a process's view of the ledger, whose lock is released when its holder dies. */
  private ledgerOf(process: Process, processes: Processes): CutoverLedger {
    const { ledger } = this;
    return {
      entries: () => process.call(() => ledger.entries()),
      append: (after, body) => process.call(() => ledger.append(after, body)),
      lock: () =>
        process.call(() => {
          if (ledger.holder && !processes.living.has(ledger.holder.who)) ledger.holder = undefined;
          const taken = ledger.lock();
          if (ledger.holder)
            ledger.holder = { ...ledger.holder, who: ledger.holder.who.replace(/^operator.*/, process.name) };
          return taken;
        }),
    };
  }

  private cutoverClients(process: Process, processes: Processes, kept: readonly StoredDataMove[]): CutoverDouble {
    const { state } = this.legacy;
    const view = new CutoverDouble();
    const link = (name: string, get: () => unknown, set: (to: never) => void): void =>
      void Object.defineProperty(view, name, { get, set });
    link(
      "owner",
      () => state.owners.worker,
      (to) => (state.owners.worker = to),
    );
    link(
      "traffic_",
      () => state.owners.traffic,
      (to) => (state.owners.traffic = to),
    );
    link(
      "sections_",
      () => this.sections,
      (to) => (this.sections = to),
    );
    const isRunning = (name: LegacyProcess): boolean => (name === "frontend" ? this.frontend : state.running[name]);
    const set = (name: LegacyProcess, to: boolean): boolean => {
      const before = isRunning(name);
      if (name === "frontend") this.frontend = to;
      else state.running[name] = to;
      return before;
    };
    const running = {
      has: isRunning,
      add: (name: LegacyProcess) => set(name, true),
      delete: (name: LegacyProcess) => set(name, false),
    };
    Object.defineProperty(view, "running", { value: running });
    view.planted.legacyWorker = { underLease: false };
    const legacysUrl = state.files["backend/.env"].includes(NEW_URL) ? CONVEX : "http://127.0.0.1:3210";
    Object.assign(view, {
      dataMove: async () => ({ verdict: state.evidence.verdict, snapshot: "legacy.zip" }),
      dataBack: () =>
        undoDataMove({
          folder: "/moves",
          storedMoves: kept,
          evidence: async () => state.evidence,
          openMove: (move) => this.mover(process, processes, move, async () => NO_CLAIM),
          commands: { status: "gvfx data move status", undo: "gvfx data move undo" },
        }),
    });
    view.planted.convexUrls = new Map([["api", legacysUrl]]);
    view.before = () => process.call(() => undefined);
    return view;
  }

  /**
   * Runs `gvfx lease give nomad --legacy-worker-stopped`. The command's own check overrides the operator's statement.
   */
  async give(process: Process, processes: Processes): Promise<void> {
    const { state } = this.legacy;
    const held = await this.claimsOf(process, processes).take("give-nomad");
    if (!(await process.call(() => state.running.worker))) await process.call(() => (state.owners.worker = "nomad"));
    await held.release();
  }

  /**
   * Starts legacy's worker if legacy is the owner and it is not running, as an operator does:
   * docs/guides/legacy.md.
   */
  startByHand(): void {
    if (this.workers.length === 0 && this.legacy.state.owners.worker === "legacy")
      this.legacy.state.running.worker = true;
  }
}

/** Copies a proxy's methods, which a spread would leave out. */
const pick = ({
  owners,
  halt,
  setHalt,
  evidence,
  setEvidence,
  end,
  unwritable,
}: DataMoveClients["keys"]): Omit<DataMoveClients["keys"], "hold"> => ({
  end,
  unwritable,
  owners,
  halt,
  setHalt,
  evidence,
  setEvidence,
});
