/**
 * The hand-over of the worker: the owner key changes by check-and-set, the old
 * side sees it within a second and ends, the new side takes the lease. Nothing is
 * started or stopped from here, so it can be interrupted and repeated at any
 * moment: Consul holds the state.
 */
import { Duration } from "../../contracts/units";
import { assessLease, sideOf, takenUnderOwner, type Commands, type LeaseStatus } from "./assess";
import { legacyUnderLease } from "./legacy-proof";
import { readLease, type LeaseSeen, type SeeUnleased } from "./read-lease";
import type { LeaseKeys, LeaseSources, OwnerKey } from "./sources";
import type { Side } from "../systems/sides";
import { formatElapsed } from "../command/format";
import type { HeldClaim } from "../procedure/claims";
import { withLocks, type ActiveClaim } from "../procedure/lock-lifetime";

/** The old side's grace is 20 s, and a session that nobody renews keeps the lease for 20 s and its lock-delay of 12 s; then the new side's next look. */
export const GIVE_TIMEOUT = Duration.seconds(60);
/** Both sides look every second; a look costs Consul's leader one read. */
export const LOOK_EVERY = Duration.ms(250);

/** Nomad's side needs no such guard: its allocation always waits under the lease. */
const BY_HAND =
  "Nomad's worker stops and releases the lease. " +
  "A legacy worker in standby under the lease then starts automatically. " +
  "Otherwise start it manually, once the lease is released (docs/guides/legacy-lease.md)";

export interface GiveOptions {
  readonly commands: Commands;
  /** The caller states that no legacy worker runs outside the lease. Needed when Nomad is given the worker while legacy does not hold the lease; ignored otherwise. */
  readonly legacyWorkerStopped: boolean;
  /** Keeps others from moving the worker meanwhile; throws when another command does already. @default the caller has a claim */
  readonly claim?: () => Promise<HeldClaim | undefined>;
  /** Called before Nomad is given the worker: the caller's statement may be some minutes old. @default no look */
  readonly seeUnleased?: SeeUnleased;
  /** From the change until the new side must have the lease. @default 60 s */
  readonly timeout?: Duration;
  /** Ends the waiting; the key stays as it is then. */
  readonly signal?: AbortSignal;
  /** Receives progress messages. */
  readonly say?: (line: string) => void;
  /** Milliseconds of a clock that only goes forward. @default performance.now */
  readonly now?: () => number;
  /** @default a timer, ended by the signal */
  readonly wait?: (time: Duration, signal?: AbortSignal) => Promise<void>;
}

export type GiveResult =
  /** The new side has it. `changed` is false when the owner was the new side before, by an earlier run. */
  | {
      readonly outcome: "given";
      readonly changed: boolean;
      readonly from: string;
      readonly tookMs: number;
      readonly releasedAfterMs: number | undefined;
      readonly status: LeaseStatus;
    }
  /** Nothing was to be done. */
  | { readonly outcome: "already"; readonly status: LeaseStatus }
  /** Nothing was changed: the key does not exist, or another client changed the owner at the same moment. */
  | { readonly outcome: "refused"; readonly why: "no-key" | "changed-meanwhile"; readonly found: string | undefined }
  /** Nothing was changed: legacy does not hold the lease, and nobody stated that its worker is stopped. */
  | {
      readonly outcome: "refused";
      readonly why: "legacy-unproven";
      readonly found: string;
      readonly status: LeaseStatus;
    }
  /** Nothing was changed: a legacy worker runs that knows of no lease, and would go on. */
  | {
      readonly outcome: "refused";
      readonly why: "legacy-runs";
      readonly found: string;
      readonly workers: readonly string[];
    }
  /** The owner is the new side, which did not take the lease in time. */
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
 * @throws UserError while something else moves the worker
 * @throws Error when Consul could not be asked; whether the owner was changed then is in the key
 */
export async function giveWorker(sources: LeaseSources, to: Side, options: GiveOptions): Promise<GiveResult> {
  const { commands, say = () => undefined } = options;
  const before = await readLease(sources);
  const { owner } = before;
  if (!owner) return { outcome: "refused", why: "no-key", found: undefined };
  const found = assessLease(before, commands);
  const side = sideOf(owner.value);
  say(`found: may run: ${found.mayRun}; runs: ${found.runs}`);
  if (side === to && found.well) return { outcome: "already", status: found };
  if (options.signal?.aborted) return { outcome: "interrupted", changed: false, from: owner.value };
  // An owner that is nomad already was given so by an earlier run, which was asked this.
  if (to === "nomad" && side !== to && !options.legacyWorkerStopped && !legacyUnderLease(found))
    return { outcome: "refused", why: "legacy-unproven", found: owner.value, status: found };
  const locks = { claim: side === to ? undefined : options.claim };
  return withLocks(locks, ({ claim }) => handOver(sources, to, options, before, owner, claim));
}

async function handOver(
  sources: LeaseSources,
  to: Side,
  options: GiveOptions,
  before: LeaseSeen,
  owner: OwnerKey,
  claim: ActiveClaim | undefined,
): Promise<GiveResult> {
  const { say = () => undefined, now = () => performance.now() } = options;
  let began = now();
  const isSet = owner.value === to;
  if (isSet) say(`the owner is already ${to}; waiting until it holds the lease`);
  else {
    const workers = to === "nomad" ? await unleasedNow(options) : [];
    if (workers.length > 0) return { outcome: "refused", why: "legacy-runs", found: owner.value, workers };
    // Not `options.timeout`: waiting longer for the new side must not delay the page.
    await claim?.beginDowntime(`hand the worker over to ${to}`, GIVE_TIMEOUT);
    const changed = await change(sources, to, owner);
    if (changed !== true) return changed;
    began = now();
    say(`${sources.keys.owner}: ${owner.value} -> ${to}`);
    if (to === "legacy") say(BY_HAND);
  }
  return waitForHolder(sources, to, {
    ...options,
    began,
    changed: !isSet,
    from: owner.value,
    held: before.lease.session,
  });
}

async function unleasedNow({ seeUnleased, say = () => undefined }: GiveOptions): Promise<readonly string[]> {
  try {
    return (await seeUnleased?.()) ?? [];
  } catch (error) {
    say(
      `the legacy host could not be checked (${(error as Error).message}); assuming that no worker runs there without the lease`,
    );
    return [];
  }
}

async function change(sources: LeaseSources, to: Side, owner: OwnerKey): Promise<true | GiveResult> {
  let failure: unknown;
  try {
    if (await sources.setOwner(to, owner.index)) return true;
  } catch (error) {
    // The write may have succeeded: the key shows it.
    failure = error;
  }
  const { owner: found } = await sources.readKeys();
  // Also when the first server made the change, and a second one was asked again and refused.
  if (found?.value === to) return true;
  if (failure !== undefined) throw failure;
  return { outcome: "refused", why: "changed-meanwhile", found: found?.value };
}

interface Wait extends GiveOptions {
  readonly began: number;
  readonly changed: boolean;
  readonly from: string;
  /** Session that held the lease before. */
  readonly held: string | undefined;
}

async function waitForHolder(
  sources: LeaseSources,
  to: Side,
  {
    commands,
    timeout = GIVE_TIMEOUT,
    signal,
    say = () => undefined,
    now = () => performance.now(),
    wait = pause,
    began,
    changed,
    from,
    held,
  }: Wait,
): Promise<GiveResult> {
  let releasedAfterMs: number | undefined;
  let heldAfterMs: number | undefined;
  let status: LeaseStatus | undefined;
  let lastError: Error | undefined;
  const onKeys = ({ lease }: LeaseKeys): void => {
    if (held !== undefined && releasedAfterMs === undefined && lease.session !== held) {
      releasedAfterMs = now() - began;
      say(`the lease was released after ${formatElapsed(releasedAfterMs)}`);
    }
  };
  while (!signal?.aborted) {
    try {
      const keys = await sources.readKeys();
      if (keys.owner?.value !== to) return { outcome: "taken-back", from, found: keys.owner?.value };
      onKeys(keys);
      if (takenUnderOwner(keys)) heldAfterMs ??= now() - began;
      // A holder that did not see another owner in between has kept the lease.
      if (keys.lease.session !== undefined) {
        status = assessLease(await readLease(sources), commands);
        if (status.well)
          return { outcome: "given", changed, from, tookMs: heldAfterMs ?? now() - began, releasedAfterMs, status };
      }
      lastError = undefined;
    } catch (error) {
      // A change of Consul's leader: the next look may be answered.
      lastError = error as Error;
    }
    if (now() - began >= timeout.milliseconds)
      return {
        outcome: "not-taken",
        changed,
        from,
        waitedMs: now() - began,
        releasedAfterMs,
        status: await lastLook(sources, commands, status),
        lastError,
      };
    await wait(LOOK_EVERY, signal);
  }
  return { outcome: "interrupted", changed, from };
}

async function lastLook(
  sources: LeaseSources,
  commands: Commands,
  before: LeaseStatus | undefined,
): Promise<LeaseStatus | undefined> {
  return readLease(sources).then(
    (seen) => assessLease(seen, commands),
    () => before,
  );
}

/** Ends early when the signal does. */
export function pause(time: Duration, signal?: AbortSignal): Promise<void> {
  return new Promise((done) => {
    const end = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", end);
      done();
    };
    const timer = setTimeout(end, time.milliseconds);
    signal?.addEventListener("abort", end, { once: true });
  });
}
