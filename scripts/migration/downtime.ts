/** Declares the planned downtime of a migration step on its claim. */
import type { Duration } from "../../contracts/units";
import type { HeldClaim } from "../procedure/claims";

export type DowntimeClaim = Pick<HeldClaim, "beginDowntime" | "endDowntime">;

/**
 * Call before every step: consecutive downtimes then have no gap, and the first step without one ends them.
 * @param atMost undefined for a step during which the worker should run
 */
export async function declareDowntime(
  claim: DowntimeClaim | undefined,
  step: string,
  atMost: Duration | undefined,
): Promise<void> {
  await (atMost ? claim?.beginDowntime(step, atMost) : claim?.endDowntime());
}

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
