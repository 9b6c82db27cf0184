/**
 * Blocks changes in a dry run, and once a procedure's claim (its lock in Consul) is revoked. The guard follows the
 * asynchronous calls, and each client that sends changes checks it, so that no step or cleanup can omit the check.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { types } from "node:util";
import { UserError } from "./errors";

/** Thrown when a procedure tries to change something after its claim (its lock in Consul) was revoked. */
export class ClaimRevokedError extends UserError {}

export interface WriteGuard {
  /** Aborted with a ClaimRevokedError when the procedure's claim (its lock in Consul) is revoked. */
  readonly revoked: AbortSignal;
  /** Renews the procedure's claim (its lock in Consul), unless that was done recently. @throws ClaimRevokedError */
  check(): Promise<void>;
  /**
   * Renews the procedure's lock in Consul, and returns how often it went unrenewed because this process was suspended
   * or Consul was unreachable.
   */
  countLapses(): Promise<number>;
}

/** Thrown when a dry run attempts a write. That is a defect of the command, whatever its input. */
export class DryRunWriteError extends Error {
  constructor(
    readonly writes: readonly string[],
    options?: ErrorOptions,
  ) {
    super(
      `This dry run tried to ${writes.join(", and to ")}. That was refused, so nothing was changed, but the result ` +
        "is incomplete. Fix: report this message as a bug.",
      options,
    );
    this.name = "DryRunWriteError";
  }
}

/**
 * Why a dry run may make a call that clients otherwise refuse: it only reads, it writes a cache, it writes something
 * private that is removed afterwards, or it writes the output that the operator requested.
 */
type DryRunExemption = "read" | "cache" | "temporary" | "requested";

interface Scope {
  readonly findGuard?: () => WriteGuard | undefined;
  /** The writes that were refused so far. Set only in a dry run. */
  readonly refused?: Set<string>;
  readonly exemption?: DryRunExemption;
}

const storage = new AsyncLocalStorage<Scope>();

const runInScope = <T>(change: Scope, work: () => T): T => storage.run({ ...storage.getStore(), ...change }, work);

export const currentWriteGuard = (): WriteGuard | undefined => storage.getStore()?.findGuard?.();

/**
 * Runs `work` under a write guard, which blocks its changes once the procedure's claim (lock in Consul) is revoked.
 * @param find returns the guard, or undefined while there is no claim; an outer procedure's guard then applies
 */
export function withWriteGuard<T>(find: () => WriteGuard | undefined, work: () => T): T {
  const findOuter = storage.getStore()?.findGuard;
  return runInScope({ findGuard: () => find() ?? findOuter?.() }, work);
}

/** Runs `work` without checking the procedure's claim. For requests that maintain it. A dry run still applies. */
export const withoutWriteGuard = <T>(work: () => T): T => runInScope({ findGuard: undefined }, work);

/**
 * Runs `work` as a dry run, in which every client refuses to write.
 * @throws DryRunWriteError if a write was refused, also if `work` caught that error
 */
export function withDryRun<T>(work: () => T): T {
  const refused = storage.getStore()?.refused ?? new Set<string>();
  const succeed = <R>(result: R): R => {
    if (refused.size > 0) throw new DryRunWriteError([...refused]);
    return result;
  };
  const fail = (cause: unknown): never => {
    throw refused.size > 0 ? new DryRunWriteError([...refused], { cause }) : cause;
  };
  let result: T;
  try {
    result = runInScope({ refused, exemption: undefined }, work);
  } catch (error) {
    return fail(error);
  }
  return types.isPromise(result) ? (result.then(succeed, fail) as T) : succeed(result);
}

export const isDryRun = (): boolean => storage.getStore()?.refused !== undefined;

/** Lets a dry run make `call`, which must be a single call of a client: everything that it starts is exempt. */
export const allowInDryRun = <T>(exemption: DryRunExemption, call: () => T): T => runInScope({ exemption }, call);

/**
 * Called by a client before it writes.
 * @param write completes "tried to ...", and contains no secret
 * @throws DryRunWriteError in a dry run, unless the call is exempt
 */
export function refuseInDryRun(write: string): void {
  const { refused, exemption } = storage.getStore() ?? {};
  if (!refused || exemption) return;
  refused.add(write);
  throw new DryRunWriteError([write]);
}

/**
 * Calls `change` unless this is a dry run, after checking that the procedure still holds its claim, if it has one.
 * @param write see {@link refuseInDryRun}
 */
export async function runGuardedWrite<T>(change: () => Promise<T>, write = "make a change"): Promise<T> {
  refuseInDryRun(write);
  return currentWriteGuard()?.check().then(change) ?? change();
}

/** Returns a signal that aborts when `signal` does, or when the procedure's claim (lock in Consul) is revoked. */
export function combineWithClaimRevokedSignal(signal: AbortSignal | undefined): AbortSignal | undefined {
  const revoked = currentWriteGuard()?.revoked;
  return revoked && signal ? AbortSignal.any([signal, revoked]) : (revoked ?? signal);
}
