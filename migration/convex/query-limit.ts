/** Limits queries of large tables: a Convex on SQLite loads a whole table for each page, and blocks meanwhile. */
import type { ConvexTransferClient } from "../systems/convex-transfer";

/**
 * Maximum rows of a table that may be queried on a SQLite-backed Convex, by purpose. A size estimate must not delay the
 * running app, and a verification must stay well within Convex's 15 s query limit.
 */
const MAX_ROWS = { estimate: 10_000, verification: 200_000 } as const;

/**
 * Returns whether a table is too large to query safely. A backend that cannot be inspected is assumed to use SQLite.
 */
export async function isTooLargeToQuery(
  { access }: Pick<ConvexTransferClient, "access">,
  rows: number,
  purpose: keyof typeof MAX_ROWS,
): Promise<boolean> {
  if (rows <= MAX_ROWS[purpose] || !access.inspectBackend) return false;
  return (await access.inspectBackend().catch(() => undefined))?.store !== "server";
}
