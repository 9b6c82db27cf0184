/**
 * A call of an app function, as the platform or the app makes it. Each is replayed against the double and the real
 * function.
 */

export type Call = readonly [kind: "query" | "mutation", path: string, args: Record<string, unknown>];

const PAIR = { pair: "BTC-USDT" };
const at = (minute: number): string => `2026-01-01T00:0${minute}:00.000Z`;
const candle = (minute: number, close: number) => ({
  ...PAIR,
  interval: "1m",
  open_time: at(minute),
  close_time: at(minute + 1),
  ...{ open: 1, high: 9, low: 1, close, volume: 5 },
});
const order = { id: "o1", status: "open", quantity: 2 };
const ofRuns = { source_type: "bingx", feed: "trades" };
/** Arguments that end a run. In the calls below, "$2.run.id" stands for that field of the third call's result. */
const END = { status: "succeeded", new_count: 3, updated_count: 0, error_count: 0 };

export const CALLS: readonly Call[] = [
  ["mutation", "ingestion_runs:startIfIdle", { ...ofRuns, trigger: "schedule" }],
  ["mutation", "ingestion_runs:startIfIdle", { ...ofRuns, trigger: "manual", timeout_minutes: 30 }],
  ["mutation", "ingestion_runs:complete", { id: "$0.run.id", ...END }],
  ["mutation", "ingestion_runs:complete", { id: "nobody's", ...END }],
  ["mutation", "ingestion_runs:create", { ...ofRuns, trigger: "manual", status: "running", started_at: at(0) }],
  // The run is older than the timeout, so it is marked as failed and a new one starts.
  ["mutation", "ingestion_runs:startIfIdle", { ...ofRuns, trigger: "schedule", timeout_minutes: 1 }],
  ["query", "ingestion_runs:list", { source_type: "bingx", page_size: 2 }],
  ["query", "ingestion_runs:list", { source_type: "bingx", feed: null }],
  ["query", "ingestion_runs:latest", ofRuns],
  ["mutation", "bingx_candles:upsertBatch", { rows: [candle(1, 2), candle(2, 3), candle(1, 4)] }],
  ["mutation", "bingx_candles:upsertBatch", { rows: [candle(2, 5), candle(3, 6)] }],
  ["query", "bingx_candles:listByRange", { ...PAIR, interval: "1m", order: "desc", limit: 2 }],
  ["query", "bingx_candles:listOpenTimesByRange", { ...PAIR, interval: "1m", start: at(2) }],
  ["mutation", "bingx_tickers:upsertBatch", { rows: [{ ...PAIR, captured_at: at(1), last_price: 7 }] }],
  ["query", "bingx_tickers:latestTime", PAIR],
  ["query", "bingx_trades:latestTime", { pair: "none" }],
  ["mutation", "data:write", { table: "trades", action: "insert", payload: [order, { ...order, id: "o2" }] }],
  [
    "mutation",
    "data:write",
    { table: "trades", action: "upsert", payload: [{ ...order, status: "filled" }], onConflict: ["id"] },
  ],
  [
    "mutation",
    "data:write",
    {
      table: "trades",
      action: "update",
      filters: [{ field: "id", op: "eq", value: "o2" }],
      payload: { status: "cancelled" },
    },
  ],
  [
    "query",
    "data:query",
    {
      table: "trades",
      filters: [{ field: "status", op: "in", value: ["filled", "cancelled"] }],
      order: { field: "id", direction: "desc" },
      includeCount: true,
    },
  ],
  [
    "mutation",
    "data:write",
    { table: "trades", action: "delete", filters: [{ field: "status", op: "ilike", value: "CANC%" }] },
  ],
  ["query", "data:query", { table: "trades", filters: [], select: ["id", "status"] }],
  ["mutation", "bingx_tickers:upsertBatch", { rows: [{ ...PAIR, captured_at: at(1) }] }],
];

/** Makes the calls in order, and returns each result, or "refused" for a call that fails. */
export async function played(ask: (call: Call) => Promise<unknown>): Promise<unknown[]> {
  const answers: unknown[] = [];
  for (const [kind, path, args] of CALLS) {
    const given = JSON.parse(JSON.stringify(args), (_, value: unknown) => named(value, answers)) as Call[2];
    answers.push(await ask([kind, path, given]).catch(() => "refused"));
  }
  return answers;
}

function named(value: unknown, answers: readonly unknown[]): unknown {
  const [, index, path] = (typeof value === "string" && /^\$(\d+)\.(.+)$/.exec(value)) || [];
  if (path === undefined) return value;
  return path.split(".").reduce((at, key) => (at as Record<string, unknown>)[key], answers[Number(index)]);
}
