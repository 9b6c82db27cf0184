/**
 * The cutover's append-only ledger. Each entry is a Nomad variable, created with check-and-set index 0 so that it never
 * overwrites another.
 */
import { DeliveryQueue } from "./delivery-queue";
import { sendHttpRequest, describeError, tryParseJson, type HttpResponse } from "./http";
import type { ClockAndLogger } from "./guardian";

export interface LedgerEntry {
  path: string;
  items: Record<string, string>;
}

export interface NomadConnection {
  /** Base URL of a Nomad agent. */
  address?: string;
  /** Unix socket of Nomad's Task API. Takes precedence over `address`. */
  socketPath?: string;
  /** The task's workload identity token. */
  token: string;
}

/** Response body of Nomad's GET /v1/var/:path. */
export interface NomadVariable {
  Items?: Record<string, string>;
}

/** Queue limit, enough for a day of verdicts that change every few minutes. Entries are small. */
const MAX_QUEUED_ENTRIES = 500;
const TIMEOUT_MS = 10_000;

export class CutoverLedgerWriter {
  private readonly folder: string;
  private readonly namespace: string;
  private readonly writer: string;
  private readonly now: () => number;
  private readonly log: ClockAndLogger["log"];
  private count = 0;
  readonly backlog: DeliveryQueue<LedgerEntry>;

  /** @param settings `writer` distinguishes this guardian from others that write to the same folder. */
  constructor(
    { folder, namespace, writer }: { folder: string; namespace: string; writer: string },
    private readonly nomad: NomadConnection,
    { now, log }: ClockAndLogger,
  ) {
    this.folder = folder;
    this.namespace = namespace;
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
      now,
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
      const { status } = await this.request(
        "PUT",
        name,
        "&cas=0",
        JSON.stringify({ Namespace: this.namespace, Path: name, Items: entry.items }),
      );
      if (status === 200) return;
      if (status !== 409) throw new Error(`PUT of ${name} answered ${status}`);
      const present = await this.request("GET", name, "");
      if (present.status !== 200) throw new Error(`GET of ${name} answered ${present.status}`);
      if (tryParseJson<NomadVariable>(present.text)?.Items?.id === entry.items.id) return;
      this.log("warning", `${name} holds another entry; ${entry.items.id} is written under the next free name`);
    }
  }

  private request(method: string, path: string, query: string, body?: string): Promise<HttpResponse> {
    const base = this.nomad.socketPath ? "http://localhost" : this.nomad.address;
    return sendHttpRequest(`${base}/v1/var/${path}?namespace=${encodeURIComponent(this.namespace)}${query}`, {
      method,
      headers: { "x-nomad-token": this.nomad.token },
      body,
      socketPath: this.nomad.socketPath,
      timeoutMs: TIMEOUT_MS,
    });
  }
}
