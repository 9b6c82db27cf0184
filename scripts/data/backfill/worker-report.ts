/** Reads the worker's market data report for a gate, which must judge an unreadable report instead of throwing. */
import type { CandleSpan, MarketDataReport } from "../../../contracts/market-data-report";
import type { ExchangeFault } from "../../../runtime/shared/exchange-faults";
import { toExchangeSymbol } from "../../../runtime/shared/position-comparison";
import { errorMessage } from "../../command/format";
import type { Connection } from "../../systems/connection";
import { readMarketDataReport } from "../../systems/guardian";

/** The report, the error that prevented reading it, or undefined if no worker runs on Nomad. */
export type ReportReading = MarketDataReport | Error | undefined;

export function readWorkerReport(connection: Connection, signal?: AbortSignal): Promise<ReportReading> {
  return readMarketDataReport(connection, signal).catch((cause: unknown) => new Error(errorMessage(cause), { cause }));
}

/** Returns the spans for which the exchange has no candles. Without a report, none is known. */
export function listExchangeHoles(report: ReportReading): readonly CandleSpan[] {
  return (report instanceof Error ? undefined : report?.repair?.holes) ?? [];
}

/** Returns why the exchange gives the worker no data. Without a report, no reason is known. */
export function listExchangeFaults(report: ReportReading): readonly ExchangeFault[] {
  return (report instanceof Error ? undefined : report?.exchangeFaults) ?? [];
}

/**
 * Returns the fault that keeps a pair's rows away. Our own errors explain nothing, and neither does the refusal of a
 * symbol that the app has misspelled.
 */
export function findExchangeFault(faults: readonly ExchangeFault[], pair: string): ExchangeFault | undefined {
  return faults.find(({ kind, symbol }) => kind !== "request" && (!symbol || symbol === toExchangeSymbol(pair)));
}
