/**
 * A deterministic test double of the parts of Consul 1.21 that the lease uses, based on its sources (session_ttl.go,
 * kvs_endpoint.go, state/session.go) and on measurements:
 * - A session expires at twice its TTL after the last renewal reached the leader. A new leader restarts the count.
 * - Invalidating a session that holds the lock starts the lock-delay. Releasing the lock or deleting the key does not.
 * - A deposed leader acknowledges renewals, without effect, until its Raft lease ends. Consistent requests to it fail.
 */
import { Timeline } from "./timeline";

export type Owner = "nomad" | "legacy";
export type Request =
  | { type: "create" | "read" }
  | { type: "acquire"; session: string; ownerIndex: number }
  | { type: "renew" | "release" | "destroy"; session: string };
export type ConsulResponse =
  | { status: 200; session?: string; owner?: Owner; ownerIndex?: number; holder?: string | null }
  | { status: 404 | 409 | 500 };

export interface ConsulSettings {
  readonly ttlMs: number;
  readonly lockDelayMs: number;
  /** Planted defect: the lock is granted without checking the owner key's index. */
  readonly ignoresIndex?: boolean;
}

export class Consul {
  /** Expiry time of each session, by session ID. */
  private readonly sessions = new Map<string, number>();
  private readonly deposed = { until: 0, contenders: 0, sessions: new Set<string>() };
  private holder: string | null = null;
  private lockDelayUntil = 0;
  private index = 1;
  private ownerIndex = 1;
  private sessionCount = 0;
  private leader = true;
  private silent = false;
  /** Called when a contender's session acquires the lock. */
  granted: (contender: number, session: string) => void = () => undefined;

  constructor(
    private readonly timeline: Timeline,
    private readonly settings: ConsulSettings,
    public owner: Owner,
  ) {}

  /**
   * Returns Consul's response to a request, or undefined if the servers are unreachable.
   * @param contender the sender's number, which determines whether it reaches the deposed leader after an election
   */
  handle(contender: number, request: Request): ConsulResponse | undefined {
    if (this.silent) return undefined;
    if (this.timeline.now < this.deposed.until && (this.deposed.contenders >> contender) & 1) {
      if (request.type !== "renew") return { status: 500 };
      return { status: this.deposed.sessions.has(request.session) ? 200 : 404 };
    }
    if (!this.leader) return { status: 500 };
    return this.apply(contender, request);
  }

  private apply(contender: number, request: Request): ConsulResponse {
    switch (request.type) {
      case "create": {
        const session = `s${++this.sessionCount}`;
        this.resetTtl(session);
        return { status: 200, session };
      }
      case "read":
        return { status: 200, owner: this.owner, ownerIndex: this.ownerIndex, holder: this.holder };
      case "acquire": {
        const { session } = request;
        const refused =
          !this.sessions.has(session) ||
          (this.holder !== null && this.holder !== session) ||
          this.timeline.now < this.lockDelayUntil ||
          (!this.settings.ignoresIndex && request.ownerIndex !== this.ownerIndex);
        if (refused) return { status: 409 };
        this.index += 1;
        this.holder = session;
        this.granted(contender, session);
        return { status: 200 };
      }
      case "renew":
        if (!this.sessions.has(request.session)) return { status: 404 };
        this.resetTtl(request.session);
        return { status: 200 };
      case "release":
        if (this.holder === request.session) this.holder = null;
        return { status: 200 };
      case "destroy":
        this.end(request.session);
        return { status: 200 };
    }
  }

  private resetTtl(session: string): void {
    const known = this.sessions.has(session);
    this.sessions.set(session, this.timeline.now + 2 * this.settings.ttlMs);
    if (!known) this.scheduleExpiry(session);
  }

  private scheduleExpiry(session: string): void {
    this.timeline.at(this.sessions.get(session)!, () => {
      const endsAt = this.sessions.get(session);
      if (endsAt === undefined) return;
      // No session expires without a leader, and the next leader restarts all TTLs.
      if (endsAt <= this.timeline.now && this.leader) this.end(session);
      else if (this.leader) this.scheduleExpiry(session);
    });
  }

  /**
   * Invalidates a session. Expiry, destruction, a leaving node and an operator all have the same effect on the lock.
   */
  private end(session: string): void {
    if (!this.sessions.delete(session)) return;
    if (this.holder !== session) return;
    this.holder = null;
    this.lockDelayUntil = this.timeline.now + this.settings.lockDelayMs;
  }

  /** Invalidates the session that holds the lock, as happens when its node's agent leaves. */
  endHolder(): void {
    if (this.leader && this.holder !== null) this.end(this.holder);
  }

  deleteKey(): void {
    if (this.leader) this.holder = null;
  }

  setOwner(owner: Owner): void {
    if (!this.leader || owner === this.owner) return;
    this.owner = owner;
    this.ownerIndex = this.index += 1;
  }

  /**
   * Leaves the cluster without a leader for `forMs`.
   * @param options `silent`: the servers do not respond at all; `staleMs`: how long the deposed leader keeps
   * responding; `contenders`: bit mask of the contenders that reach the deposed leader
   */
  loseLeader(forMs: number, options: { silent?: boolean; staleMs?: number; contenders?: number }): void {
    if (!this.leader) return;
    this.leader = false;
    this.silent = options.silent ?? false;
    Object.assign(this.deposed, {
      until: this.timeline.now + (options.staleMs ?? 0),
      contenders: options.contenders ?? 0,
      sessions: new Set(this.sessions.keys()),
    });
    this.timeline.after(forMs, () => {
      this.leader = true;
      this.silent = false;
      for (const session of this.sessions.keys()) {
        this.sessions.set(session, this.timeline.now + 2 * this.settings.ttlMs);
        this.scheduleExpiry(session);
      }
    });
  }
}
