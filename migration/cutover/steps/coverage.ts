/** The cutover's coverage step: waits while Nomad's worker backfills the market data gaps that legacy's worker left. */
import { Duration } from "../../../contracts/units";
import type { CutoverStepContext, StepOutcome } from "../step";
import type { CutoverClients } from "../clients";

/**
 * Longest time to wait without any market data gap being filled. It covers the worker's first poll, which refreshes
 * funding rates (up to 150 s), and its search for gaps. The backfill as a whole has no time limit: it makes one request
 * a second, and each gap may need its own request.
 */
export const BACKFILL_STALL_TIMEOUT = Duration.minutes(10);
const POLL_INTERVAL = Duration.seconds(15);

export async function waitForMarketDataBackfill({
  clients,
  signal,
  say,
}: CutoverStepContext<CutoverClients>): Promise<StepOutcome> {
  let fewest = Infinity;
  let deadline = 0;
  for (;;) {
    const { outcome, missingRows } = await clients.coverage(signal);
    if (outcome.verdict !== "fail") return outcome;
    const now = clients.clock.now().getTime();
    if (missingRows < fewest) {
      [fewest, deadline] = [missingRows, now + BACKFILL_STALL_TIMEOUT.milliseconds];
      say(`waiting for Nomad's worker to fill the gaps; rows missing: at least ${missingRows}`);
    }
    if (now >= deadline) return outcome;
    await clients.clock.wait(POLL_INTERVAL.milliseconds, signal);
  }
}
