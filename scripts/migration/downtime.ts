/** Lets the undo of a data move declare downtime on a rollback's claim. */
import type { HeldClaim } from "../procedure/claims";

export type DowntimeClaim = Pick<HeldClaim, "beginDowntime" | "endDowntime">;

/** For a procedure that runs inside another: it declares downtime on the outer claim, and cannot end that claim. */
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
