/** The worker's report on its stored market data: differences from the exchange's data, and the repair's progress. */

/** Environment variable that, when "off", disables the market data corrections of runtime/app-preload. */
export const MARKET_CORRECTIONS_ENV_VARIABLE = "GVFX_MARKET_CORRECTIONS";
/**
 * Environment variable that passes the app's BINGX_WS_FLUSH_INTERVAL_MS to runtime/app-preload. It has a different
 * name, because that module's source is embedded in several jobs, and the app's variable name may appear only in the
 * worker's job.
 */
export const FLUSH_INTERVAL_ENV_VARIABLE = "GVFX_FLUSH_MS";

/** The result of comparing a sample of closed candles and funding rates with the exchange's. */
export interface ExchangeComparison {
  /** When the comparison ended, in epoch milliseconds. */
  readonly at: number;
  /** Deadline for the next comparison with the exchange, in epoch milliseconds. After it, this result is stale. */
  readonly validUntil: number;
  /** Number of rows that were compared. Always above 0. */
  readonly rows: number;
  /**
   * The market data series that still differed from the exchange after repeated repairs, such as "BTC-USDT 1h" or
   * "BTC-USDT funding". Errors left by an earlier worker are repaired first, so they are never listed.
   */
  readonly differing: readonly string[];
  /** Description of one row that differs from the exchange's, with the stored value and the exchange's value. */
  readonly example?: string;
}

/** A span of open times in one series of candles, in epoch milliseconds. It includes `from` and excludes `to`. */
export interface CandleSpan {
  readonly pair: string;
  readonly interval: string;
  readonly from: number;
  readonly to: number;
}

/** Rows of one series for which the exchange sent impossible or implausible values. `interval` may be "funding". */
export interface RejectedRows extends CandleSpan {
  readonly rows: number;
  /** The exchange's values for the row at `from`. */
  readonly example: string;
}

export interface HistoryRepairProgress {
  /** Share of the stored history that this worker has checked, from 0 to 100. It is 100 only when all is checked. */
  readonly percent: number;
  /** Rows that this worker has corrected or added. */
  readonly repairedRows: number;
  /**
   * Stored candles that may be wrong, but cannot be checked because the exchange no longer serves them. At most one
   * entry per series.
   */
  readonly unserved: readonly (CandleSpan & { readonly rows: number })[];
  /** Rows whose values from the exchange were not stored, and are requested again. At most one entry per series. */
  readonly rejected?: readonly RejectedRows[];
  /** Spans in which neither the database nor the exchange has a candle, newest first. The list's length is limited. */
  readonly holes: readonly CandleSpan[];
}

export interface MarketDataReport {
  /** When the worker's process started, in epoch milliseconds. */
  readonly startedAt: number;
  /** App functions that runtime/app-preload needs but cannot import, such as "listBingxCandles in src/db/…". */
  readonly missing: readonly string[];
  /** Whether the operator has paused candle ingestion in the app. Nothing is then compared or repaired. */
  readonly isPaused: boolean;
  /** The latest finished comparison with the exchange. The first takes about 30 s, or 90 s if rows differ. */
  readonly comparison?: ExchangeComparison;
  /** Why the latest comparison with the exchange gave no result. */
  readonly comparisonError?: string;
  readonly repair?: HistoryRepairProgress;
  /**
   * Whether the environment sets `marketDataRepair` to false. Rows that differ from the exchange's may then have been
   * written by an earlier worker.
   */
  readonly isRepairOff?: boolean;
  /** The span of the app's unresolved data gaps, for each series that has any. Gaps block the trading agent. */
  readonly openGaps?: readonly CandleSpan[];
  /** Current or recent errors that keep the worker from getting data from the exchange. */
  readonly exchangeFaults?: readonly {
    /**
     * Kind of exchange error. "symbol": the trading symbol is paused or delisted. "request": the worker's request was
     * invalid.
     */
    readonly kind: "symbol" | "ban" | "outage" | "request" | "unknown";
    readonly message: string;
    /** The exchange's name for the affected symbol, if there is only one. `pair` is the app's name for it. */
    readonly symbol?: string;
    readonly pair?: string;
    /** Whether an endpoint keeps failing for this symbol while it serves others. */
    readonly isIsolated?: boolean;
  }[];
}
