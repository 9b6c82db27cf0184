/**
 * The cutover's append-only ledger. Each entry is a Nomad variable, created with check-and-set index 0 so that it never
 * overwrites another.
 */
import { NomadClient, NomadResponseError, type NomadConnection } from "../shared/nomad";
import { DeliveryQueue } from "./delivery-queue";
import { describeError } from "../shared/errors";
import type { ClockAndLogger } from "./clock-and-logger";

export interface LedgerEntry {
  path: string;
  items: Record<string, string>;
}

/** Maximum number of queued ledger entries. Enough for a day of trigger results that change every few minutes. */
const MAX_QUEUED_ENTRIES = 500;

export class CutoverLedgerWriter {
  private readonly folder: string;
  private readonly nomad: NomadClient;
  private readonly writer: string;
  private readonly now: () => number;
  private readonly log: ClockAndLogger["log"];
  private count = 0;
  readonly backlog: DeliveryQueue<LedgerEntry>;

  /** @param settings `writer` distinguishes this guardian from others that write to the same folder. */
  constructor(
    { folder, namespace, writer }: { folder: string; namespace: string; writer: string },
    nomad: NomadConnection,
    { now, steadyNow, log }: ClockAndLogger,
  ) {
    this.folder = folder;
    this.nomad = new NomadClient(nomad, namespace);
    this.writer = writer;
    this.now = now;
    this.log = log;
    this.backlog = new DeliveryQueue((entry: LedgerEntry) => this.write(entry), {
      limit: MAX_QUEUED_ENTRIES,
      // Drop summaries first, because they repeat information from the neighbouring entries.
      expendable: (entry) => entry.items.kind === "summary",
      onFailure: (error) =>
        log(
          "warning",
          `the ledger cannot be written, ${this.backlog.waiting.length} entries queued: ${describeError(error)}`,
        ),
      now: steadyNow,
    });
  }

  append(kind: string, fields: Record<string, string | number | null>): void {
    const at = new Date(this.now()).toISOString();
    this.count += 1;
    const id = `${at.replace(/[-:.]/g, "")}-${this.writer}-${String(this.count).padStart(4, "0")}`;
    const items = Object.fromEntries(
      Object.entries({ id, kind, at, writer: this.writer, ...fields }).map(([key, value]) => [
        key,
        value === null ? "" : String(value),
      ]),
    );
    this.backlog.add({ path: `${this.folder}/${id}`, items });
  }

  /**
   * Creates an entry's Nomad variable. If the same entry already exists, an earlier write succeeded but its response
   * was lost. If a different entry has the name, uses the next free name.
   */
  private async write(entry: LedgerEntry): Promise<void> {
    for (let name = entry.path, n = 2; ; name = `${entry.path}-${n}`, n += 1) {
      try {
        return await this.nomad.writeVariable(name, entry.items, 0);
      } catch (error) {
        if (!(error instanceof NomadResponseError && error.status === 409)) throw error;
      }
      if ((await this.nomad.readVariable(name))?.Items?.id === entry.items.id) return;
      this.log("warning", `${name} holds another entry; ${entry.items.id} is written under the next free name`);
    }
  }
}
