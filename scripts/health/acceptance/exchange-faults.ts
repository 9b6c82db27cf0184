/** Decides whether missing market data is caused by the exchange instead of the app. */
import type { ExchangeFault } from "../../../runtime/shared/exchange-faults";
import { inconclusiveOutcome, type CheckOutcome } from "../../command/outcome";
import { findExchangeFault } from "../../data/backfill/worker-report";

export const EXCHANGE_OUTAGE_FIX = "wait until the exchange answers the worker again";

/** Downgrades a failed market data check to inconclusive if an exchange fault affects every one of `pairs`. */
export function markInconclusiveOnExchangeFault(
  failure: CheckOutcome,
  faults: readonly ExchangeFault[],
  pairs: readonly string[],
): CheckOutcome {
  const causes = pairs.map((pair) => findExchangeFault(faults, pair)?.message);
  if (causes.length === 0 || causes.includes(undefined)) return failure;
  return inconclusiveOutcome(`${failure.detail}; ${[...new Set(causes)].join("; ")}`, EXCHANGE_OUTAGE_FIX);
}
