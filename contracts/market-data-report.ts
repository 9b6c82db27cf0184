/** The worker's report on its market data: how it compares with the exchange's, and how far the repair has come. */

/** Environment variable that turns the preload's corrections off when it is "off". */
export const CORRECTIONS_VARIABLE = "GVFX_MARKET_CORRECTIONS";
/** Environment variable with the milliseconds between the stream's writes. Only the worker may name the app's own. */
export const FLUSH_VARIABLE = "GVFX_FLUSH_MS";

/** The result of comparing a sample of closed candles and funding rates with the exchange's. */
export interface ExchangeComparison {
  /** When the comparison ended, in epoch milliseconds. */
  readonly at: number;
  /** When the next one should have ended. After that time, this result is no evidence. */
  readonly validUntil: number;
  /** Number of rows that were compared. Always above 0. */
  readonly rows: number;
  /**
   * The series that still differed after repeated repairs, such as "BTC-USDT 1h" or "BTC-USDT funding". Rows that an
   * earlier worker left wrong are repaired first, so they are never listed.
   */
  readonly differing: readonly string[];
  /** One differing row with both values, for the operator. */
  readonly example?: string;
}

/** A span of open times in one series of candles, in epoch milliseconds. It includes `from` and excludes `to`. */
export interface CandleSpan {
  readonly pair: string;
  readonly interval: string;
  readonly from: number;
  readonly to: number;
}

export interface HistoryRepairProgress {
  /** Share of the stored history that this worker has checked, from 0 to 100. It is 100 only when all is checked. */
  readonly percent: number;
  /** Rows that this worker has corrected or added. */
  readonly repairedRows: number;
  /** Rows that may be wrong, and that the exchange no longer serves. At most one entry per series. */
  readonly unserved: readonly (CandleSpan & { readonly rows: number })[];
  /** Spans in which neither the store nor the exchange has a candle, newest first. The list is bounded. */
  readonly holes: readonly CandleSpan[];
}

export interface MarketDataReport {
  /** When the worker's process started, in epoch milliseconds. */
  readonly startedAt: number;
  /** The functions that the preload needs and the app lacks, such as "listBingxCandles in src/db/repositories/…". */
  readonly missing: readonly string[];
  /** Whether the operator has paused the candles in the app. Nothing is then compared or repaired. */
  readonly isPaused: boolean;
  /** The newest finished comparison. The first takes about half a minute, or a minute and a half if rows differ. */
  readonly comparison?: ExchangeComparison;
  /** Why the newest attempt to compare gave no result. */
  readonly comparisonError?: string;
  readonly repair?: HistoryRepairProgress;
  /** Whether `marketDataRepair` is false. A difference may then be an earlier worker's. */
  readonly isRepairOff?: boolean;
  /** The span of the app's open gap events, for each series that has any. They block the agent's decisions. */
  readonly openGaps?: readonly CandleSpan[];
  /** Why the exchange gives the worker no data, now or in the last minutes. */
  readonly exchangeFaults?: readonly {
    /** "symbol" is a paused or delisted one, and "request" is our own error. */
    readonly kind: "symbol" | "ban" | "outage" | "request" | "unknown";
    readonly message: string;
    /** The exchange's name and the app's, if only one symbol is affected. */
    readonly symbol?: string;
    readonly pair?: string;
  }[];
}
