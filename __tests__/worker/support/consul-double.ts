/**
 * An HTTP double of Consul and the workers for the lease commands. Indexes, check-and-set, sessions and tokens behave
 * as in Consul 1.21.
 */
import { startDouble, type Double, type DoubleAnswer, type SeenRequest } from "../../health/doctor/doubles/server";
import { ConsulKvDouble } from "../../consul/support/kv-double";

export const OWNER = "gvfx/worker-owner";
export const LEASE = "gvfx/worker-lease";
export const TOKEN = "planted-token-of-the-operator";
export const ALLOCATION = "0f0e0d0c-1111-2222-3333-444444444444";

export class ConsulDouble extends ConsulKvDouble {
  readonly sessions = new Map<string, { Name: string; Node: string; TTL: string; LockDelay: number }>();
  readonly states: {
    phase: string;
    since: string;
    reason: string | null;
    session: string | null;
    remainingMs: number | null;
    childPid: number | null;
    owner?: string;
  }[] = [];
  /** Allocations in the catalog, by the port of their /state. */
  workers: { allocation: string; node: string; port: number; passing: boolean }[] = [];
  /** The only token that it accepts. */
  token = TOKEN;
  maySeeSessions = true;
  mayReadKeys = true;
  /** If set, every request gets this HTTP status. */
  failure: number | undefined;
  /** Called with each request before it is answered. */
  onRequest: (request: SeenRequest) => void = () => undefined;
  private http!: Double;
  private worker!: Double;

  async start(): Promise<this> {
    this.http = await startDouble((request) => this.respond(request));
    this.worker = await startDouble(() => (this.states[0] ? { body: this.states[0] } : { status: 503 }));
    return this;
  }

  get url(): string {
    return this.http.url;
  }

  get requests(): SeenRequest[] {
    return this.http.requests;
  }

  async close(): Promise<void> {
    await Promise.all([this.http.close(), this.worker.close()]);
  }

  /** Acquires the lease with a new session. */
  take(session: string, who = ""): void {
    this.sessions.set(session, { Name: LEASE, Node: "server-1", TTL: "10000ms", LockDelay: 12e9 });
    this.set(LEASE, who, session);
  }

  /** Releases the lease. */
  release(): void {
    const session = this.keys.get(LEASE)?.session;
    this.set(LEASE, "");
    if (session) this.sessions.delete(session);
  }

  /** Registers Nomad's allocation, which reports standby on /state. */
  standby(reason = "the owner is legacy"): void {
    this.workers = [{ allocation: ALLOCATION, node: "server-1", port: this.worker.port, passing: true }];
    this.says("standby", null, reason);
  }

  says(phase: string, session: string | null, reason: string | null = null): void {
    this.states[0] = {
      phase,
      since: "2026-01-01T00:00:00.000Z",
      reason,
      session,
      remainingMs: session ? 8_500 : null,
      childPid: session ? 17 : null,
      owner: "nomad",
    };
  }

  private respond(request: SeenRequest): DoubleAnswer {
    this.onRequest(request);
    const { method, path, headers, body } = request;
    if (this.failure) return { status: this.failure, body: "No cluster leader" };
    if (headers["x-consul-token"] !== this.token) return { status: 403, body: "ACL not found" };
    if (method === "PUT" && path === "/v1/txn?consistent")
      return {
        body: {
          Results: this.mayReadKeys
            ? (JSON.parse(body) as { KV: { Key: string } }[]).map(({ KV }) => ({ KV: this.toApiEntry(KV.Key) }))
            : [],
          Errors: null,
        },
      };
    const allowedQuery = method === "GET" ? /\?consistent$/ : /\?cas=\d+$/;
    if (path.startsWith("/v1/kv/") && allowedQuery.test(path)) return this.answer(request);
    const session = /^\/v1\/session\/info\/([^?]+)\?consistent$/.exec(path)?.[1];
    if (session)
      return this.maySeeSessions
        ? { body: [this.sessions.get(session)].filter(Boolean) }
        : { body: [], headers: { "x-consul-results-filtered-by-acls": "true" } };
    if (path === "/v1/health/service/gvfx-worker?consistent")
      return {
        body: this.workers.map((it) => ({
          Node: { Node: it.node, Address: "127.0.0.1" },
          Service: {
            ID: `_nomad-task-${it.allocation}-group-worker-gvfx-worker-metrics`,
            Address: "127.0.0.1",
            Port: it.port,
          },
          Checks: [{ Status: it.passing ? "passing" : "critical" }],
        })),
      };
    return { status: 404, body: `${method} ${path}` };
  }
}
