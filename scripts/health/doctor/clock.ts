/** Checks a remote clock's offset against a limit, allowing for measurement uncertainty. */
import type { Duration } from "../../../contracts/units";
import type { ClockOffset } from "../../systems/http";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../command/outcome";
import { formatDuration } from "../../command/format";

/**
 * Checks a clock offset against `limit`. The result is inconclusive if the measurement error could change it.
 * @param limit largest acceptable offset
 * @param consequence describes the effect of a larger offset, for the message
 */
export function checkClockOffset(
  offset: ClockOffset | undefined,
  limit: Duration,
  consequence: string,
  fix: string,
): CheckOutcome {
  if (!offset) return inconclusiveOutcome("the clock could not be read", fix);
  const distance = Math.abs(offset.milliseconds);
  const seen =
    distance <= offset.uncertainty
      ? `matches this machine within ${formatDuration(Math.ceil(offset.uncertainty), "precise")}`
      : `${formatDuration(distance, "precise")} ${offset.milliseconds < 0 ? "behind" : "ahead of"} this machine (±${formatDuration(Math.ceil(offset.uncertainty), "precise")})`;
  if (distance - offset.uncertainty > limit.milliseconds)
    return failedOutcome(`${seen}, more than ${limit}: ${consequence}`, fix);
  if (distance + offset.uncertainty > limit.milliseconds)
    return inconclusiveOutcome(
      `${seen}: the measurement is too imprecise to tell whether the clock offset is within ${limit}`,
      `Run gvfx doctor again over a faster connection; ${fix}`,
    );
  return passedOutcome(seen);
}
