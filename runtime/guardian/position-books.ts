/** Alerts on each trading position whose size in the app differs from the exchange's, and on each unsettled order. */
import {
  describePositionMismatch,
  describeUnsettledOrder,
  formatPositionSize,
  RECONCILE_RUNBOOK_PATH,
  toExchangeSymbol,
  type ComparedPosition,
  type PositionComparison,
} from "../shared/position-comparison";
import { joinWithLimit, type AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import { isPositionComparisonComplete } from "./position-readings";

const BOOKS_PAGE = "positions:books";
/**
 * How long a position's size must differ between the app and the exchange before an alert is sent. The exchange may
 * report a filled order late.
 */
const CONFIRM_AFTER_MS = 60_000;
const MAX_NAMED = { differences: 6, orders: 3, symbols: 12 };

const isOrder = (key: string = ""): boolean => key.startsWith("order:");
const sideOf = (key: string): string => key.split(":", 2).join(" ");

/** Converts a position size mismatch to an alert condition, which notifies again if it grows or changes sign. */
function toCondition(position: ComparedPosition, delayMs: number): AlertCondition {
  const excess = (position.exchange ?? 0) - (position.app ?? 0);
  const key = `${position.symbol}:${position.side}:${excess > 0 ? "unrecorded" : "missing"}`;
  const level = Number(formatPositionSize(Math.abs(excess)));
  return { key, severity: "critical", level, summary: describePositionMismatch(position), delayMs };
}

function formatFaults(conditions: readonly AlertCondition[]): string {
  const join = (orders: boolean, limit: number): string =>
    joinWithLimit(
      conditions.filter(({ key }) => isOrder(key) === orders).map(({ summary }) => summary),
      limit,
      "; ",
    );
  const faults = [join(false, MAX_NAMED.differences), join(true, MAX_NAMED.orders)].filter(Boolean).join("; ");
  return `The app's books need reconciling with the exchange: ${faults}. Fix: ${RECONCILE_RUNBOOK_PATH}`;
}

/**
 * Updates the alert for position mismatches and unsettled orders.
 * @param exclude the symbols that are not compared, and must therefore not be reported as resolved
 */
export function reportPositionMismatches(
  pages: PageStore,
  comparison: PositionComparison,
  exclude: readonly string[],
): void {
  const { positions, unsettled, errors } = comparison;
  const unsettledSymbols = new Set(unsettled.map(({ symbol }) => symbol));
  const differences = positions
    .filter(({ verdict }) => verdict === "differs")
    // An unsettled order confirms the difference that it has left, so both share a message.
    .map((it) => toCondition(it, unsettledSymbols.has(it.symbol) ? 0 : CONFIRM_AFTER_MS));
  const orders = unsettled.map((order): AlertCondition => ({
    key: `order:${order.symbol}:${order.kind}:${order.tradeId}`,
    severity: "critical",
    summary: describeUnsettledOrder(order),
  }));
  // A position with an order in flight does not count as matching the exchange, so its alert condition stays open.
  const unequal = new Set(
    positions.filter(({ verdict }) => verdict !== "equal").map(({ symbol, side }) => `${symbol} ${side}`),
  );
  const excluded = new Set(exclude.map(toExchangeSymbol));
  const hasEnded = (key: string): boolean => {
    if (isOrder(key)) return errors.app === undefined;
    return (
      isPositionComparisonComplete(comparison) &&
      (key ? !unequal.has(sideOf(key)) : unequal.size + unsettled.length === 0)
    );
  };
  pages.report(BOOKS_PAGE, [...differences, ...orders], {
    kind: "positions",
    format: (conditions) => ({ summary: formatFaults(conditions), facts: { condition: "books" } }),
    describeRecovery: (key, { history }) => {
      const [symbol] = key.split(":");
      if (excluded.has(symbol))
        return `No longer compared: ${symbol}, which positions.exclude lists. It may still differ.`;
      const symbols = [...new Set(history.map((it) => it.split(":")[Number(isOrder(it))]))].sort();
      const names = joinWithLimit(symbols, MAX_NAMED.symbols, ", ") || "the app's books";
      return hasEnded(key) ? `Resolved: no difference or unsettled order remains in ${names}.` : undefined;
    },
  });
}

/** Returns the positions with a confirmed size mismatch between the app and the exchange, such as "XAUT-USDT long". */
export function listMismatchedPositions(pages: PageStore): string[] {
  return [...new Set(pages.listOpenKeys(BOOKS_PAGE).flatMap((key) => (isOrder(key) ? [] : [sideOf(key)])))];
}
