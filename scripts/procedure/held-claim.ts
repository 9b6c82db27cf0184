/** Renews and releases a claim (a cluster-wide lock in Consul) that this process has taken. */
import { Duration } from "../../contracts/units";
import { updateClaims, type ProcedureClaim, type ClaimStore } from "./claim-store";
import { UserError } from "../command/errors";
import { withoutWriteGuard, type WriteGuard } from "../command/write-guard";
import { ClaimWriteGuard } from "./claim-guard";

const HEARTBEAT_INTERVAL = Duration.seconds(4);
/** Time without a heartbeat after which a lock's holder counts as dead: three heartbeats, plus one slow response. */
export const CLAIM_HEARTBEAT_TIMEOUT = Duration.seconds(13);

const EXPIRED =
  `this command lost its claim (a cluster-wide lock in Consul), because it could not be renewed for ${CLAIM_HEARTBEAT_TIMEOUT}\n` +
  "It stopped, because another command could start meanwhile.\nFix: check Consul with gvfx status, then run this command again";

/** A claim (a cluster-wide lock in Consul) that this process holds. */
export interface HeldClaim {
  /**
   * Aborted when the claim (a lock in Consul) is lost: it was removed, or another client could have taken it while
   * Consul was unreachable. The abort reason is an Error to show to the operator.
   */
  readonly lost: AbortSignal;
  readonly guard?: WriteGuard;
  /** Removes the claim (lock) from Consul, because the work is complete or never began. */
  release(): Promise<void>;
  /**
   * Releases the lock after a run that changed nothing. A lock taken over from an earlier, unfinished run is instead
   * returned to its suspended state.
   */
  abandon(): Promise<void>;
  /**
   * Stops the heartbeat but keeps the claim (lock) in Consul, because the process is exiting with the work half done.
   */
  suspend(options?: Pick<ProcedureClaim, "deployable">): Promise<void>;
  /**
   * Declares that `step` stops the worker or the data plane on purpose. Replaces an earlier downtime; `suspend` clears
   * it. Like `endDowntime`, it does not fail while Consul is unreachable, because every heartbeat repeats the write.
   */
  beginDowntime(step: string, atMost: Duration): Promise<void>;
  endDowntime(): Promise<void>;
}

/**
 * Starts the heartbeat of an acquired claim (a lock in Consul), and returns a handle for releasing or suspending it.
 * @param resumable if true, no other client can take the claim, so it is not lost while Consul is unreachable
 */
export function startClaimHeartbeat(
  store: ClaimStore,
  clock: { now(): Date },
  run: string,
  resumable: boolean,
  previous: ProcedureClaim | undefined,
): HeldClaim {
  const lost = new AbortController();
  let beatAt = clock.now().getTime();
  let beat = 0;
  let writing = Promise.resolve();
  const patchOwn = (next: Partial<ProcedureClaim>) => (claims: readonly ProcedureClaim[]) =>
    claims.some((claim) => claim.run === run && claim.beat !== null)
      ? claims.map((claim) => (claim.run === run ? { ...claim, ...next } : claim))
      : undefined;
  let downtime: ProcedureClaim["downtime"];
  let stopped = false;
  let isQueued = false;
  const write = async (): Promise<void> => {
    isQueued = false;
    guard.tick();
    const [began, wallTime] = [clock.now().getTime(), Date.now()];
    if (await updateClaims(store, patchOwn({ beat: ++beat, downtime }))) {
      beatAt = began;
      return guard.recordRenewal(wallTime);
    }
    guard.revoke("this command lost its claim, as when another one starts while this computer is asleep or offline");
    lost.abort(guard.revoked.reason);
  };
  // Queue at most one renewal, so that no backlog builds up while Consul is unreachable.
  const renew = (): Promise<void> => {
    if (stopped || isQueued) return writing;
    isQueued = true;
    writing = writing.then(() => withoutWriteGuard(write)).catch(() => guard.recordFailure());
    return writing;
  };
  const guard = new ClaimWriteGuard(renew, CLAIM_HEARTBEAT_TIMEOUT.milliseconds);
  const timer = setInterval(() => {
    guard.tick();
    void renew();
    if (!resumable && clock.now().getTime() - beatAt >= CLAIM_HEARTBEAT_TIMEOUT.milliseconds)
      lost.abort(new UserError(EXPIRED));
  }, HEARTBEAT_INTERVAL.milliseconds);
  timer.unref();
  const stop = async (): Promise<void> => {
    stopped = true;
    clearInterval(timer);
    await writing;
  };
  return {
    lost: lost.signal,
    guard,
    release: async () => {
      await stop();
      await updateClaims(store, (claims) => claims.filter((claim) => claim.run !== run));
    },
    abandon: async () => {
      await stop();
      const restored = previous ? [{ ...previous, beat: null, downtime: undefined }] : [];
      await updateClaims(store, (claims) => claims.flatMap((claim) => (claim.run === run ? restored : [claim])));
    },
    suspend: async (options) => {
      await stop();
      // Ignore a failed write: other clients treat the lock's holder as stopped after three missed heartbeats anyway.
      await updateClaims(store, patchOwn({ beat: null, downtime: undefined, ...options })).catch(() => undefined);
    },
    beginDowntime: (step, atMost) => {
      const limitMs = atMost.milliseconds;
      downtime = { step, until: new Date(clock.now().getTime() + limitMs).toISOString(), limitMs };
      return renew();
    },
    endDowntime: async () => {
      if (!downtime) return;
      downtime = undefined;
      await renew();
    },
  };
}
