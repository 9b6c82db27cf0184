/**
 * Lets the undo of a data move announce planned worker downtime through the claim (a lock in Consul) of the rollback
 * that runs it.
 */
import type { HeldClaim } from "../procedure/claims";

export type PlannedDowntimeAnnouncer = Pick<HeldClaim, "beginDowntime" | "endDowntime">;

/**
 * Wraps a procedure's claim (its lock in Consul) for a nested procedure, which can announce planned worker downtime
 * through it but cannot release it.
 */
export function createUnreleasableClaim(outer: PlannedDowntimeAnnouncer | undefined): HeldClaim {
  const endDowntime = async () => outer?.endDowntime();
  return {
    lost: new AbortController().signal,
    beginDowntime: async (step, atMost) => outer?.beginDowntime(step, atMost),
    endDowntime,
    release: endDowntime,
    suspend: endDowntime,
    abandon: endDowntime,
  };
}
