/**
 * Executes trades like the app: records the trade, sends it with a unique client order id, then reconciles it with the
 * exchange.
 */
import { randomUUID } from "node:crypto";
import type { BingxClient, OrderDetail } from "./bingx";
import { equalsFilter, insertRow, queryRows, updateRows, type StoredRow, type BackendStore } from "./store";

export interface TradingAgentConfigRow extends StoredRow {
  readonly id: string;
  readonly enabled: boolean;
  readonly mode: "paper" | "live";
  readonly max_position_size: number;
  readonly allowed_instruments: readonly string[];
  readonly kill_switch: boolean;
  readonly kill_switch_reason: string | null;
}

/**
 * Returns the app's default agent configuration, except that live mode is on (the lab's exchange is a double) and all
 * pairs are allowed, so that orders can be counted.
 */
export function defaultAgentConfig(pairs: readonly string[]): Omit<TradingAgentConfigRow, "id"> {
  return {
    enabled: false,
    mode: "live",
    max_position_size: 1,
    daily_loss_limit: 0,
    allowed_instruments: pairs,
    kill_switch: false,
    kill_switch_reason: null,
    min_confidence_score: 0,
    allowed_source_ids: [],
    promotion_required: false,
    promotion_min_trades: 0,
    promotion_min_win_rate: 0,
    promotion_min_net_pnl: 0,
    promotion_max_drawdown: 0,
  };
}

const AGENT_CONFIG_TABLE = "agent_configurations";
const KILL_SWITCH_MESSAGE = "Kill switch enabled. Execution blocked.";

/** Returns the newest agent configuration, inserting the default if there is none. */
export async function loadAgentConfig(store: BackendStore, pairs: readonly string[]): Promise<TradingAgentConfigRow> {
  const [config] = await queryRows(store, AGENT_CONFIG_TABLE, { newestBy: "updated_at", limit: 1 });
  return (config ?? (await insertRow(store, AGENT_CONFIG_TABLE, defaultAgentConfig(pairs)))) as TradingAgentConfigRow;
}

export async function updateAgentConfig(
  store: BackendStore,
  pairs: readonly string[],
  changes: object,
): Promise<TradingAgentConfigRow> {
  const { id } = await loadAgentConfig(store, pairs);
  const [changed] = await updateRows(store, AGENT_CONFIG_TABLE, [equalsFilter("id", id)], {
    ...changes,
    updated_at: new Date().toISOString(),
  });
  return changed as TradingAgentConfigRow;
}

interface TradeRequest {
  readonly pair: string;
  readonly side: "long" | "short";
  readonly quantity: number;
  /** Prefix of the client order id, which identifies the origin of the trade. */
  readonly prefix: "gvfx" | "gvfx-rl" | "close";
  readonly kind: "entry" | "exit";
  readonly agentRunId: string | null;
}

interface ExecutedTrade {
  readonly trade: StoredRow;
  readonly execution: StoredRow;
}

/** Returns a random client order id, as the app does. A request that is sent twice therefore creates two orders. */
const newClientOrderId = (prefix: string): string => `${prefix}-${Date.now()}-${randomUUID().slice(0, 8)}`;

/**
 * Records a trade and, in live mode, places its order.
 * @throws Error if the kill switch is on, the pair is not allowed, or the store or the exchange fails
 */
export async function executeTrade(
  store: BackendStore,
  bingx: BingxClient,
  config: TradingAgentConfigRow,
  request: TradeRequest,
): Promise<ExecutedTrade> {
  if (config.kill_switch) throw new Error(KILL_SWITCH_MESSAGE);
  if (!config.allowed_instruments.includes(request.pair)) throw new Error(`Instrument ${request.pair} is not allowed.`);
  const { pair, side, quantity, kind } = request;
  const client_order_id = newClientOrderId(request.prefix);
  const trade = await insertRow(store, "trades", {
    signal_id: null,
    agent_config_id: config.id,
    agent_run_id: request.agentRunId,
    instrument: pair,
    side,
    quantity,
    status: "placed",
    mode: config.mode,
    client_order_id,
  });
  // As in the app, the kill switch is checked again after the trade is recorded. It does not block closing a position.
  if (kind === "entry" && (await loadAgentConfig(store, config.allowed_instruments)).kill_switch) {
    await updateRows(store, "trades", [equalsFilter("id", trade.id)], { status: "rejected" });
    throw new Error(KILL_SWITCH_MESSAGE);
  }
  const execution = await insertRow(store, "trade_executions", {
    trade_id: trade.id,
    execution_kind: kind,
    exchange_order_id: null,
    client_order_id,
    idempotency_key: `trade:${String(trade.id)}`,
    execution_mode: config.mode,
    requested_instrument: pair,
    requested_side: side,
    requested_quantity: quantity,
    filled_quantity: 0,
    average_price: 0,
    status: "submitted",
    reconciliation_status: "pending",
  });
  const recordResult = async (changes: object, status: string): Promise<ExecutedTrade> => {
    const [[executed], [traded]] = await Promise.all([
      updateRows(store, "trade_executions", [equalsFilter("id", execution.id)], changes),
      updateRows(store, "trades", [equalsFilter("id", trade.id)], { status }),
    ]);
    return { trade: traded, execution: executed };
  };
  if (config.mode === "paper")
    return recordResult(
      {
        status: "filled",
        filled_quantity: quantity,
        exchange_order_id: `paper-${String(trade.id)}`,
        reconciliation_status: "ok",
      },
      "filled",
    );
  let orderId: string;
  try {
    orderId = await bingx.placeOrder({
      pair,
      side,
      quantity,
      clientOrderId: client_order_id,
      reduceOnly: kind === "exit",
    });
  } catch (error) {
    await recordResult(
      {
        status: "failed",
        status_reason: error instanceof Error ? error.message : "live_execution_failed",
        reconciliation_status: "error",
      },
      "rejected",
    );
    throw error;
  }
  const detail = await bingx.fetchOrderDetail(pair, { orderId }).catch(() => undefined);
  return recordResult(
    { exchange_order_id: orderId, ...executionStatusFields(detail) },
    detail?.status === "FILLED" ? "filled" : "partial",
  );
}

function executionStatusFields(detail: OrderDetail | undefined): object {
  if (detail?.status !== "FILLED") return { status: "partial", reconciliation_status: "pending" };
  return {
    status: "filled",
    filled_quantity: detail.executedQty,
    average_price: detail.avgPrice,
    reconciliation_status: "ok",
    reconciled_at: new Date().toISOString(),
  };
}

/** Updates every pending execution with its order status from the exchange. */
export async function reconcileTradeExecutions(
  store: BackendStore,
  bingx: BingxClient,
): Promise<{ checked: number; updated: number; errors: number }> {
  const pending = await queryRows(store, "trade_executions", {
    filters: [equalsFilter("reconciliation_status", "pending")],
  });
  const counts = { checked: pending.length, updated: 0, errors: 0 };
  for (const execution of pending) {
    try {
      const id = execution.exchange_order_id
        ? { orderId: String(execution.exchange_order_id) }
        : { clientOrderId: String(execution.client_order_id) };
      const detail = await bingx.fetchOrderDetail(String(execution.requested_instrument), id);
      await updateRows(store, "trade_executions", [equalsFilter("id", execution.id)], {
        exchange_order_id: detail.orderId,
        ...executionStatusFields(detail),
      });
      counts.updated += 1;
    } catch {
      counts.errors += 1;
    }
  }
  return counts;
}
