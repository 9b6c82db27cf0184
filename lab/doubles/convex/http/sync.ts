/** The subset of Convex's sync protocol (WebSocket /api/<version>/sync) that query subscriptions need. */
import {
  decodeWireValue,
  encodeInt64,
  encodeWireValue,
  isConvexObject,
  type ConvexObject,
  type ConvexValue,
} from "../values/value";

/** The client messages that the double supports. */
type ClientMessage =
  | { type: "Connect" }
  | { type: "Event" }
  | { type: "Authenticate"; baseVersion: number; tokenType: "Admin" | "User" | "None"; value?: string }
  | {
      type: "ModifyQuerySet";
      baseVersion: number;
      newVersion: number;
      modifications: (
        { type: "Add"; queryId: number; udfPath: string; args: unknown[] } | { type: "Remove"; queryId: number }
      )[];
    };

interface StateVersion {
  readonly querySet: number;
  readonly identity: number;
  readonly ts: bigint;
}

interface Subscription {
  readonly path: string;
  readonly args: ConvexObject;
  /** Last result sent to the client, as JSON, so that only changes are sent. */
  lastSent?: string;
}

interface SyncSessionDependencies {
  isAdmin(key: string): boolean;
  /** Runs a query. @param admin whether system queries are allowed */
  query(path: string, args: ConvexObject, admin: boolean): Promise<ConvexValue>;
  send(message: object): void;
}

function encodeStateVersion({ querySet, identity, ts }: StateVersion) {
  return { querySet, identity, ts: encodeInt64(ts) };
}

/** One client's WebSocket session. Messages are handled in order of arrival. */
export class SyncSession {
  private version: StateVersion = { querySet: 0, identity: 0, ts: 0n };
  private admin = false;
  private readonly subscriptions = new Map<number, Subscription>();
  private queue: Promise<void> = Promise.resolve();

  constructor(private readonly parts: SyncSessionDependencies) {}

  receive(text: string): Promise<void> {
    return this.enqueue(() => this.handle(JSON.parse(text) as ClientMessage));
  }

  /** Reruns the subscribed queries and sends the results that changed. */
  refresh(): Promise<void> {
    return this.enqueue(async () => {
      const modifications = await this.collectChangedResults();
      if (modifications.length > 0) this.sendTransition({}, modifications);
    });
  }

  private enqueue(run: () => Promise<void>): Promise<void> {
    this.queue = this.queue
      .then(run)
      .catch((error: unknown) =>
        this.parts.send({ type: "FatalError", error: error instanceof Error ? error.message : String(error) }),
      );
    return this.queue;
  }

  private sendTransition(change: Partial<StateVersion>, modifications: readonly object[]): void {
    const now = BigInt(Date.now()) * 1_000_000n;
    const next = { ...this.version, ...change, ts: now > this.version.ts ? now : this.version.ts + 1n };
    this.parts.send({
      type: "Transition",
      startVersion: encodeStateVersion(this.version),
      endVersion: encodeStateVersion(next),
      modifications,
    });
    this.version = next;
  }

  private async handle(message: ClientMessage): Promise<void> {
    if (message.type === "Connect" || message.type === "Event") return;
    if (message.type === "Authenticate") {
      this.admin = message.tokenType === "Admin" && this.parts.isAdmin(message.value ?? "");
      if (message.tokenType !== "None" && !this.admin)
        throw new Error("BadAdminKey: The provided admin key was invalid for this instance");
      this.sendTransition({ identity: message.baseVersion + 1 }, []);
    } else if (message.type === "ModifyQuerySet") {
      const removed: object[] = [];
      for (const change of message.modifications) {
        if (change.type === "Remove") {
          if (this.subscriptions.delete(change.queryId))
            removed.push({ type: "QueryRemoved", queryId: change.queryId });
        } else {
          const args = decodeWireValue(change.args[0] ?? {});
          this.subscriptions.set(change.queryId, { path: change.udfPath, args: isConvexObject(args) ? args : {} });
        }
      }
      this.sendTransition({ querySet: message.newVersion }, [...removed, ...(await this.collectChangedResults())]);
    } else {
      throw new Error(
        `the Convex double's websocket serves queries only: use POST /api/mutation or /api/action (got ${JSON.stringify((message as { type?: unknown }).type)})`,
      );
    }
  }

  private async collectChangedResults(): Promise<object[]> {
    const changes: object[] = [];
    for (const [queryId, subscription] of this.subscriptions) {
      const common = { queryId, logLines: [], journal: null };
      const change = await this.parts.query(subscription.path, subscription.args, this.admin).then(
        (value) => ({ type: "QueryUpdated", ...common, value: encodeWireValue(value) }),
        (error: unknown) => ({
          type: "QueryFailed",
          ...common,
          errorMessage: error instanceof Error ? error.message : String(error),
          errorData: null,
        }),
      );
      const serialized = JSON.stringify(change);
      if (serialized === subscription.lastSent) continue;
      subscription.lastSent = serialized;
      changes.push(change);
    }
    return changes;
  }
}
