/** Lets the undo of a data move declare downtime on a rollback's claim. */
import type { HeldClaim } from "../procedure/claims";

export type DowntimeClaim = Pick<HeldClaim, "beginDowntime" | "endDowntime">;

/** Wraps a claim for a nested procedure, which can declare downtime on the outer claim but cannot release it. */
export function borrowClaim(outer: DowntimeClaim | undefined): HeldClaim {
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
