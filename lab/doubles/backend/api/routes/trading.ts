/** Routes for the trading agent, its kill switch and orders. */
import { findPair } from "../../pairs";
import { equalsFilter, insertRow, queryRows, updateRows, type StoredRow } from "../../store";
import {
  closePosition,
  KILL_SWITCH_MESSAGE,
  loadAgentConfig,
  newClientOrderId,
  updateAgentConfig,
  defaultAgentConfig,
  executeTrade,
  reconcileTradeExecutions,
  type TradingAgentConfigRow,
} from "../../trading";
import {
  readPositiveIntParam,
  invalidRequestError,
  readObjectBody,
  HttpError,
  type ApiContext,
  type RouteRequest,
  type RouteHandler,
  type RouteReply,
  type RouteTable,
} from "../router";
import { recordAuditEvent } from "./market";

const AGENT_ID = "gold-rl-agent";
/** Number of most recent trading signals that one pass of the trading agent processes, as in the app. */
const SIGNALS_PER_TRADING_PASS = 5;

const getAgentConfig = ({ store, settings }: ApiContext): Promise<TradingAgentConfigRow> =>
  loadAgentConfig(store, settings.pairs);
const patchAgentConfig = ({ store, settings }: ApiContext, changes: object): Promise<TradingAgentConfigRow> =>
  updateAgentConfig(store, settings.pairs, changes);

/** Returns the result of `read`, or `fallback` if it fails or exceeds OPS_READ_TIMEOUT_MS, as the app does. */
async function readWithFallback<T>(api: ApiContext, read: Promise<T>, fallback: T): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const timeout = new Promise<never>((_, failed) => {
    timer = setTimeout(
      () => failed(new Error(`no answer within ${api.settings.opsReadTimeoutMs} ms`)),
      api.settings.opsReadTimeoutMs,
    );
  });
  try {
    return await Promise.race([read, timeout]);
  } catch (error) {
    api.log(`answered without the store: ${error instanceof Error ? error.message : String(error)}`);
    return fallback;
  } finally {
    clearTimeout(timer);
  }
}

const killSwitchStatus = ({ kill_switch, kill_switch_reason }: TradingAgentConfigRow): object => ({
  enabled: kill_switch,
  reason: kill_switch_reason ?? null,
});

const setKillSwitch: RouteHandler = async (call) => {
  const { enabled, reason } = await readObjectBody(call);
  if (typeof enabled !== "boolean") throw invalidRequestError("enabled must be true or false");
  const changed = await patchAgentConfig(call.api, {
    kill_switch: enabled,
    kill_switch_reason: enabled && typeof reason === "string" ? reason : null,
  });
  await recordAuditEvent(call, "kill_switch.update", "agent_config", { enabled, reason }, changed.id);
  return { body: killSwitchStatus(changed) };
};

const enableAgent: RouteHandler = async (call) => {
  const { api } = call;
  const config = await patchAgentConfig(api, { enabled: true });
  const signals = await queryRows(api.store, "signals", { newestBy: "generated_at", limit: SIGNALS_PER_TRADING_PASS });
  const runResult = { status: "ok", executed: 0, rejected: 0 };
  for (const signal of signals) {
    const pair = findPair(String(signal.pair ?? "XAUTUSDT"), api.settings.pairs) ?? api.settings.pairs[0];
    const placed = await executeTrade(api.store, api.bingx, config, {
      pair,
      side: "long",
      quantity: config.max_position_size,
      prefix: "gvfx",
      agentRunId: null,
    }).catch(() => undefined);
    if (placed) runResult.executed += 1;
    else runResult.rejected += 1;
  }
  await recordAuditEvent(call, "agent.enable", "agent", runResult, config.id);
  return { body: { config, runResult } };
};

/**
 * Handles a decision request, which always trades: it buys if the last price is at or above the first candle's close,
 * and sells otherwise. With `test: true`, which only the double knows, it sends a test order and records no trade.
 */
const handleDecision: RouteHandler = async (call) => {
  const { api, params } = call;
  const body = await readObjectBody(call);
  const market = body.market as { candles?: { close: number }[]; lastPrice?: number } | undefined;
  if (!Array.isArray(market?.candles)) throw invalidRequestError("market.candles must be a list");
  const config = await getAgentConfig(api);
  const [run] = await queryRows(api.store, "agent_runs", { filters: [equalsFilter("id", params.runId)], limit: 1 });
  const pair = findPair(String(run?.pair ?? body.pair ?? "XAUTUSDT"), api.settings.pairs) ?? api.settings.pairs[0];
  const first = market.candles[0]?.close ?? 0;
  const side = (market.lastPrice ?? market.candles.at(-1)?.close ?? 0) >= first ? "long" : "short";
  const decision = await insertRow(api.store, "trade_decisions", {
    agent_run_id: params.runId,
    pair,
    decided_at: new Date(api.now()).toISOString(),
    action: side,
    confidence_score: 1,
    reason: "double",
    risk_check_result: "pass",
  });
  const order = { pair, side, quantity: config.max_position_size } as const;
  if (body.test === true) {
    if (config.kill_switch) throw new Error(KILL_SWITCH_MESSAGE);
    const clientOrderId = newClientOrderId("gvfx-rl");
    await api.bingx.testOrder({ ...order, clientOrderId });
    return { body: { decision, clientOrderId } };
  }
  const { trade, execution } = await executeTrade(api.store, api.bingx, config, {
    ...order,
    prefix: "gvfx-rl",
    agentRunId: params.runId,
  });
  await recordAuditEvent(
    call,
    "rl_agent.decision",
    "agent_run",
    { client_order_id: trade.client_order_id },
    params.runId,
  );
  return {
    body: {
      decision: { ...decision, action: side },
      trade,
      tradeExecutionStatus: execution.status,
      clientOrderId: trade.client_order_id,
      warnings: ["double"],
    },
  };
};

async function requireTrade({ api, params }: RouteRequest): Promise<StoredRow> {
  const [trade] = await queryRows(api.store, "trades", { filters: [equalsFilter("id", params.id)], limit: 1 });
  if (!trade) throw new HttpError(404, { error: "Trade not found or unavailable." });
  return trade;
}

const closeTrade: RouteHandler = async (call) => {
  const { api } = call;
  const trade = await requireTrade(call);
  const { quantity = Infinity } = await readObjectBody(call);
  const closed = await closePosition(api.store, api.bingx, trade, Number(quantity));
  await recordAuditEvent(call, "trade.close", "trade", { execution_id: closed.execution.id }, String(trade.id));
  return { body: closed };
};

const cancelTrade: RouteHandler = async (call) => {
  const { api } = call;
  const trade = await requireTrade(call);
  if (!["placed", "partial"].includes(String(trade.status))) throw new Error("Trade is not open for cancellation.");
  const [execution] = await queryRows(api.store, "trade_executions", {
    filters: [equalsFilter("trade_id", trade.id)],
    newestBy: "executed_at",
    limit: 1,
  });
  if (!execution?.exchange_order_id) throw new Error("Unable to resolve exchange order id for cancellation.");
  await api.bingx.cancelOrder(String(trade.instrument), String(execution.exchange_order_id));
  const [[executed], [cancelled]] = await Promise.all([
    updateRows(api.store, "trade_executions", [equalsFilter("id", execution.id)], {
      status: "cancelled",
      reconciliation_status: "ok",
    }),
    updateRows(api.store, "trades", [equalsFilter("id", trade.id)], { status: "cancelled" }),
  ]);
  await recordAuditEvent(call, "trade.cancel", "trade", { execution_id: execution.id }, String(trade.id));
  return { body: { trade: cancelled, execution: executed } };
};

const findCurrentRun = async ({ store }: ApiContext): Promise<StoredRow | undefined> =>
  (
    await queryRows(store, "agent_runs", {
      filters: [{ field: "status", op: "in", value: ["running", "paused"] }],
      newestBy: "started_at",
      limit: 1,
    })
  )[0];

const startAgentRun: RouteHandler = async (call) => {
  const body = await readObjectBody(call);
  const pair = findPair(String(body.pair), call.api.settings.pairs);
  if (!pair || !["paper", "live"].includes(String(body.mode)))
    throw invalidRequestError("mode must be paper or live, pair one that is ingested");
  const run = await insertRow(call.api.store, "agent_runs", {
    mode: body.mode,
    pair,
    status: "running",
    learning_enabled: body.learningEnabled ?? false,
    started_at: new Date(call.api.now()).toISOString(),
    stopped_at: null,
  });
  await recordAuditEvent(call, "rl_agent.start", "agent_run", body, String(run.id));
  return { body: run };
};

/** Returns a handler that sets the status of the current agent run. */
const createRunStatusHandler =
  (to: "running" | "paused" | "stopped", action: string): RouteHandler =>
  async (call): Promise<RouteReply> => {
    const run = await findCurrentRun(call.api);
    if (!run) throw new HttpError(404, { error: to === "running" ? "No paused run" : "No active run" });
    const [moved] = await updateRows(call.api.store, "agent_runs", [equalsFilter("id", run.id)], {
      status: to,
      ...(to === "stopped" ? { stopped_at: new Date(call.api.now()).toISOString() } : {}),
    });
    await recordAuditEvent(call, action, "agent_run", {}, String(run.id));
    return { body: moved };
  };

export const tradingRoutes: RouteTable = {
  "GET /agent/config": async ({ api }) => ({
    body: await readWithFallback(api, getAgentConfig(api), {
      id: "local-fallback",
      ...defaultAgentConfig(api.settings.pairs),
      mode: "paper",
    } as unknown as TradingAgentConfigRow),
  }),
  "PUT /agent/config": async (call) => {
    const changed = await patchAgentConfig(call.api, await readObjectBody(call));
    await recordAuditEvent(call, "agent.config.update", "agent_config", {}, changed.id);
    return { body: changed };
  },
  "POST /agent/enable": enableAgent,
  "POST /agent/disable": async (call) => {
    const config = await patchAgentConfig(call.api, { enabled: false });
    await recordAuditEvent(call, "agent.disable", "agent", {}, config.id);
    return { body: { config } };
  },
  "GET /agents": async ({ api }) => ({
    body: [{ id: AGENT_ID, name: "Gold RL Agent (double)", status: (await findCurrentRun(api))?.status ?? "stopped" }],
  }),
  "GET /agents/:agentId": async ({ api, params }) => {
    const [run, config] = await Promise.all([findCurrentRun(api), getAgentConfig(api)]);
    return {
      body: {
        id: params.agentId,
        currentRun: run ?? null,
        activeVersion: null,
        learningEnabled: run?.learning_enabled ?? false,
        killSwitchEnabled: config.kill_switch,
        promotionGateStatus: "unknown",
      },
    };
  },
  "GET /agents/:agentId/runs": async ({ api }) => ({
    body: await queryRows(api.store, "agent_runs", { newestBy: "started_at", limit: 100 }),
  }),
  "POST /agents/:agentId/start": startAgentRun,
  "POST /agents/:agentId/pause": createRunStatusHandler("paused", "rl_agent.pause"),
  "POST /agents/:agentId/resume": createRunStatusHandler("running", "rl_agent.resume"),
  "POST /agents/:agentId/stop": createRunStatusHandler("stopped", "rl_agent.stop"),
  "POST /agents/:agentId/runs/:runId/decisions": handleDecision,
  "GET /agents/:agentId/kill-switch": async ({ api }) => ({
    body: await readWithFallback(api, getAgentConfig(api).then(killSwitchStatus), { enabled: false, reason: null }),
  }),
  "POST /agents/:agentId/kill-switch": setKillSwitch,
  "GET /trades": async ({ api, query }) => {
    const filters = ["status", "mode", "instrument", "side"].flatMap((field) =>
      query.get(field) ? [equalsFilter(field, query.get(field))] : [],
    );
    const data = await queryRows(api.store, "trades", {
      filters,
      newestBy: "created_at",
      limit: readPositiveIntParam(query, "page_size", 50, 250),
    });
    return { body: { data, total: data.length } };
  },
  "GET /trades/:id": async (call) => {
    const trade = await requireTrade(call);
    return {
      body: {
        ...trade,
        executions: await queryRows(call.api.store, "trade_executions", {
          filters: [equalsFilter("trade_id", trade.id)],
        }),
      },
    };
  },
  "POST /trades/:id/close": closeTrade,
  "POST /trades/:id/cancel": cancelTrade,
  "POST /ops/trading/reconcile": async (call) => {
    const counts = await reconcileTradeExecutions(call.api.store, call.api.bingx);
    await recordAuditEvent(call, "trading.reconcile", "trade_execution", counts);
    return { body: { ...counts, reconciled_at: new Date(call.api.now()).toISOString() } };
  },
};
