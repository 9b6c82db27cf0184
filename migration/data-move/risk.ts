/** Assesses the risks of a data move: open positions, gaps in market data, and rows that the app ignores. */
import { REPLACED_CONVEX_TABLES } from "./replaced-tables";
import { FEED_NAMES, FEED_DEFINITIONS } from "../../contracts/markets";
import { errorMessage, pluralize } from "../../scripts/command/format";
import type { LegacyApi, LivePosition } from "../systems/legacy-api";

/** Maximum number of open positions to list, so that the halt announcement fits the length limits of chat services. */
const MAX_LISTED_POSITIONS = 10;

export interface TradingHaltRisk {
  /** The open trading positions; null if they could not be read, for the reason in `positionsError`. */
  readonly positions: readonly LivePosition[] | null;
  readonly positionsError?: string;
  /** The market data feeds that cannot be backfilled from the exchange, so their rows during the halt are lost. */
  readonly lostFeeds: readonly string[];
}

export async function assessTradingHaltRisk(api: LegacyApi, appCannotTrade: boolean): Promise<TradingHaltRisk> {
  const lostFeeds = FEED_NAMES.filter((feed) => !FEED_DEFINITIONS[feed].past);
  try {
    const positions = await api.livePositions();
    // The app returns no positions when its database fails. Read the kill switch, which is in the same database, to
    // detect that failure.
    if (!appCannotTrade) await api.killSwitch();
    return { positions, lostFeeds };
  } catch (error) {
    return { positions: null, positionsError: errorMessage(error), lostFeeds };
  }
}

export function describeTradingHaltRisk({ positions, positionsError, lostFeeds }: TradingHaltRisk): string[] {
  const lost = `Not recorded during the halt, and not available afterwards: ${lostFeeds.join(", ")}.`;
  if (positions?.length === 0) return ["The app lists no open live position. Check the exchange too.", lost];
  const listed = positions
    ?.slice(0, MAX_LISTED_POSITIONS)
    .map(({ instrument, side, size }) => `${instrument} ${side} ${size}`);
  return [
    positions
      ? `Warning: ${pluralize(positions.length, "open live position")}: ${listed!.join(", ")}${positions.length > MAX_LISTED_POSITIONS ? " and more" : ""}.`
      : `Warning: the open live positions could not be read: ${positionsError}.`,
    "The app sets no stop orders, and cannot close a position while trading is halted. Fix: close the open positions first, or set stop orders at the exchange.",
    lost,
  ];
}

/**
 * Row counts of the Convex tables that the app no longer reads, grouped by the `TIMESCALE_*` flag that replaces them.
 */
export type ObsoleteConvexTableRowCounts = Readonly<Record<string, Readonly<Record<string, number>>>>;

export function countObsoleteConvexTableRows(
  counts: ReadonlyMap<string, number>,
  switchesOn: readonly string[],
): ObsoleteConvexTableRowCounts {
  return Object.fromEntries(
    Object.entries(REPLACED_CONVEX_TABLES).flatMap(([key, tables]) => {
      const unread = [...counts].filter(([table]) => tables.includes(table));
      return switchesOn.includes(key) && unread.length > 0 ? [[key, Object.fromEntries(unread)]] : [];
    }),
  );
}

export function describeObsoleteConvexTableRows(unread: ObsoleteConvexTableRowCounts): string[] {
  return Object.entries(unread).map(([key, tables]) => {
    const counts = Object.entries(tables).map(
      ([table, rows]) => `${table} ${rows}${table === "trades" ? " (except for statistics)" : ""}`,
    );
    return `With ${key} on, the app does not read these rows in Convex, and the move does not copy them to Postgres: ${counts.join(", ")}`;
  });
}
