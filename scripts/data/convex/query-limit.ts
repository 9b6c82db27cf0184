/** A Convex on SQLite loads a whole table to serve one page, and serves nothing else meanwhile. */
import type { ConvexInstance } from "../../systems/convex/instance";

/** Rows that load without delaying a trading app, and well within a query's 15 s. */
const MAX_ROWS = { estimate: 10_000, verification: 200_000 } as const;

/** A backend that cannot be inspected may be on SQLite. */
export async function isTooLargeToQuery(
  { access }: Pick<ConvexInstance, "access">,
  rows: number,
  purpose: keyof typeof MAX_ROWS,
): Promise<boolean> {
  if (rows <= MAX_ROWS[purpose] || !access.inspectBackend) return false;
  return (await access.inspectBackend().catch(() => undefined))?.store !== "server";
}
