/** Compares the app's positions with the exchange's, and describes the result. Shared by the guardian and the CLI. */
import { resolvePair } from "../../contracts/markets";
import {
  ORDER_UNSETTLED_AFTER_MS,
  type AppTradingState,
  type ExchangeAccount,
  type PendingOrder,
  type Position,
  type PositionsReading,
  type ExchangeRejectionReason,
} from "../../contracts/positions";

export const RECONCILE_RUNBOOK_PATH = "docs/runbooks/reconcile.md";

export const EXCHANGE_REJECTION_FIX_HINTS: Readonly<Record<ExchangeRejectionReason, string>> = {
  key: "create a key that may read and trade futures, and run: gvfx secrets rotate BINGX_API_KEY BINGX_SECRET_KEY",
  address:
    "add the address to the key's allowlist at the exchange, or see docs/guides/network.md#egress-to-the-exchange",
  clock: "synchronize the node's clock; gvfx doctor shows its offset",
};

/** The app's and the exchange's size of a symbol's long or short position. A size is null if it could not be read. */
export interface ComparedPosition {
  readonly symbol: string;
  readonly side: Position["side"];
  readonly app: number | null;
  readonly exchange: number | null;
  /** "in-flight" if a recent order may explain a difference, so that the comparison is inconclusive. */
  readonly verdict: "equal" | "in-flight" | "differs" | "unread";
}

export interface PositionComparison {
  /** When the exchange was read, in epoch milliseconds. */
  readonly at: number;
  /** Whether the app trades live. Null if its positions could not be read. */
  readonly isLive: boolean | null;
  /** Every position that is open in the app or at the exchange. May be incomplete unless `errors` is empty. */
  readonly positions: readonly ComparedPosition[];
  readonly unsettled: readonly PendingOrder[];
  readonly errors: { readonly app?: string; readonly exchange?: string };
  readonly rejected?: ExchangeRejectionReason;
}

/** Removes floating-point error from a position size. The exchange's smallest size step is far larger. */
const round = (size: number): number => Number(size.toFixed(9));

/** Returns the exchange's spelling of an instrument, such as XAUT-USDT for XAUTUSDT or Gold-USDT. */
export function toExchangeSymbol(instrument: string): string {
  const name = resolvePair(["XAUTUSDT"], instrument) ?? instrument.toUpperCase();
  return name.replace(/(?<=[^-])USD[TC]$/, "-$&");
}

/** @param excluded symbols that the operator trades by hand, in any spelling */
export function comparePositions(
  { at, app, exchange }: Extract<PositionsReading, { hasKey: true }>,
  excluded: readonly string[] = [],
): PositionComparison {
  const books = "error" in app ? undefined : app;
  const account = "error" in exchange ? undefined : exchange;
  const held = [account, ...(books ?? [])].flatMap((it) => it?.positions ?? []);
  const symbols = [...new Set(held.map(({ symbol }) => toExchangeSymbol(symbol)))]
    .filter((symbol) => !excluded.some((it) => toExchangeSymbol(it) === symbol))
    .toSorted();
  return {
    at,
    isLive: books?.[1].isLive ?? null,
    positions: symbols
      .flatMap((symbol) => (["long", "short"] as const).map((side) => compareSide(symbol, side, books, account)))
      .filter((position) => position.app || position.exchange),
    // List unsettled orders even for excluded symbols, because the app placed them, not the operator.
    unsettled: (books?.[1].orders ?? [])
      .filter(({ ageMs }) => ageMs >= ORDER_UNSETTLED_AFTER_MS)
      .map((order) => ({ ...order, symbol: toExchangeSymbol(order.symbol) })),
    errors: { ...("error" in app && { app: app.error }), ...("error" in exchange && { exchange: exchange.error }) },
    ...("error" in exchange && exchange.rejected && { rejected: exchange.rejected }),
  };
}

function compareSide(
  symbol: string,
  side: Position["side"],
  books: readonly [AppTradingState, AppTradingState] | undefined,
  account: ExchangeAccount | undefined,
): ComparedPosition {
  const sum = (all: readonly Position[], isOwnSide: boolean): number =>
    all
      .filter((it) => toExchangeSymbol(it.symbol) === symbol && (it.side === side) === isOwnSide)
      .reduce((total, { size }) => total + size, 0);
  const offset = (all: readonly Position[]): number => (account?.isOneWay ? sum(all, false) : 0);
  const sizeOf = ({ positions }: AppTradingState | ExchangeAccount): number =>
    round(Math.max(0, sum(positions, true) - offset(positions)));
  if (!books || !account) {
    const [app, exchange] = [books?.[1], account].map((it) => (it ? sizeOf(it) : null));
    return { symbol, side, app, exchange, verdict: "unread" };
  }
  const [before, app, exchange] = [...books, account].map(sizeOf);
  const sizeInFlight = ({ orders }: AppTradingState): number => {
    const recent = orders.filter(({ ageMs }) => ageMs < ORDER_UNSETTLED_AFTER_MS);
    return sum(recent, true) + offset(recent);
  };
  // The app records an order before sending it, so the positions may differ by up to the size of in-flight orders.
  const margin = Math.max(...books.map(sizeInFlight));
  const isExplained =
    exchange >= round(Math.min(before, app) - margin) && exchange <= round(Math.max(before, app) + margin);
  const isStill = margin === 0 && before === app;
  return { symbol, side, app, exchange, verdict: !isExplained ? "differs" : isStill ? "equal" : "in-flight" };
}

export const formatPositionSize = (size: number): string => size.toFixed(9).replace(/\.?0+$/, "");

export function describePositionMismatch({ symbol, side, app, exchange }: ComparedPosition): string {
  return `${symbol} ${side} is ${formatPositionSize(exchange ?? 0)} at the exchange and ${formatPositionSize(app ?? 0)} in the app`;
}

export function describeUnsettledOrder({ kind, symbol, side, size, tradeId }: PendingOrder): string {
  return `the ${kind === "exit" ? "close" : "entry"} of trade ${tradeId} (${symbol} ${side} ${formatPositionSize(size)}) is unsettled`;
}
