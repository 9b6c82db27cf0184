/** A reading of the open positions in the app's books and at the exchange (docs/guides/trading.md#positions). */

/** Path at which each API replica responds to GET with a new {@link PositionsReading}. It needs the API's token. */
export const POSITIONS_PATH = "/.gvfx/positions";
/** Longest time that a replica takes for a reading. */
export const POSITIONS_TIMEOUT_MS = 20_000;
/** Age at which a live order is no longer in flight, but unsettled. A working order settles in about a second. */
export const UNSETTLED_AFTER_MS = 120_000;

export interface Position {
  /** In the app's books, the trade's instrument, which may be an alias such as XAUTUSDT. */
  readonly symbol: string;
  readonly side: "long" | "short";
  /** In the base asset. */
  readonly size: number;
}

/** A live order whose result the app has not recorded. `side` is that of its trade, also for a close. */
export interface PendingOrder extends Position {
  readonly tradeId: string;
  readonly kind: "entry" | "exit";
  readonly clientOrderId: string | null;
  readonly ageMs: number;
}

export interface AppBooks {
  /** Whether the app's mode or a run of its agent is live, or it has a live position or order. */
  readonly isLive: boolean;
  readonly positions: readonly Position[];
  /** Oldest first. */
  readonly orders: readonly PendingOrder[];
}

export interface ExchangeAccount {
  readonly positions: readonly Position[];
  /** Whether the account is in one-way mode, in which a long and a short offset each other. */
  readonly isOneWay: boolean;
}

/** What the exchange refused. It would refuse an order for the same reason. */
export type Rejection = "key" | "address" | "clock";

export interface ReadFailure {
  /** Contains neither the key nor a signature. */
  readonly error: string;
  readonly rejected?: Rejection;
}

export type PositionsReading =
  | { readonly hasKey: false }
  | {
      readonly hasKey: true;
      /** When the exchange was read, in epoch milliseconds. */
      readonly at: number;
      readonly exchange: ExchangeAccount | ReadFailure;
      /** The books just before and just after that. */
      readonly app: readonly [AppBooks, AppBooks] | ReadFailure;
    };

/**
 * Selects the {@link AppBooks} as JSON text, from one snapshot. A trade counts as it does for the app's risk limits:
 * with its quantity, until the app has recorded a size.
 */
export const APP_BOOKS_SQL = `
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
