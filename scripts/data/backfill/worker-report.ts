/** Reads the worker's market data report for a gate, which must judge an unreadable report instead of throwing. */
import type { CandleSpan, MarketDataReport } from "../../../contracts/market-data-report";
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
