/**
 * Stops the worker on both legacy and Nomad by setting its owner to "nobody". A rollback does this first; restarting
 * the worker on legacy afterwards may need an operator.
 */
import type { Duration } from "../../contracts/units";
import {
  HANDOVER_TIMEOUT,
  LEASE_POLL_INTERVAL,
  sleepUnlessAborted,
  type HandoverOptions,
} from "../../scripts/worker/handover";
import type { LeaseStateApi } from "../../scripts/worker/sources";

export interface RevokeOwnershipOptions extends Pick<HandoverOptions, "signal" | "now" | "wait"> {
  /** Time allowed from the owner change until the lease is released. @default 60 s */
  readonly timeout?: Duration;
}

type RevokeResult =
  /** The lease is free, and neither legacy nor Nomad may acquire it. `from` is the previous owner. */
  | { readonly outcome: "taken"; readonly changed: boolean; readonly from: string; readonly tookMs: number }
  /** The owner key does not exist. */
  | { readonly outcome: "no-key" }
  /** The owner is "nobody", but the lease is still held. The holder's worker may run until its lease expires. */
  | {
      readonly outcome: "still-held";
      readonly changed: boolean;
      readonly from: string;
      readonly waitedMs: number;
      readonly lastError: Error | undefined;
    }
  /** During the wait, another client set another owner. */
  | { readonly outcome: "set-again"; readonly found: string | undefined }
  | { readonly outcome: "interrupted"; readonly changed: boolean };

/**
 * Sets the owner to "nobody", and waits until the lease is released.
 * @throws Error if Consul cannot be queried or the owner keeps changing; the owner key then shows whether it was
 * changed
 */
export async function revokeWorkerOwnership(
  sources: LeaseStateApi,
  {
    timeout = HANDOVER_TIMEOUT,
    signal,
    now = () => performance.now(),
    wait = sleepUnlessAborted,
  }: RevokeOwnershipOptions = {},
): Promise<RevokeResult> {
  const began = now();
  const { owner } = await sources.readKeys();
  if (!owner) return { outcome: "no-key" };
  const from = owner.value;
  const changed = from !== "nobody";
  // Retry the check-and-set if another client changes the owner: the worker must stop on both legacy and Nomad.
  for (let key = owner; key.value !== "nobody";) {
    if (signal?.aborted) return { outcome: "interrupted", changed: false };
    if (now() - began >= timeout.milliseconds)
      throw new Error(
        `${sources.keys.owner} could not be set to nobody: another client keeps changing it. Fix: stop that client, then check: gvfx lease status`,
      );
    if (await sources.setOwner("nobody", key.index)) break;
    const again = await sources.readKeys();
    if (!again.owner) return { outcome: "no-key" };
    key = again.owner;
  }
  let lastError: Error | undefined;
  while (!signal?.aborted) {
    try {
      const { owner: found, lease } = await sources.readKeys();
      if (found?.value !== "nobody") return { outcome: "set-again", found: found?.value };
      if (lease.session === undefined) return { outcome: "taken", changed, from, tookMs: now() - began };
      lastError = undefined;
    } catch (error) {
      // Keep polling: the error may be caused by a Consul leader election.
      lastError = error as Error;
    }
    if (now() - began >= timeout.milliseconds)
      return { outcome: "still-held", changed, from, waitedMs: now() - began, lastError };
    await wait(LEASE_POLL_INTERVAL, signal);
  }
  return { outcome: "interrupted", changed };
}
