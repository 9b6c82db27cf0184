/**
 * Keeps a procedure from changing anything once its claim is revoked. The guard follows the procedure's asynchronous
 * calls, and each transport checks it, so that no step or cleanup can omit the check.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { UserError } from "./errors";

/** Thrown when a procedure tries to change something after its claim was revoked. */
export class ClaimRevokedError extends UserError {}

export interface WriteGuard {
  /** Aborted with a ClaimRevokedError error when the claim is revoked. */
  readonly revoked: AbortSignal;
  /** Renews the claim unless that was done recently. @throws ClaimRevokedError */
  check(): Promise<void>;
  /** Renews the claim, and returns how often this process has been suspended or unable to reach Consul. */
  countLapses(): Promise<number>;
}

const storage = new AsyncLocalStorage<() => WriteGuard | undefined>();

export const currentWriteGuard = (): WriteGuard | undefined => storage.getStore()?.();

/**
 * Runs `work` under a write guard.
 * @param find returns the guard, or undefined while there is no claim; an outer procedure's guard then applies
 */
export function withWriteGuard<T>(find: () => WriteGuard | undefined, work: () => T): T {
  const findOuter = storage.getStore();
  return storage.run(() => find() ?? findOuter?.(), work);
}

/** Runs `work` without a write guard, for the requests that maintain the claim itself. */
export const withoutWriteGuard = <T>(work: () => T): T => storage.run(() => undefined, work);

/** Calls `change` once the write guard has confirmed the claim, or synchronously if there is no guard. */
export function runGuardedWrite<T>(change: () => Promise<T>): Promise<T> {
  return currentWriteGuard()?.check().then(change) ?? change();
}

/** Returns a signal that is also aborted when the claim is revoked. */
export function withClaimRevokedSignal(signal: AbortSignal | undefined): AbortSignal | undefined {
  const revoked = currentWriteGuard()?.revoked;
  return revoked && signal ? AbortSignal.any([signal, revoked]) : (revoked ?? signal);
}
