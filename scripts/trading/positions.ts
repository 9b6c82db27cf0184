/** Compares the app's positions with the exchange's for `trading status`, `trading resume` and `status`. */
import { isStoredInPostgres, POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import {
  comparePositions,
  describePositionMismatch,
  describeUnsettledOrder,
  formatPositionSize,
  RECONCILE_RUNBOOK_PATH,
  EXCHANGE_REJECTION_FIX_HINTS,
  type PositionComparison,
} from "../../runtime/shared/position-comparison";
import { formatDuration, formatTable } from "../command/format";
import { readPositions, readPositionsUsingLegacyDatabase } from "../systems/app/positions";
import type { Connection } from "../systems/connection";
import { createConsulHaltStore } from "./halt-store";
import { firstErrorLine } from "./first-error-line";
import { quoteValue } from "../command/plain-text";

/** The app's positions compared with the exchange's, or the reason why the comparison was skipped or failed. */
export type PositionsStatus = PositionComparison | { readonly skipped: string } | { readonly error: string };

export interface PositionReconciliationProblem {
  /** IDs of the guardian's page for this fault, or of the conditions within that page. */
  readonly pages: readonly string[];
  readonly what: string;
  readonly help: string;
}

const MAX_LISTED_ORDERS = 10;

/**
 * Compares the app's positions with the exchange's. Returns errors instead of throwing.
 * @param beforeMove what to do while the data is not migrated yet: read the legacy host's database over SSH, or skip
 * the comparison
 */
export async function readPositionsStatus(
  connection: Connection,
  beforeMove: "read-legacy" | "skip",
): Promise<PositionsStatus> {
  const { positions, tuning } = connection.env;
  if (positions?.compare === false) return { skipped: "positions.compare is false" };
  if (!isStoredInPostgres(tuning.api, POSTGRES_STORAGE_FLAGS.trading))
    return { skipped: "the app's settings turn its trading off" };
  try {
    const hasTrades = await holdsTrades(connection).catch((error: unknown) => ({
      error: `Consul cannot tell whether the data has moved (${firstErrorLine(error)})`,
    }));
    if (!hasTrades && beforeMove === "skip") return { skipped: "the trades are in legacy's database" };
    const reading = await (hasTrades ? readPositions : readPositionsUsingLegacyDatabase)(connection);
    if (!reading.hasKey) return { skipped: "the API has no exchange key" };
    const app = typeof hasTrades === "boolean" ? reading.app : hasTrades;
    return comparePositions({ ...reading, app }, positions?.exclude);
  } catch (error) {
    return { error: firstErrorLine(error) };
  }
}

/** Returns whether the app stores its trades in the platform's database, rather than in the legacy host's. */
async function holdsTrades(connection: Connection): Promise<boolean> {
  const store = createConsulHaltStore(connection);
  return connection.env.legacy.retired || (await store.read()).dataMoved || (await store.readTraffic()) === "nomad";
}

/** Lists what the operator must fix: position mismatches, unsettled orders, and API access that the exchange denies. */
export function findPositionReconciliationProblems(status: PositionsStatus): PositionReconciliationProblem[] {
  if (!("positions" in status)) return [];
  const { positions, unsettled, rejected, errors } = status;
  const toProblem = (what: string, keys: readonly string[]): PositionReconciliationProblem => ({
    pages: keys.map((key) => `positions:books:${key}`),
    what,
    help: `follow ${RECONCILE_RUNBOOK_PATH}`,
  });
  const orderKeys = unsettled.map(({ symbol, kind, tradeId }) => `order:${symbol}:${kind}:${tradeId}`);
  const more = orderKeys.slice(MAX_LISTED_ORDERS);
  const differences = [
    ...positions
      .filter(({ verdict }) => verdict === "differs")
      .map((it) => toProblem(describePositionMismatch(it), [`${it.symbol}:${it.side}`])),
    ...unsettled.slice(0, MAX_LISTED_ORDERS).map((it, n) => toProblem(describeUnsettledOrder(it), [orderKeys[n]])),
    ...(more.length > 0 ? [toProblem(`${more.length} newer orders are unsettled too (see --json)`, more)] : []),
  ];
  if (!rejected) return differences;
  const what = `the exchange rejects the API's ${rejected} (${errors.exchange})`;
  return [...differences, { pages: [`positions:${rejected}`], what, help: EXCHANGE_REJECTION_FIX_HINTS[rejected] }];
}

/** Returns a message for each failed read of the positions, except when the exchange denied the app's API access. */
export function listPositionReadErrors(status: PositionsStatus): string[] {
  if ("skipped" in status) return [];
  if ("error" in status) return [`the positions could not be read: ${status.error}`];
  const { app, exchange } = status.errors;
  return [
    ...(app ? [`the app's positions could not be read: ${app}`] : []),
    ...(exchange && !status.rejected ? [`the exchange's positions could not be read: ${exchange}`] : []),
  ];
}

/** Formats a table of the app's and the exchange's positions, headed by whether they match and when they were read. */
export function formatPositionTable(status: PositionsStatus, now: Date): string[] {
  if ("skipped" in status) return [`Positions are not compared, because ${status.skipped}.`];
  if ("error" in status) return ["Positions are UNKNOWN."];
  const { at, positions } = status;
  const formatSide = (size: number | null): string => (size === null ? "not read" : formatPositionSize(size));
  const remarks = { equal: "", unread: "", "in-flight": "an order is in flight", differs: "DIFFERS" };
  const rows = positions.map((it) => [
    it.symbol,
    it.side,
    ...[it.app, it.exchange].map(formatSide),
    remarks[it.verdict],
  ]);
  return [
    `Positions ${summarize(status)}, read ${formatDuration(Math.max(0, +now - at))} ago.`,
    ...(rows.length > 0 ? formatTable([["symbol", "side", "app", "exchange", ""], ...rows]) : []),
  ];
}

function summarize({ positions, unsettled, errors }: PositionComparison): string {
  const has = (wanted: string): boolean => positions.some(({ verdict }) => verdict === wanted);
  if (errors.app || errors.exchange) return "are NOT COMPARED";
  if (has("differs")) return "DIFFER from the exchange's";
  if (unsettled.length > 0) return "are UNSETTLED";
  if (has("in-flight")) return "are changing";
  return positions.length > 0 ? "equal the exchange's" : "are flat in the app and at the exchange";
}

/** Formats the table of positions, followed by any mismatches, read errors and their fixes. */
export function formatPositions(status: PositionsStatus, now: Date): string[] {
  const faults = findPositionReconciliationProblems(status);
  const sentences = [...faults.map(({ what }) => what), ...listPositionReadErrors(status)];
  return [
    ...formatPositionTable(status, now),
    ...sentences.map((text) => quoteValue(text[0].toUpperCase() + text.slice(1))),
    ...new Set(faults.map(({ help }) => `Fix: ${help}`)),
  ];
}
