/** Builds readings of the positions. */
import type { AppTradingState, PendingOrder, Position, PositionsReading } from "../../../contracts/positions";

type Reading = Extract<PositionsReading, { hasKey: true }>;

export const READ_AT = Date.parse("2026-11-26T02:59:59.500Z");
export const long = (size: number, symbol = "BTC-USDT"): Position => ({ symbol, side: "long", size });
export const short = (size: number, symbol = "BTC-USDT"): Position => ({ symbol, side: "short", size });
export const order = (position: Position, ageMs: number, kind: PendingOrder["kind"] = "entry"): PendingOrder => ({
  ...position,
  tradeId: "t1",
  kind,
  clientOrderId: "c1",
  ageMs,
});
export const books = (positions: Position[] = [], orders: PendingOrder[] = []): AppTradingState => ({
  isLive: true,
  positions,
  orders,
});

export function reading(app = books(), positions: Position[] = [], change: Partial<Reading> = {}): Reading {
  return { hasKey: true, at: READ_AT, app: [app, app], exchange: { positions, isOneWay: false }, ...change };
}
