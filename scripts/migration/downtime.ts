/**
 * Lets a data move's undo, when it runs inside a cutover rollback, declare planned worker downtime on the rollback's
 * lock (claim) in Consul, so that the guardian does not page.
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
