/**
 * Executes trades like the app: records the trade, sends it with a unique client order id, then reconciles it with the
 * exchange.
 */
import { randomUUID } from "node:crypto";
import type { BingxClient, OrderDetail, OrderRequest } from "./bingx";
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
export const KILL_SWITCH_MESSAGE = "Kill switch enabled. Execution blocked.";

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
  readonly prefix: "gvfx" | "gvfx-rl";
  readonly agentRunId: string | null;
}

interface ExecutedTrade {
  readonly trade: StoredRow;
  readonly execution: StoredRow;
}

/** Returns a random client order id, as the app does. A request that is sent twice therefore creates two orders. */
export const newClientOrderId = (prefix: string): string => `${prefix}-${Date.now()}-${randomUUID().slice(0, 8)}`;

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
  const { pair, side, quantity } = request;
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
  // As in the app, the kill switch is checked again after the trade is recorded.
  if ((await loadAgentConfig(store, config.allowed_instruments)).kill_switch) {
    await updateRows(store, "trades", [equalsFilter("id", trade.id)], { status: "rejected" });
    throw new Error(KILL_SWITCH_MESSAGE);
  }
  const order = { pair, side, quantity, clientOrderId: client_order_id };
  const execution = await executeOrder(store, bingx, trade, order, () =>
    updateTrade(store, trade.id, { status: "rejected" }),
  );
  return { trade: await updateTrade(store, trade.id, { status: execution.status }), execution };
}

/**
 * Closes all or part of a trade's position. As in the app, the close is an execution of the same trade, the kill switch
 * does not block it, and only a lenient exchange double accepts its order.
 */
export async function closePosition(
  store: BackendStore,
  bingx: BingxClient,
  trade: StoredRow,
  quantity: number,
): Promise<ExecutedTrade> {
  const size = Number(trade.position_size ?? trade.quantity);
  if (!["filled", "partial"].includes(String(trade.status)) || size <= 0)
    throw new Error("Trade is not open for closing.");
  const execution = await executeOrder(store, bingx, trade, {
    pair: String(trade.instrument),
    side: trade.side === "long" ? "short" : "long",
    quantity: Math.min(quantity, size),
    clientOrderId: newClientOrderId("close"),
    reduceOnly: true,
  });
  const position_size = size - Number(execution.filled_quantity);
  const closed_at = position_size > 0 ? null : new Date().toISOString();
  return { trade: await updateTrade(store, trade.id, { position_size, closed_at }), execution };
}

async function updateTrade(store: BackendStore, id: unknown, changes: object): Promise<StoredRow> {
  return (await updateRows(store, "trades", [equalsFilter("id", id)], changes))[0];
}

/** Records an order, sends it if the trade is live, and returns its execution. */
async function executeOrder(
  store: BackendStore,
  bingx: BingxClient,
  trade: StoredRow,
  order: OrderRequest,
  onFailure?: () => Promise<unknown>,
): Promise<StoredRow> {
  const { pair, side, quantity, clientOrderId, reduceOnly } = order;
  const { id } = await insertRow(store, "trade_executions", {
    trade_id: trade.id,
    execution_kind: reduceOnly ? "exit" : "entry",
    exchange_order_id: null,
    client_order_id: clientOrderId,
    idempotency_key: `${String(trade.id)}:${clientOrderId}`,
    execution_mode: trade.mode,
    requested_instrument: pair,
    requested_side: side,
    requested_quantity: quantity,
    filled_quantity: 0,
    average_price: 0,
    status: "submitted",
    reconciliation_status: "pending",
  });
  const recordResult = async (changes: object): Promise<StoredRow> =>
    (await updateRows(store, "trade_executions", [equalsFilter("id", id)], changes))[0];
  if (trade.mode === "paper")
    return recordResult({
      status: "filled",
      filled_quantity: quantity,
      exchange_order_id: `paper-${String(trade.id)}`,
      reconciliation_status: "ok",
    });
  let orderId: string;
  try {
    orderId = await bingx.placeOrder(order);
  } catch (error) {
    const status_reason = error instanceof Error ? error.message : "live_execution_failed";
    await recordResult({ status: "failed", status_reason, reconciliation_status: "error" });
    await onFailure?.();
    throw error;
  }
  const detail = await bingx.fetchOrderDetail(pair, { orderId }).catch(() => undefined);
  return recordResult({ exchange_order_id: orderId, ...executionStatusFields(detail) });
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
      if (execution.execution_kind === "entry" && detail.status === "FILLED")
        await updateTrade(store, execution.trade_id, { status: "filled" });
      counts.updated += 1;
    } catch {
      counts.errors += 1;
    }
  }
  return counts;
}
