/** Logs WebSocket connections with monotonic timestamps, to detect workers that ran concurrently. */
import type { WorkerHeartbeat } from "./stream";

interface RecordedConnection {
  /** The worker's instance name, or undefined if the client has not identified itself. */
  readonly instance: string | undefined;
  readonly job: string | undefined;
  /** Time at which the connection opened, in milliseconds of CLOCK_MONOTONIC. */
  readonly openedAt: number;
  /**
   * Send time of the client's last heartbeat. The receive time would mislead, because a dead client's messages may
   * arrive late.
   */
  readonly heardAt: number;
  /**
   * Time at which the connection closed, or null while it is open. An unreachable client counts as open until its pings
   * time out.
   */
  readonly closedAt: number | null;
}

/** Maximum number of logged connections: a day of reconnecting every 20 s. */
const MAX_CONNECTIONS = 5_000;

export class ConnectionLog {
  private readonly all = new Map<number, RecordedConnection>();

  recordOpen(id: number, at: number): void {
    this.all.set(id, { instance: undefined, job: undefined, openedAt: at, heardAt: at, closedAt: null });
    if (this.all.size > MAX_CONNECTIONS) this.all.delete(this.all.keys().next().value as number);
  }

  recordHeartbeat(id: number, { instance, job, at }: WorkerHeartbeat): void {
    const known = this.all.get(id);
    if (known) this.all.set(id, { ...known, instance, job, heardAt: Math.max(known.heardAt, at) });
  }

  recordClose(id: number, at: number): void {
    const known = this.all.get(id);
    if (known) this.all.set(id, { ...known, closedAt: at });
  }

  /** Returns the connections that were open or sent a heartbeat at or after `at`, in the order they were opened. */
  activeSince(at: number): RecordedConnection[] {
    return [...this.all.values()].filter(
      ({ heardAt, closedAt }) => heardAt >= at || closedAt === null || closedAt >= at,
    );
  }

  /** Removes closed connections from the log. */
  reset(): void {
    for (const [id, { closedAt }] of this.all) if (closedAt !== null) this.all.delete(id);
  }
}
