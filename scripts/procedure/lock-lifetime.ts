/** Acquires a procedure's mutex and its claim (a lock in Consul), and releases them when the procedure ends. */
import { setMaxListeners } from "node:events";
import type { Claim, HeldClaim } from "./claims";
import { CommandInterrupted, UserError } from "../command/errors";
import { isRecord } from "../command/json";
import { withWriteGuard } from "../command/write-guard";

export interface HeldMutex {
  /** Aborted when another process may have taken the mutex. */
  readonly lost?: AbortSignal;
  release(): void | Promise<void>;
}

/** The state in which a run leaves the system. It determines whether the Consul lock (claim) is released. */
export type ProcedureEndState =
  /** Neither this run nor an earlier one left work unfinished. The Consul lock (claim) is released. */
  | { readonly state: "done" }
  /** The procedure changed nothing. A claim that it took over from an earlier run is restored as suspended. */
  | { readonly state: "unchanged" }
  /** The claim is suspended, and blocks other procedures until this one is resumed or undone. */
  | ({ readonly state: "half-done" } & Pick<Claim, "deployable">);

export interface ProcedureLockOptions {
  /** Acquires the mutex that excludes a second process of the same procedure. The mutex is always released. */
  readonly mutex?: () => HeldMutex | Promise<HeldMutex>;
  /**
   * Checks that run after the mutex is acquired and before the Consul lock (claim) is, so that a failed check leaves no
   * lock behind.
   */
  readonly preconditions?: () => Promise<void>;
  /**
   * Acquires the claim, a lock in Consul that excludes conflicting procedures on every machine. Resolves to undefined
   * to continue without a claim.
   */
  readonly claim?: () => Promise<HeldClaim | undefined>;
  /** Defers taking the Consul lock (claim) until the first call of `takeClaim`. @default false */
  readonly deferClaim?: boolean;
  /**
   * Whether to abort the work if the Consul lock (claim) cannot be renewed.
   * @default false: the work is aborted only if the lock is revoked
   */
  readonly stopOnLostClaim?: boolean;
  /** Determines the state that the run leaves behind. If it throws, the work counts as half done. @default done */
  readonly endState?: (failed: boolean) => ProcedureEndState | Promise<ProcedureEndState>;
}

/** The part of a held Consul lock (claim) that the running work may use. It cannot release or suspend the lock. */
export type NonReleasableProcedureClaim = Pick<HeldClaim, "lost" | "beginDowntime" | "endDowntime">;

export interface WithLocksCallbackContext {
  /** Aborted by an interrupt or a lost lock. */
  readonly signal: AbortSignal;
  readonly claim: NonReleasableProcedureClaim | undefined;
  /** Takes the Consul lock (claim) that `deferClaim` postponed. Idempotent. */
  takeClaim(): Promise<NonReleasableProcedureClaim | undefined>;
}

/** Runs `work` while holding the mutex and the Consul lock. For work that has steps, use `runProcedure`. */
export async function withLocks<T>(
  locks: ProcedureLockOptions,
  work: (scope: WithLocksCallbackContext) => Promise<T>,
  interrupt?: AbortSignal,
): Promise<T> {
  const mutex = await locks.mutex?.();
  const claimLost = new AbortController();
  const signal = AbortSignal.any([interrupt, mutex?.lost, claimLost.signal].filter((one) => one !== undefined));
  // Remove the listener limit, because every request of every step adds a listener to the signal.
  setMaxListeners(0, signal);
  let claim: HeldClaim | undefined;
  const scope: WithLocksCallbackContext = {
    signal,
    get claim() {
      return claim;
    },
    async takeClaim() {
      if (claim) return claim;
      claim = await locks.claim?.();
      claim?.guard?.revoked.addEventListener("abort", () => claimLost.abort());
      if (locks.stopOnLostClaim) claim?.lost.addEventListener("abort", () => claimLost.abort(claim?.lost.reason));
      return claim;
    },
  };
  let failed = true;
  let isEnded = false;
  try {
    await locks.preconditions?.();
    if (!locks.deferClaim) await scope.takeClaim();
    const result = await withWriteGuard(
      () => (isEnded ? undefined : claim?.guard),
      () => work(scope),
    );
    failed = false;
    return result;
  } catch (error) {
    const isBareAbort = error instanceof CommandInterrupted || isCausedByAbort(error);
    const { reason } = claimLost.signal;
    throw claim?.guard?.revoked.reason ?? (isBareAbort && reason instanceof UserError ? reason : error);
  } finally {
    isEnded = true;
    try {
      if (claim) await endClaim(claim, await readEndState(locks, failed));
    } finally {
      await mutex?.release();
    }
  }
}

async function readEndState({ endState }: ProcedureLockOptions, failed: boolean): Promise<ProcedureEndState> {
  try {
    return (await endState?.(failed)) ?? { state: "done" };
  } catch {
    return { state: "half-done" };
  }
}

function endClaim(claim: HeldClaim, end: ProcedureEndState): Promise<void> {
  switch (end.state) {
    case "done":
      return claim.release();
    case "unchanged":
      return claim.abandon();
    case "half-done":
      return claim.suspend({ deployable: end.deployable });
  }
}

/** Returns whether an error, or one of its causes, is the one that Node.js raises for an aborted signal. */
function isCausedByAbort(error: unknown): boolean {
  return isRecord(error) && (error.name === "AbortError" || isCausedByAbort(error.cause));
}
