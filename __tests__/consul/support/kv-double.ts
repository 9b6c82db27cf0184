/** A test double of Consul's KV store and its HTTP API. All keys share one modify index, as they do in Raft. */
interface KvRequest {
  readonly method: string;
  /** Includes the query string, unless `query` is given. */
  readonly path: string;
  readonly query?: URLSearchParams;
  readonly body: string;
}

export class ConsulKvDouble {
  readonly keys = new Map<string, { value: string; created: number; modified: number; session?: string }>();
  /** Every accepted PUT, in order, as "key=value". */
  readonly writes: string[] = [];
  /** Called before each write is processed, so that a test can simulate a concurrent write by another client. */
  beforeWrite: (key: string) => void = () => undefined;
  /** Selects the requests that fail with status 500. If undefined, none fail. */
  outage: ((request: KvRequest) => boolean) | undefined;
  private readonly flags = new Map<string, number>();
  private index = 10;

  constructor(initial: Readonly<Record<string, string>> = {}) {
    for (const [key, value] of Object.entries(initial)) this.set(key, value);
  }

  /** Writes a key without check-and-set. @param session the session that holds the key's lock */
  set(key: string, value: string, session?: string): void {
    const modified = (this.index += 1);
    const created = this.keys.get(key)?.created ?? modified;
    this.keys.set(key, { value, created, modified, ...(session ? { session } : {}) });
    this.flags.delete(key);
  }

  get(key: string): string | undefined {
    return this.keys.get(key)?.value;
  }

  /** Answers a request to /v1/kv/. A write without a matching `cas` index is rejected. */
  answer = (request: KvRequest): { status: number; body?: unknown } => {
    if (this.outage?.(request)) return { status: 500, body: "No cluster leader" };
    const url = new URL(request.path, "http://double");
    const key = url.pathname.replace("/v1/kv/", "");
    const { method, body, query = url.searchParams } = request;
    if (method === "GET") return this.keys.has(key) ? { status: 200, body: [this.toApiEntry(key)] } : { status: 404 };
    this.beforeWrite(key);
    if (String(this.keys.get(key)?.modified ?? 0) !== query.get("cas")) return { status: 200, body: "false" };
    if (method === "DELETE") return { status: 200, body: String(this.keys.delete(key)) };
    this.set(key, body);
    this.flags.set(key, Number(query.get("flags")));
    this.writes.push(`${key}=${body}`);
    return { status: 200, body: "true" };
  };

  /** Returns a key in the API's format. A missing key has the format of a transaction's `get-or-empty` result. */
  protected toApiEntry(key: string): object {
    const entry = this.keys.get(key);
    if (!entry) return { Key: key, Value: null, CreateIndex: 0, ModifyIndex: 0 };
    return {
      Key: key,
      Value: Buffer.from(entry.value).toString("base64"),
      Flags: this.flags.get(key) ?? 0,
      CreateIndex: entry.created,
      ModifyIndex: entry.modified,
      Session: entry.session,
    };
  }
}
