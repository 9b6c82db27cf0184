/** Reads Convex's log of document changes (its streaming export), which shows every write, including in-place updates. */
import { z } from "zod";
import { request, UnexpectedResponse } from "../../scripts/systems/http";
import type { ConvexAdminAccess } from "../../scripts/systems/convex/access";

/**
 * Maximum pages per read of the change log, which constant writes could extend forever. A page has about 100 changes.
 */
const MAX_PAGES = 200;

const pageSchema = z.object({
  values: z.array(z.object({ _table: z.string() })),
  cursor: z.string(),
  hasMore: z.boolean(),
});

interface DocumentChanges {
  /** Names of the tables in which a document was inserted, updated or deleted. System tables are never listed. */
  readonly tables: readonly string[];
  /** The end of the log, as a timestamp in nanoseconds on the backend's clock. */
  readonly cursor: string;
}

/**
 * Reads the changes from a cursor to the end of the log.
 * @throws Error if the backend has no change log, no longer retains the cursor, or the end is not reached
 */
export async function readDocumentChanges(
  access: ConvexAdminAccess,
  since: string,
  signal?: AbortSignal,
): Promise<DocumentChanges> {
  const headers = { authorization: `Convex ${await access.adminKey()}` };
  const tables = new Set<string>();
  let cursor = since;
  for (let pages = 0; pages < MAX_PAGES; pages++) {
    const { status, text } = await request(`${access.address}/api/document_deltas?cursor=${cursor}`, {
      headers,
      signal,
    });
    if (status !== 200) throw new UnexpectedResponse(status, `the change log of ${access.side}'s Convex`);
    // Quote the cursor before parsing: it exceeds 2^53, and a rounded one would skip or repeat a change.
    const page = pageSchema.parse(JSON.parse(text.replace(/"cursor":(\d+)(?=[,}])/g, '"cursor":"$1"')));
    for (const { _table } of page.values) tables.add(_table);
    cursor = page.cursor;
    if (!page.hasMore) return { tables: [...tables].sort(), cursor };
  }
  throw new Error(`the change log of ${access.side}'s Convex has more than ${MAX_PAGES} pages of new changes`);
}
