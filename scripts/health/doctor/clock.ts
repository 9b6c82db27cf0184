/** Checks a remote clock's offset against a limit, allowing for measurement uncertainty. */
import type { Duration } from "../../../contracts/units";
import type { ClockOffset } from "../../systems/http";
import { fail, inconclusive, pass, type CheckOutcome } from "../../command/outcome";

/**
 * Evaluates a clock offset. It is inconclusive if the uncertainty spans the limit.
 * @param limit largest acceptable offset
 * @param consequence describes the effect of a larger offset, for the message
 */
export function checkClockOffset(
  offset: ClockOffset | undefined,
  limit: Duration,
  consequence: string,
  mend: string,
): CheckOutcome {
  if (!offset) return inconclusive("the clock could not be read", mend);
  const distance = Math.abs(offset.milliseconds);
  const seen =
    distance <= offset.uncertainty
      ? `matches this machine within ${formatMilliseconds(offset.uncertainty)}`
      : `${formatMilliseconds(distance)} ${offset.milliseconds < 0 ? "behind" : "ahead of"} this machine (±${formatMilliseconds(offset.uncertainty)})`;
  if (distance - offset.uncertainty > limit.milliseconds)
    return fail(`${seen}, more than ${limit}: ${consequence}`, mend);
  if (distance + offset.uncertainty > limit.milliseconds)
    return inconclusive(
      `${seen}: too coarse to tell whether it is within ${limit}`,
      `Run gvfx doctor again over a faster connection; ${mend}`,
    );
  return pass(seen);
}

function formatMilliseconds(value: number): string {
  return value >= 10_000
    ? `${(value / 1_000).toFixed(1)} s`
    : value >= 10
      ? `${Math.round(value)} ms`
      : `${value.toFixed(1)} ms`;
}
