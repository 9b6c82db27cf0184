/**
 * The cutover's append-only ledger. Each entry is a Nomad variable, created with check-and-set index 0 so that it never
 * overwrites another.
 */
import { Backlog } from "./backlog";
import { call, describe, parsed, type Answer } from "./http";
import type { Runtime } from "./watch";

export interface Entry {
  path: string;
  items: Record<string, string>;
}

export interface NomadApi {
  /** Base URL of a Nomad agent. */
  address?: string;
  /** Unix socket of Nomad's Task API. Takes precedence over `address`. */
  socketPath?: string;
  /** The task's workload identity token. */
  token: string;
}

/** Response body of Nomad's GET /v1/var/:path. */
export interface Variable {
  Items?: Record<string, string>;
}

/** Queue limit, enough for a day of verdicts that change every few minutes. Entries are small. */
const MOST_WAITING = 500;
const TIMEOUT_MS = 10_000;

export class Ledger {
  private readonly folder: string;
  private readonly namespace: string;
  private readonly writer: string;
  private readonly now: () => number;
  private readonly log: Runtime["log"];
  private count = 0;
  readonly backlog: Backlog<Entry>;

  /** @param settings `writer` distinguishes this guardian from others that write to the same folder. */
  constructor(
    { folder, namespace, writer }: { folder: string; namespace: string; writer: string },
    private readonly nomad: NomadApi,
    { now, log }: Runtime,
  ) {
    this.folder = folder;
    this.namespace = namespace;
    this.writer = writer;
    this.now = now;
    this.log = log;
    this.backlog = new Backlog((entry: Entry) => this.write(entry), {
      limit: MOST_WAITING,
      // Drop summaries first, because they repeat information from the neighbouring entries.
      expendable: (entry) => entry.items.kind === "summary",
      onFailure: (error) =>
        log(
          "warning",
          `the ledger cannot be written, ${this.backlog.waiting.length} entries queued: ${describe(error)}`,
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
  private async write(entry: Entry): Promise<void> {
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
      if (parsed<Variable>(present.text)?.Items?.id === entry.items.id) return;
      this.log("warning", `${name} holds another entry; ${entry.items.id} is written under the next free name`);
    }
  }

  private request(method: string, path: string, query: string, body?: string): Promise<Answer> {
    const base = this.nomad.socketPath ? "http://localhost" : this.nomad.address;
    return call(`${base}/v1/var/${path}?namespace=${encodeURIComponent(this.namespace)}${query}`, {
      method,
      headers: { "x-nomad-token": this.nomad.token },
      body,
      socketPath: this.nomad.socketPath,
      timeoutMs: TIMEOUT_MS,
    });
  }
}
