/**
 * Reads the lease's keys, its session and the workers' states. A failure to read the keys throws; other failures are
 * recorded in the result.
 */
import { z } from "zod";
import type { OwnerAndLeaseConsulKeys, LeaseStateApi, ConsulSessionDetails, WorkerState } from "./sources";
import type { RegisteredWorker } from "../systems/connection";

/** A registered worker, with either its reported state or the reason why it could not be queried. */
export type WorkerStateQueryResult = RegisteredWorker &
  ({ readonly state: WorkerState } | { readonly problem: string });

export interface LeaseObservation extends OwnerAndLeaseConsulKeys {
  readonly names: LeaseStateApi["keys"];
  /** The holder's session, or the reason why it could not be read. Undefined while the lease is free. */
  readonly session: ConsulSessionDetails | "gone" | "hidden" | { readonly problem: string } | undefined;
  readonly workers: readonly WorkerStateQueryResult[] | { readonly problem: string };
  /**
   * Workers on the legacy host that run without the lease, and are therefore invisible in Consul. Undefined if the host
   * was not checked.
   */
  readonly unleased?: readonly string[] | { readonly problem: string };
}

/**
 * Lists the workers on the legacy host that run without the lease.
 * @throws Error if the host cannot be inspected
 */
export type WorkersWithoutLeaseLister = () => Promise<readonly string[]>;

/**
 * Maximum attempts to get a consistent view of the lease. Its Consul keys and its session are read in separate
 * requests, so the read is repeated if a handover occurs between them.
 */
const MAX_READ_ATTEMPTS = 3;

/**
 * Reads the current state of the lease and the workers.
 * @throws Error if the keys cannot be read
 */
export async function readLease(
  sources: LeaseStateApi,
  seeUnleased?: WorkersWithoutLeaseLister,
): Promise<LeaseObservation> {
  const [seen, unleased] = await Promise.all([
    readLeaseFromConsul(sources),
    seeUnleased && captureProblem(seeUnleased),
  ]);
  return { ...seen, ...(unleased ? { unleased } : {}) };
}

async function readLeaseFromConsul(sources: LeaseStateApi): Promise<LeaseObservation> {
  for (let left = MAX_READ_ATTEMPTS; ; left -= 1) {
    const [keys, workers] = await Promise.all([sources.readKeys(), observeWorkers(sources)]);
    const { session: id } = keys.lease;
    const session = id === undefined ? undefined : await captureProblem(() => sources.session(id));
    if (session !== "gone" || left === 1) return { names: sources.keys, ...keys, session, workers };
  }
}

async function observeWorkers(sources: LeaseStateApi): Promise<LeaseObservation["workers"]> {
  const registered = await captureProblem(() => sources.workers());
  if ("problem" in registered) return registered;
  return Promise.all(
    registered.map(async (worker): Promise<WorkerStateQueryResult> => {
      const state = await captureProblem(() => sources.workerState(worker));
      return { ...worker, ...("problem" in state ? state : { state }) };
    }),
  );
}

async function captureProblem<T>(request: () => Promise<T>): Promise<T | { readonly problem: string }> {
  try {
    return await request();
  } catch (error) {
    return { problem: error instanceof z.ZodError ? "unexpected response" : (error as Error).message };
  }
}
