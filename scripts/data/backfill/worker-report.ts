/** Reads the worker's market data report for coverage checks. A read error is returned as a value, not thrown. */
import type { CandleSpan, MarketDataReport } from "../../../contracts/market-data-report";
import type { ExchangeFault } from "../../../runtime/shared/exchange-faults";
import { toExchangeSymbol } from "../../../runtime/shared/position-comparison";
import { errorMessage } from "../../command/format";
import type { Connection } from "../../systems/connection";
import { readMarketDataReport } from "../../systems/guardian";

/** The worker's market data report, the error that prevented reading it, or undefined if no worker runs on Nomad. */
export type MarketDataReportOrError = MarketDataReport | Error | undefined;

export function readWorkerMarketDataReport(
  connection: Connection,
  signal?: AbortSignal,
): Promise<MarketDataReportOrError> {
  return readMarketDataReport(connection, signal).catch((cause: unknown) => new Error(errorMessage(cause), { cause }));
}

/** Returns the periods for which the exchange has no candles, according to the worker's report; empty without one. */
export function listExchangeCandleGaps(report: MarketDataReportOrError): readonly CandleSpan[] {
  return (report instanceof Error ? undefined : report?.repair?.holes) ?? [];
}

/** Returns the errors of the worker's requests to the exchange, according to its report; empty without one. */
export function listExchangeFaults(report: MarketDataReportOrError): readonly ExchangeFault[] {
  return (report instanceof Error ? undefined : report?.exchangeFaults) ?? [];
}

/**
 * Returns the exchange-side error, if any, that explains a trading pair's missing rows. Ignores errors caused by an
 * invalid request from the app, and errors for other symbols.
 */
export function findExchangeFault(faults: readonly ExchangeFault[], pair: string): ExchangeFault | undefined {
  return faults.find(({ kind, symbol }) => kind !== "request" && (!symbol || symbol === toExchangeSymbol(pair)));
}
