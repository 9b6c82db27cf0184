/** The open positions according to the app's database and to the exchange (docs/guides/trading.md#positions). */

/** Path at which each API replica responds to GET with a new {@link PositionsReading}. It needs the API's token. */
export const POSITIONS_PATH = "/.gvfx/positions";
/** Longest time that an API replica takes to respond at POSITIONS_PATH. */
export const POSITIONS_TIMEOUT_MS = 20_000;
/**
 * Age after which a live order without a recorded result counts as unsettled instead of in flight. An order normally
 * settles in about a second.
 */
export const ORDER_UNSETTLED_AFTER_MS = 120_000;

export interface Position {
  /**
   * Trading symbol. For a position from the app's database, it is the trade's instrument, which may be an alias such as
   * XAUTUSDT.
   */
  readonly symbol: string;
  readonly side: "long" | "short";
  /** Size of the position, in units of the base asset. */
  readonly size: number;
}

/**
 * A live order whose result the app has not recorded. `side` is the trade's side, even if the order closes the trade.
 */
export interface PendingOrder extends Position {
  readonly tradeId: string;
  readonly kind: "entry" | "exit";
  readonly clientOrderId: string | null;
  readonly ageMs: number;
}

export interface AppTradingState {
  /**
   * Whether the app trades live: its configuration or an agent run is in live mode, or it has a live position or order.
   */
  readonly isLive: boolean;
  readonly positions: readonly Position[];
  /** Pending orders, oldest first. */
  readonly orders: readonly PendingOrder[];
}

export interface ExchangeAccount {
  readonly positions: readonly Position[];
  /** Whether the account is in one-way mode, in which a long and a short offset each other. */
  readonly isOneWay: boolean;
}

/** Why the exchange rejected a request: the API key, the source IP address or the clock. An order would fail too. */
export type ExchangeRejectionReason = "key" | "address" | "clock";

export interface ReadFailure {
  /** Error message. It contains neither the exchange API key nor a request signature. */
  readonly error: string;
  readonly rejected?: ExchangeRejectionReason;
}

export type PositionsReading =
  | { readonly hasKey: false }
  | {
      readonly hasKey: true;
      /** When the exchange was read, in epoch milliseconds. */
      readonly at: number;
      readonly exchange: ExchangeAccount | ReadFailure;
      /** The app's positions and orders, read from its database just before and just after the exchange was read. */
      readonly app: readonly [AppTradingState, AppTradingState] | ReadFailure;
    };

/**
 * SQL that selects the app's live positions and pending orders ({@link AppTradingState}) as JSON text, from one snapshot. As
 * in the app's risk limits, a trade's size is its `position_size`, or its `quantity` until that is recorded.
 */
export const APP_TRADING_STATE_SQL = `
WITH held AS (
  SELECT instrument AS symbol, side, sum(coalesce(position_size, quantity)::numeric) AS size FROM trades
  WHERE mode = 'live' AND status IN ('placed', 'partial', 'filled') AND closed_at IS NULL
    AND coalesce(position_size, quantity) > 0
  GROUP BY 1, 2
), unfinished AS (
  SELECT * FROM trade_executions WHERE status IN ('submitted', 'partial')
), pending AS (
  SELECT t.id AS "tradeId", t.instrument AS symbol, t.side, coalesce(e.requested_quantity, t.quantity) AS size,
    CASE e.execution_kind WHEN 'exit' THEN 'exit' ELSE 'entry' END AS kind,
    coalesce(e.client_order_id, t.client_order_id) AS "clientOrderId",
    round(1000 * extract(epoch FROM now() - coalesce(e.created_at, t.created_at))) AS "ageMs"
  FROM (SELECT trade_id AS id FROM unfinished UNION SELECT id FROM trades WHERE status = 'placed') ids
  JOIN trades t USING (id) LEFT JOIN unfinished e ON e.trade_id = t.id
  WHERE t.mode = 'live'
)
SELECT jsonb_build_object(
  'isLive', EXISTS (SELECT FROM held) OR EXISTS (SELECT FROM pending)
    OR EXISTS (SELECT FROM agent_runs WHERE mode = 'live' AND status <> 'stopped')
    OR coalesce((SELECT mode = 'live' FROM agent_configurations ORDER BY updated_at DESC LIMIT 1), false),
  'positions', (SELECT coalesce(jsonb_agg(held), '[]') FROM held),
  'orders', (SELECT coalesce(jsonb_agg(pending ORDER BY "ageMs" DESC), '[]') FROM pending)
)::text AS books`;
