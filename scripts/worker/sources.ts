/**
 * The interface through which the `gvfx lease` commands read and change the lease's state. It is implemented with
 * requests to Consul and to the workers, and by test doubles.
 */
import type { CutoverSide } from "../systems/sides";
import type { RegisteredWorker } from "../systems/connection";

export interface WorkerOwnerConsulKey {
  readonly value: string;
  /** Consul's ModifyIndex, for check-and-set. */
  readonly index: number;
  /** Whether the key is unchanged since its creation. */
  readonly untouched: boolean;
}

interface WorkerLeaseConsulKey {
  /** Session that holds the lease, or undefined if the lease is free. */
  readonly session: string | undefined;
  /**
   * The holder's description of itself, stored as the key's value. While the lease is free, it may describe a previous
   * holder.
   */
  readonly who: string | undefined;
  /**
   * The lease key's ModifyIndex in Consul. It exceeds that of the owner key (which names the side that may run the
   * worker) if the lease was acquired after the owner last changed.
   */
  readonly index: number;
}

/** The owner and lease keys, from one consistent read on Consul's leader. */
export interface OwnerAndLeaseConsulKeys {
  /** The owner key, or undefined if it does not exist yet. */
  readonly owner: WorkerOwnerConsulKey | undefined;
  readonly lease: WorkerLeaseConsulKey;
}

export interface ConsulSessionDetails {
  readonly name: string;
  readonly node: string;
  /**
   * Session TTL in seconds. Consul may invalidate an unrenewed session after this time, and does so after twice this
   * time.
   */
  readonly ttlSeconds: number;
  /** Lock-delay in seconds: how long the lease cannot be acquired after the session ends without releasing it. */
  readonly lockDelaySeconds: number;
}

/** Response of the /state endpoint of the worker-lease wrapper, which runs the worker under a Consul lock. */
export interface WorkerState {
  readonly phase: string;
  /** ISO time at which the phase began. */
  readonly since: string;
  readonly reason: string | null;
  readonly session: string | null;
  /** Time until the worker's processes are killed, unless the lease's Consul session is renewed. */
  readonly remainingMs: number | null;
  /** PID of the worker process as seen by its parent, the worker-lease wrapper; null if the worker is not running. */
  readonly childPid: number | null;
  /**
   * The worker's public address, and whether it is on the exchange's allowlist. Each is null while unknown. Absent if
   * egress is not restricted.
   */
  readonly publicAddress?: { readonly address: string | null; readonly expected: boolean | null };
}

export interface LeaseStateApi {
  readonly keys: { readonly owner: string; readonly lease: string };
  /**
   * Reads the owner key and the lease key from Consul in one consistent read.
   * @throws Error if the Consul request fails
   */
  readKeys(): Promise<OwnerAndLeaseConsulKeys>;
  /**
   * Reads a session. Returns "gone" if it no longer exists, or "hidden" if the token cannot read sessions on its node.
   */
  session(id: string): Promise<ConsulSessionDetails | "gone" | "hidden">;
  workers(): Promise<readonly RegisteredWorker[]>;
  /** Queries a worker's /state endpoint. @throws Error if the worker is unreachable */
  workerState(worker: RegisteredWorker): Promise<WorkerState>;
  /** Sets the owner key with check-and-set. @returns false if the key has changed since `index` */
  setOwner(to: CutoverSide | "nobody", index: number): Promise<boolean>;
}
