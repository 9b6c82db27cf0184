/**
 * Lets a data move's undo that runs inside a cutover rollback declare planned worker downtime on the rollback's Consul
 * lock, so that the downtime raises no alert.
 */
import type { HeldClaim } from "../scripts/procedure/claims";

export type PlannedDowntimeAnnouncer = Pick<HeldClaim, "beginDowntime" | "endDowntime">;

/**
 * Wraps a procedure's claim (its lock in Consul) for a nested procedure, which can announce planned worker downtime
 * through it but cannot release it.
 */
export function wrapClaimForNestedProcedure(outer: PlannedDowntimeAnnouncer | undefined): HeldClaim {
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
