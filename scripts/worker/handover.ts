/**
 * Hands the worker over between legacy and Nomad. Changes the Consul key that names the worker's owner; the old owner's
 * worker stops, and the new owner's acquires the lease (a Consul lock). This code starts and stops nothing, and Consul
 * holds all state, so a handover can be interrupted and repeated at any time.
 */
import { setTimeout as pause } from "node:timers/promises";
import { Duration } from "../../contracts/units";
import { formatDuration } from "../command/format";
import {
  assessLease,
  parseLegacyOrNomad,
  wasLeaseAcquiredSinceOwnerChange,
  type LeaseCommandHints,
  type LeaseStatus,
} from "./assess";
import { isLeaseHeldByLegacyWorker } from "./legacy-stop-guard";
import { readLease, type LeaseObservation, type WorkersWithoutLeaseLister } from "./read-lease";
import type { OwnerAndLeaseConsulKeys, LeaseStateApi, WorkerOwnerConsulKey } from "./sources";
import type { WorkerGuard } from "../systems/legacy/worker-guard";
import type { CutoverSide } from "../systems/sides";
import type { HeldClaim } from "../procedure/claims";
import { withLocks, type NonReleasableProcedureClaim } from "../procedure/lock-lifetime";

/**
 * Default handover timeout. It covers the old worker's 20 s shutdown grace period, the 20 s expiry and 12 s lock-delay
 * of its Consul session, and the new worker's next poll.
 */
export const HANDOVER_TIMEOUT = Duration.seconds(60);
/**
 * Interval for polling the lease during a handover. Each poll costs one read on Consul's leader. For comparison, the
 * workers poll once per second.
 */
export const LEASE_POLL_INTERVAL = Duration.ms(250);

/**
 * Tells the operator how the worker starts after a handover to the legacy host. A handover to Nomad needs no such
 * notice, because Nomad's allocation is always running and waiting for the lease.
 */
const LEGACY_START_NOTICE =
  "Nomad's worker stops and releases the lease. " +
  "A legacy worker in standby under the lease then starts automatically. " +
  "Otherwise start it manually, once the lease is released (docs/guides/legacy.md)";

export interface HandoverOptions {
  readonly commands: LeaseCommandHints;
  /**
   * The caller's confirmation that no legacy worker runs without the lease. Required for a handover to Nomad unless
   * legacy holds the lease; ignored otherwise.
   */
  readonly legacyWorkerStopped: boolean;
  /**
   * Acquires the claim (lock in Consul) that keeps other commands from handing over the worker, or throws if another
   * command holds it.
   * @default none is acquired, because the caller already holds one
   */
  readonly claim?: () => Promise<HeldClaim | undefined>;
  /**
   * Checks for workers without the lease just before a handover to Nomad, because the caller's confirmation may be
   * minutes old.
   * @default no check
   */
  readonly seeUnleased?: WorkersWithoutLeaseLister;
  /**
   * The guard in legacy's checkout. It is installed before Nomad becomes the owner, and removed once Nomad's worker has
   * released the lease to legacy.
   * @default the caller installs and removes it
   */
  readonly guard?: WorkerGuard;
  /** Time allowed from the owner change until the new side holds the lease. @default 60 s */
  readonly timeout?: Duration;
  /** Aborting it ends the wait for the new lease holder, but does not revert the owner change in Consul. */
  readonly signal?: AbortSignal;
  /** Receives progress messages. */
  readonly say?: (line: string) => void;
  /** Receives a failure to install or remove the guard. @default `say` */
  readonly warn?: (line: string) => void;
  /** Returns a monotonic time in milliseconds. @default performance.now */
  readonly now?: () => number;
  /** Waits between polls. @default a timer that the signal ends early */
  readonly wait?: (time: Duration, signal?: AbortSignal) => Promise<void>;
}

export type HandoverResult =
  /**
   * The requested side (legacy or Nomad) holds the worker lease. `changed` is false if an earlier run had already made
   * it the owner.
   */
  | {
      readonly outcome: "given";
      readonly changed: boolean;
      readonly from: string;
      readonly tookMs: number;
      readonly releasedAfterMs: number | undefined;
      readonly status: LeaseStatus;
    }
  /** The requested side already owned and ran the worker. */
  | { readonly outcome: "already"; readonly status: LeaseStatus }
  /** Nothing was changed: the owner key does not exist, or another client changed the owner at the same moment. */
  | { readonly outcome: "refused"; readonly why: "no-key" | "changed-meanwhile"; readonly found: string | undefined }
  /** Nothing was changed: legacy does not hold the lease, and nobody stated that its worker is stopped. */
  | {
      readonly outcome: "refused";
      readonly why: "legacy-unproven";
      readonly found: string;
      readonly status: LeaseStatus;
    }
  /** Nothing was changed: a legacy worker runs without the lease, and would keep running. */
  | {
      readonly outcome: "refused";
      readonly why: "legacy-runs";
      readonly found: string;
      readonly workers: readonly string[];
    }
  /** The owner key names the new side, but that side did not acquire the lease in time. */
  | {
      readonly outcome: "not-taken";
      readonly changed: boolean;
      readonly from: string;
      readonly waitedMs: number;
      readonly releasedAfterMs: number | undefined;
      readonly status: LeaseStatus | undefined;
      readonly lastError: Error | undefined;
    }
  /** During the wait, another client changed the owner. */
  | { readonly outcome: "taken-back"; readonly from: string; readonly found: string | undefined }
  | { readonly outcome: "interrupted"; readonly changed: boolean; readonly from: string };

/**
 * Makes `to` the worker's owner, and waits until that side holds the lease.
 * @throws UserError while another command is moving the worker
 * @throws Error if Consul cannot be queried; the owner key then shows whether it was changed
 */
export async function handOverWorker(
  sources: LeaseStateApi,
  to: CutoverSide,
  options: HandoverOptions,
): Promise<HandoverResult> {
  const { commands, say = () => undefined } = options;
  const before = await readLease(sources);
  const { owner } = before;
  if (!owner) return { outcome: "refused", why: "no-key", found: undefined };
  const found = assessLease(before, commands);
  const side = parseLegacyOrNomad(owner.value);
  say(`before the handover, allowed to run: ${found.mayRun}; running: ${found.runs}`);
  if (side === to && found.healthy) {
    await updateWorkerGuard(to, options);
    return { outcome: "already", status: found };
  }
  if (options.signal?.aborted) return { outcome: "interrupted", changed: false, from: owner.value };
  // Require confirmation that legacy's worker is stopped only when the owner changes to Nomad. If Nomad is already the
  // owner, the handover that made it so has passed this check.
  if (to === "nomad" && side !== to && !options.legacyWorkerStopped && !isLeaseHeldByLegacyWorker(found))
    return { outcome: "refused", why: "legacy-unproven", found: owner.value, status: found };
  const locks = { claim: side === to ? undefined : options.claim };
  return withLocks(locks, ({ claim }) => performHandover(sources, to, options, before, owner, claim));
}

async function performHandover(
  sources: LeaseStateApi,
  to: CutoverSide,
  options: HandoverOptions,
  before: LeaseObservation,
  owner: WorkerOwnerConsulKey,
  claim: NonReleasableProcedureClaim | undefined,
): Promise<HandoverResult> {
  const { say = () => undefined, now = () => performance.now() } = options;
  let began = now();
  const isSet = owner.value === to;
  if (to === "nomad") {
    const workers = isSet ? [] : await checkUnleasedWorkers(options);
    if (workers.length > 0) return { outcome: "refused", why: "legacy-runs", found: owner.value, workers };
    await updateWorkerGuard(to, options);
  }
  if (isSet) say(`the worker owner is already ${to}; waiting until its worker holds the lease`);
  else {
    // Declare planned downtime, during which the watchdog job (the guardian) holds back its outage alert. Use the fixed
    // HANDOVER_TIMEOUT, so that a longer `options.timeout` cannot delay that alert.
    await claim?.beginDowntime(`hand the worker over to ${to}`, HANDOVER_TIMEOUT);
    const changed = await changeOwner(sources, to, owner);
    if (changed !== true) return changed;
    began = now();
    say(`${sources.keys.owner}: ${owner.value} -> ${to}`);
    if (to === "legacy") say(LEGACY_START_NOTICE);
  }
  return waitForHolder(sources, to, {
    ...options,
    began,
    changed: !isSet,
    from: owner.value,
    held: before.lease.session,
  });
}

async function checkUnleasedWorkers({
  seeUnleased,
  say = () => undefined,
}: HandoverOptions): Promise<readonly string[]> {
  try {
    return (await seeUnleased?.()) ?? [];
  } catch (error) {
    say(
      `the legacy host could not be checked (${(error as Error).message}); assuming that no worker runs there without the lease`,
    );
    return [];
  }
}

/** Reports a failure instead of throwing it, because a handover must be possible while the legacy host is down. */
async function updateWorkerGuard(
  to: CutoverSide,
  { guard, commands, say, warn = say }: Pick<HandoverOptions, "guard" | "commands" | "say" | "warn">,
): Promise<void> {
  if (!guard) return;
  const problems = await (to === "nomad" ? guard.install() : guard.remove().then(() => [])).catch((error: Error) => [
    error.message,
  ]);
  const [done, risk] =
    to === "nomad"
      ? ["installed: legacy's start script starts no worker", "legacy can still start a second worker"]
      : ["removed: legacy can start its worker", "legacy's worker may be refused"];
  if (problems.length === 0) say?.(`the worker guard is ${done}`);
  else warn?.(`${risk}: ${problems.join("; ")}. Fix: see docs/guides/legacy.md, then repeat: ${commands.give(to)}`);
}

async function changeOwner(
  sources: LeaseStateApi,
  to: CutoverSide,
  owner: WorkerOwnerConsulKey,
): Promise<true | HandoverResult> {
  let failure: unknown;
  try {
    if (await sources.setOwner(to, owner.index)) return true;
  } catch (error) {
    // The write to the owner key may have succeeded despite the error. The key is read again below to find out.
    failure = error;
  }
  const { owner: found } = await sources.readKeys();
  // The check-and-set can report failure although it succeeded: one server applied it, and a retry on another was
  // rejected.
  if (found?.value === to) return true;
  if (failure !== undefined) throw failure;
  return { outcome: "refused", why: "changed-meanwhile", found: found?.value };
}

interface HolderWaitOptions extends HandoverOptions {
  readonly began: number;
  readonly changed: boolean;
  readonly from: string;
  /** Session that held the lease before the handover. */
  readonly held: string | undefined;
}

async function waitForHolder(
  sources: LeaseStateApi,
  to: CutoverSide,
  {
    commands,
    timeout = HANDOVER_TIMEOUT,
    signal,
    say = () => undefined,
    now = () => performance.now(),
    wait = sleepUnlessAborted,
    began,
    changed,
    from,
    held,
    guard,
    warn,
  }: HolderWaitOptions,
): Promise<HandoverResult> {
  let mustRemoveGuard = to === "legacy";
  let releasedAfterMs: number | undefined;
  let heldAfterMs: number | undefined;
  let status: LeaseStatus | undefined;
  let lastError: Error | undefined;
  const onKeys = ({ lease }: OwnerAndLeaseConsulKeys): void => {
    if (held !== undefined && releasedAfterMs === undefined && lease.session !== held) {
      releasedAfterMs = now() - began;
      say(`the lease was released after ${formatDuration(releasedAfterMs)}`);
    }
  };
  while (!signal?.aborted) {
    try {
      const keys = await sources.readKeys();
      if (keys.owner?.value !== to) return { outcome: "taken-back", from, found: keys.owner?.value };
      onKeys(keys);
      if (wasLeaseAcquiredSinceOwnerChange(keys)) heldAfterMs ??= now() - began;
      // Assess the lease even if it was acquired before the owner key last changed. If the owner was switched away and
      // back before the lease holder noticed, that holder still has the lease, and no new acquisition will follow.
      if (keys.lease.session !== undefined) status = assessLease(await readLease(sources), commands);
      const isGiven = keys.lease.session !== undefined && status?.healthy === true;
      // Not while Nomad's worker holds the lease: a supervisor would start legacy's at once.
      if (mustRemoveGuard && (keys.lease.session === undefined || isGiven)) {
        mustRemoveGuard = false;
        await updateWorkerGuard(to, { guard, commands, say, warn });
      }
      if (isGiven && status)
        return { outcome: "given", changed, from, tookMs: heldAfterMs ?? now() - began, releasedAfterMs, status };
      lastError = undefined;
    } catch (error) {
      // Keep polling: the error may be caused by a Consul leader election.
      lastError = error as Error;
    }
    if (now() - began >= timeout.milliseconds)
      return {
        outcome: "not-taken",
        changed,
        from,
        waitedMs: now() - began,
        releasedAfterMs,
        status: await readFinalStatus(sources, commands, status),
        lastError,
      };
    await wait(LEASE_POLL_INTERVAL, signal);
  }
  return { outcome: "interrupted", changed, from };
}

async function readFinalStatus(
  sources: LeaseStateApi,
  commands: LeaseCommandHints,
  before: LeaseStatus | undefined,
): Promise<LeaseStatus | undefined> {
  return readLease(sources).then(
    (seen) => assessLease(seen, commands),
    () => before,
  );
}

/** Waits for `time`, or resolves early when the signal is aborted. */
export function sleepUnlessAborted(time: Duration, signal?: AbortSignal): Promise<void> {
  return pause(time.milliseconds, undefined, { signal }).catch(() => undefined);
}
