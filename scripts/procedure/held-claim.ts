/** Renews and ends a claim that this process has taken. */
import { Duration } from "../../contracts/units";
import { updateClaims, type Claim, type ClaimStore } from "./claim-store";

const HEARTBEAT_INTERVAL = Duration.seconds(4);
/** Three heartbeats, and a slow response. */
export const HEARTBEAT_TIMEOUT = Duration.seconds(13);

/** A claim that this process has. */
export interface HeldClaim {
  /** Aborted when the claim is lost: it was removed, or another client could have taken it while Consul did not answer. */
  readonly lost: AbortSignal;
  /** The work is done, or was never begun. */
  release(): Promise<void>;
  /** This process changed nothing: puts back, suspended, the claim that it took over; releases if there was none. */
  abandon(): Promise<void>;
  /** The work is half done, and its process ends. */
  suspend(options?: Pick<Claim, "deployable">): Promise<void>;
  /**
   * Declares that `step` stops the worker or the data plane on purpose. Replaces an earlier downtime; `suspend` clears it.
   * Like `endDowntime`, it does not fail while Consul is unreachable: every beat repeats the write.
   */
  beginDowntime(step: string, atMost: Duration): Promise<void>;
  endDowntime(): Promise<void>;
}

/** @param resumable no other client can take the claim, so it is not lost while Consul does not answer */
export function holdClaim(
  store: ClaimStore,
  clock: { now(): Date },
  run: string,
  resumable: boolean,
  previous: Claim | undefined,
): HeldClaim {
  const lost = new AbortController();
  let beatAt = clock.now().getTime();
  let beat = 0;
  let writing = Promise.resolve();
  const patchOwn = (next: Partial<Claim>) => (claims: readonly Claim[]) =>
    claims.some((claim) => claim.run === run)
      ? claims.map((claim) => (claim.run === run ? { ...claim, ...next } : claim))
      : undefined;
  let downtime: Claim["downtime"];
  let stopped = false;
  const renew = (): Promise<void> => {
    if (stopped) return writing;
    const began = clock.now().getTime();
    writing = writing
      .then(async () => {
        if (await updateClaims(store, patchOwn({ beat: ++beat, downtime }))) beatAt = began;
        else lost.abort();
      })
      .catch(() => undefined);
    return writing;
  };
  const timer = setInterval(() => {
    void renew();
    if (!resumable && clock.now().getTime() - beatAt >= HEARTBEAT_TIMEOUT.milliseconds) lost.abort();
  }, HEARTBEAT_INTERVAL.milliseconds);
  timer.unref();
  const stop = async (): Promise<void> => {
    stopped = true;
    clearInterval(timer);
    await writing;
  };
  return {
    lost: lost.signal,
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
      // Other clients see it after three missed beats anyway.
      await updateClaims(store, patchOwn({ beat: null, downtime: undefined, ...options })).catch(() => undefined);
    },
    beginDowntime: (step, atMost) => {
      downtime = { step, until: new Date(clock.now().getTime() + atMost.milliseconds).toISOString() };
      return renew();
    },
    endDowntime: async () => {
      if (!downtime) return;
      downtime = undefined;
      await renew();
    },
  };
}
