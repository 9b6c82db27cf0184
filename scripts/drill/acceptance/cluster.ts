/** The interface through which acceptance drills observe and change a cluster. Tests implement it in memory. */
import type { ProbeTarget } from "./availability-probes";
import type { IngestionGap } from "./ingestion-gap";

/** A running allocation of a platform job. */
export interface RunningAllocation {
  readonly id: string;
  readonly job: string;
  readonly node: string;
}

export interface DrillFileStorageClient {
  /** Stores a text file, and returns its id once the write is acknowledged. */
  store(content: string): Promise<string>;
  /** Returns a file's content, or undefined if it does not exist. */
  fetch(id: string): Promise<string | undefined>;
  remove(id: string): Promise<void>;
}

export interface DrillCluster {
  readonly appNodes: readonly string[];
  /** App node that Postgres, MinIO and Convex are pinned to. */
  readonly dataNode: string;
  /** How long Consul withholds a lease that was not released. */
  readonly lockDelayMs: number;
  /** How long a deploy lets the slowest job take to become healthy. A drill allows a replacement the same time. */
  readonly startTimeoutMs: number;
  /** The endpoints that users reach, through each gateway. */
  readonly targets: readonly ProbeTarget[];
  /** Returns one load test target per gateway: an API request that succeeds only while Convex is up. */
  apiLoad(): Promise<readonly ProbeTarget[]>;
  /** Includes allocations that are still starting, or whose health checks fail. */
  runningAllocations(): Promise<readonly RunningAllocation[]>;
  /** Lists the running allocations whose health checks, if any, pass. */
  healthyAllocations(): Promise<readonly RunningAllocation[]>;
  /**
   * Returns the worker that holds the lease, and when it started the app (epoch milliseconds), or undefined while the
   * lease is free.
   */
  activeWorker(): Promise<{ readonly node: string; readonly startedAt: number } | undefined>;
  /** Moves everything but system jobs off a node. */
  drain(node: string): Promise<void>;
  /** Marks a node ineligible for scheduling. Its running allocations stay. */
  close(node: string): Promise<void>;
  open(node: string): Promise<void>;
  /** Stops an allocation, which Nomad then reschedules. */
  stopAllocation(id: string): Promise<void>;
  /** Restarts an allocation's tasks in place. */
  restartAllocation(id: string): Promise<void>;
  /**
   * Returns the longest time between two rows written by a worker, from `since` (epoch milliseconds) until now, or
   * undefined if no row was written.
   * @param appStartedAt when a replacement worker started the app
   */
  longestIngestionGap(since: number, appStartedAt?: number): Promise<IngestionGap | undefined>;
  readonly files: DrillFileStorageClient;
  readonly clock: {
    /** Returns the monotonic time in milliseconds. */ now(): number;
    /** Returns the wall clock time in epoch milliseconds. */ wall(): number;
    wait(ms: number): Promise<void>;
  };
}
