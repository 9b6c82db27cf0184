/**
 * Keeps a procedure from changing anything once its claim (its lock in Consul) is revoked. The write guard follows the
 * procedure's asynchronous calls, and each client that sends changes checks it, so that no step or cleanup can omit the
 * check.
 */
import { AsyncLocalStorage } from "node:async_hooks";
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

const storage = new AsyncLocalStorage<() => WriteGuard | undefined>();

export const currentWriteGuard = (): WriteGuard | undefined => storage.getStore()?.();

/**
 * Runs `work` under a write guard, which blocks its changes once the procedure's claim (lock in Consul) is revoked.
 * @param find returns the guard, or undefined while there is no claim; an outer procedure's guard then applies
 */
export function withWriteGuard<T>(find: () => WriteGuard | undefined, work: () => T): T {
  const findOuter = storage.getStore();
  return storage.run(() => find() ?? findOuter?.(), work);
}

/** Runs `work` without checking the procedure's claim (lock in Consul). For requests that maintain that lock. */
export const withoutWriteGuard = <T>(work: () => T): T => storage.run(() => undefined, work);

/** Calls `change` after checking that the procedure still holds its claim (lock), or at once if it has none. */
export function runGuardedWrite<T>(change: () => Promise<T>): Promise<T> {
  return currentWriteGuard()?.check().then(change) ?? change();
}

/** Returns a signal that aborts when `signal` does, or when the procedure's claim (lock in Consul) is revoked. */
export function combineWithClaimRevokedSignal(signal: AbortSignal | undefined): AbortSignal | undefined {
  const revoked = currentWriteGuard()?.revoked;
  return revoked && signal ? AbortSignal.any([signal, revoked]) : (revoked ?? signal);
}
