/** Pages once for each symbol in which the app's books differ from the exchange's, or have an unsettled order. */
import type { PendingOrder } from "../../contracts/positions";
import {
  describeDifference,
  describeUnsettledOrder,
  RECONCILE_RUNBOOK,
  toExchangeSymbol,
  type ComparedPosition,
  type PositionComparison,
} from "../shared/position-comparison";
import { isComplete } from "./position-readings";
import { joinFirst, type PositionAlertSender, type PositionState } from "./position-state";

/** How long a difference must last. The exchange's list of positions may lag behind a fill. */
const CONFIRM_AFTER_MS = 60_000;
const MAX_NAMED = { differences: 6, orders: 3, symbols: 12 };

const nameSide = ({ symbol, side }: ComparedPosition): string => `${symbol} ${side}`;
const symbolOf = (side: string): string => side.slice(0, side.lastIndexOf(" "));

export class BooksTracker {
  /** The sides that have differed since they were last equal, confirmed or not. */
  private readonly differing = new Map<string, { since: number; position: ComparedPosition }>();
  /** The unsettled orders in the last reading of the app's books. */
  private unsettled: readonly PendingOrder[] = [];

  constructor(
    private readonly state: PositionState,
    private readonly alert: PositionAlertSender,
  ) {}

  reset(): void {
    this.differing.clear();
    this.unsettled = [];
  }

  /** Removes excluded symbols from the page. They are absent from a comparison, which would pass for equal. */
  dropExcluded(exclude: readonly string[]): void {
    const page = this.state.books;
    const dropped = page?.sides.map(symbolOf).filter((it) => exclude.map(toExchangeSymbol).includes(it)) ?? [];
    if (!page || dropped.length === 0) return;
    page.sides = page.sides.filter((side) => !dropped.includes(symbolOf(side)));
    page.symbols = page.symbols.filter((symbol) => !dropped.includes(symbol));
    if (page.symbols.length === 0) delete this.state.books;
    const names = joinFirst([...new Set(dropped)], MAX_NAMED.symbols, ", ");
    this.alert("books", "info", `No longer compared: ${names}, which positions.exclude lists. It may still differ.`);
  }

  update(comparison: PositionComparison, at: number): void {
    const before = this.state.books;
    if (comparison.errors.app === undefined) this.unsettled = comparison.unsettled;
    const sides = isComplete(comparison) ? this.confirmDifferences(comparison, at) : (before?.sides ?? []);
    const mayStillDiffer = (symbol: string): boolean =>
      !isComplete(comparison) || [...this.differing.keys()].some((side) => symbolOf(side) === symbol);
    const found = [...sides.map(symbolOf), ...this.unsettled.map(({ symbol }) => symbol)];
    const symbols = [...new Set([...(before?.symbols.filter(mayStillDiffer) ?? []), ...found])].sort();
    if (symbols.length === 0) {
      delete this.state.books;
      if (!before) return;
      const names = joinFirst(before.symbols, MAX_NAMED.symbols, ", ");
      return this.alert("books", "info", `Resolved: no difference or unsettled order remains in ${names}.`);
    }
    const added = symbols.filter((symbol) => !before?.symbols.includes(symbol));
    const summary = this.describe(symbols, added) ?? before?.summary ?? "";
    this.state.books = { severity: "critical", summary, symbols, sides };
    if (added.length > 0) this.alert("books", "critical", summary);
  }

  /** Returns the sides with a confirmed difference. An order in flight changes nothing. */
  private confirmDifferences({ positions }: PositionComparison, at: number): string[] {
    const unequal = positions.filter(({ verdict }) => verdict !== "equal").map(nameSide);
    for (const side of this.differing.keys()) if (!unequal.includes(side)) this.differing.delete(side);
    const confirmed = new Set(this.state.books?.sides.filter((side) => unequal.includes(side)));
    for (const position of positions.filter(({ verdict }) => verdict === "differs")) {
      const side = nameSide(position);
      // A clock that steps back must not postpone the page.
      const since = Math.min(this.differing.get(side)?.since ?? at, at);
      this.differing.set(side, { since, position });
      if (at - since >= CONFIRM_AFTER_MS) confirmed.add(side);
    }
    return [...confirmed].sort();
  }

  /** Names the added symbols first. Returns undefined if this guardian has not seen the paged faults itself. */
  private describe(symbols: readonly string[], added: readonly string[]): string | undefined {
    const select = <Item extends { symbol: string }>(items: readonly Item[]): Item[] =>
      items
        .filter(({ symbol }) => symbols.includes(symbol))
        .sort((a, b) => Number(added.includes(b.symbol)) - Number(added.includes(a.symbol)));
    const differences = select([...this.differing.values()].map(({ position }) => position)).map(describeDifference);
    const orders = select(this.unsettled).map(describeUnsettledOrder);
    const faults = [joinFirst(differences, MAX_NAMED.differences, "; "), joinFirst(orders, MAX_NAMED.orders, "; ")];
    const text = faults.filter(Boolean).join("; ");
    return text ? `The app's books need reconciling with the exchange: ${text}. Fix: ${RECONCILE_RUNBOOK}` : undefined;
  }
}
