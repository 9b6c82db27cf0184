/** Doubles of the app's bingx_*.ts functions, which read and write the market data tables. */
import { parseDocumentFields } from "../values/document";
import type { StoredDocument } from "../values/document";
import type { DocumentWriter } from "../store/documents";
import type { ConvexObject, ConvexValue } from "../values/value";
import type { FunctionsByPath, MutationFunction, QueryFunction } from "./definition";
import { v, type ArgumentValidator } from "./validate";

interface FeedTableDefinition {
  readonly table: string;
  /** Leading fields of the table's index, in order. Rows with equal values in them form a group. */
  readonly group: readonly string[];
  /** Last field of the table's index: a timestamp or a trade id. */
  readonly last: string;
  /** Additional primary key columns in the app's Postgres table. @default none */
  readonly also?: readonly string[];
  readonly row: Readonly<Record<string, ArgumentValidator>>;
}

const timestampValidators = { created_at: v.optional(v.string), updated_at: v.optional(v.string) };
const commonValidators = { source: v.optional(v.nullable(v.string)), ...timestampValidators };
const optionalNumber = v.optional(v.nullable(v.number));

const candles: FeedTableDefinition = {
  table: "bingx_candles",
  group: ["pair", "interval"],
  last: "open_time",
  row: {
    pair: v.string,
    interval: v.string,
    open_time: v.string,
    close_time: v.string,
    open: v.number,
    high: v.number,
    low: v.number,
    close: v.number,
    volume: v.number,
    quote_volume: optionalNumber,
    source: v.optional(v.string),
    id: v.optional(v.string),
    ...timestampValidators,
  },
};
const defineSnapshotFeed = (table: string, columns: FeedTableDefinition["row"]): FeedTableDefinition => ({
  table,
  group: ["pair"],
  last: "captured_at",
  row: { pair: v.string, captured_at: v.string, ...columns, ...commonValidators },
});
const tickers = defineSnapshotFeed("bingx_tickers", {
  last_price: v.number,
  volume_24h: optionalNumber,
  price_change_24h: optionalNumber,
});
const markIndex = defineSnapshotFeed("bingx_mark_index_prices", { mark_price: v.number, index_price: v.number });
const openInterest = defineSnapshotFeed("bingx_open_interest", { open_interest: v.number });
const orderbook: FeedTableDefinition = {
  ...defineSnapshotFeed("bingx_orderbook_snapshots", { depth_level: v.number, bids: v.any, asks: v.any }),
  also: ["depth_level"],
};
const funding: FeedTableDefinition = {
  table: "bingx_funding_rates",
  group: ["pair"],
  last: "funding_time",
  row: { pair: v.string, funding_time: v.string, funding_rate: v.number, ...commonValidators },
};
const trades: FeedTableDefinition = {
  table: "bingx_trades",
  group: ["pair"],
  last: "trade_id",
  row: {
    pair: v.string,
    trade_id: v.string,
    price: v.number,
    quantity: v.number,
    side: v.string,
    executed_at: v.string,
    ...commonValidators,
  },
};

export const FEED_TABLES: readonly FeedTableDefinition[] = [
  candles,
  tickers,
  markIndex,
  openInterest,
  orderbook,
  funding,
  trades,
];

/**
 * Returns the stored documents that `rows` may overwrite, by scanning one index range. The rows must differ in no index
 * field but the last (`feed.last`), which is also the key of the result.
 */
async function findExistingDocuments(
  db: DocumentWriter,
  feed: FeedTableDefinition,
  rows: readonly ConvexObject[],
): Promise<Map<string, StoredDocument>> {
  const keys = rows.map((row) => row[feed.last] as string).sort();
  const documents = await db.range({
    table: feed.table,
    equal: feed.group.map((field) => [field, rows[0][field] as string] as const),
    by: { field: feed.last, from: keys[0], to: keys[keys.length - 1] },
  });
  return new Map(documents.map((document) => [parseDocumentFields(document)[feed.last] as string, document]));
}

function upsertBatch(feed: FeedTableDefinition): MutationFunction {
  return {
    kind: "mutation",
    args: { rows: v.array(v.object(feed.row)) },
    tables: () => [feed.table],
    async run(db, args) {
      const now = new Date().toISOString();
      const keyed = new Map(
        (args.rows as ConvexObject[]).map((row) => [
          JSON.stringify([...feed.group, feed.last].map((field) => row[field])),
          row,
        ]),
      );
      const groups = new Map<string, ConvexObject[]>();
      for (const row of keyed.values()) {
        const key = JSON.stringify(feed.group.map((field) => row[field]));
        groups.set(key, [...(groups.get(key) ?? []), row]);
      }
      const results: ConvexValue[] = [];
      const inserted: ConvexObject[] = [];
      const changed: { document: StoredDocument; fields: ConvexObject }[] = [];
      for (const rows of groups.values()) {
        const found = await findExistingDocuments(db, feed, rows);
        for (const row of rows) {
          const document = found.get(row[feed.last] as string);
          if (document) {
            const fields = { ...row, updated_at: row.updated_at ?? now };
            changed.push({ document, fields });
            results.push({ ...parseDocumentFields(document), ...fields });
          } else {
            const fields = { ...row, created_at: row.created_at ?? now, updated_at: row.updated_at ?? now };
            inserted.push(fields);
            results.push(fields);
          }
        }
      }
      await db.insert(feed.table, inserted);
      await db.patch(feed.table, changed);
      return results;
    },
  };
}

const rangeArguments = { start: v.optional(v.string), end: v.optional(v.string), limit: v.optional(v.number) };

function indexRangeFromArgs(feed: FeedTableDefinition, args: ConvexObject) {
  return {
    table: feed.table,
    equal: feed.group.map((field) => [field, args[field] as string] as const),
    // As in the app, an empty string means no bound.
    by: {
      field: feed.last,
      from: (args.start as string | undefined) || undefined,
      to: (args.end as string | undefined) || undefined,
    },
    limit: args.limit as number | undefined,
  };
}

const groupArguments = (feed: FeedTableDefinition) => Object.fromEntries(feed.group.map((field) => [field, v.string]));

function listByRange(feed: FeedTableDefinition): QueryFunction {
  return {
    kind: "query",
    args: { ...groupArguments(feed), ...rangeArguments, order: v.optional(v.literal("asc", "desc")) },
    run: async (db, args) =>
      (await db.range({ ...indexRangeFromArgs(feed, args), order: args.order === "desc" ? "desc" : "asc" })).map(
        parseDocumentFields,
      ),
  };
}

/** Builds a query that returns a pair's lowest ("asc") or highest ("desc") value of an indexed timestamp field. */
function boundaryTimeQuery(table: string, field: string, order: "asc" | "desc"): QueryFunction {
  return {
    kind: "query",
    args: { pair: v.string },
    async run(db, args) {
      const [document] = await db.range({
        table,
        equal: [["pair", args.pair as string]],
        by: { field },
        order,
        limit: 1,
      });
      return document ? (parseDocumentFields(document)[field] ?? null) : null;
    },
  };
}

const listOpenTimes: QueryFunction = {
  kind: "query",
  args: { ...groupArguments(candles), ...rangeArguments },
  run: async (db, args) =>
    (await db.range(indexRangeFromArgs(candles, args)))
      .map((document) => parseDocumentFields(document).open_time ?? null)
      .filter(Boolean),
};

const latestSnapshot: QueryFunction = {
  kind: "query",
  args: { pair: v.string },
  async run(db, args) {
    const [document] = await db.range({
      table: markIndex.table,
      equal: [["pair", args.pair as string]],
      by: { field: "captured_at" },
      order: "desc",
      limit: 1,
    });
    if (!document) return null;
    const { mark_price, index_price, captured_at } = parseDocumentFields(document);
    return { mark_price, index_price, captured_at };
  },
};

const insertOne: MutationFunction = {
  kind: "mutation",
  args: { row: v.object(orderbook.row) },
  tables: () => [orderbook.table],
  async run(db, args) {
    const now = new Date().toISOString();
    const row = args.row as ConvexObject;
    const fields = { ...row, created_at: row.created_at ?? now, updated_at: row.updated_at ?? now };
    await db.insert(orderbook.table, [fields]);
    return fields;
  },
};

function standardFeedFunctions(feed: FeedTableDefinition): FunctionsByPath {
  return {
    [`${feed.table}:upsertBatch`]: upsertBatch(feed),
    [`${feed.table}:latestTime`]: boundaryTimeQuery(feed.table, feed.last, "desc"),
    [`${feed.table}:listByRange`]: listByRange(feed),
  };
}

export const FEED_FUNCTIONS: FunctionsByPath = {
  "bingx_candles:upsertBatch": upsertBatch(candles),
  "bingx_candles:listByRange": listByRange(candles),
  "bingx_candles:listOpenTimesByRange": listOpenTimes,
  ...standardFeedFunctions(tickers),
  ...standardFeedFunctions(markIndex),
  "bingx_mark_index_prices:latestSnapshot": latestSnapshot,
  ...standardFeedFunctions(openInterest),
  ...standardFeedFunctions(funding),
  "bingx_funding_rates:earliestTime": boundaryTimeQuery(funding.table, funding.last, "asc"),
  "bingx_trades:upsertBatch": upsertBatch(trades),
  "bingx_trades:latestTime": boundaryTimeQuery(trades.table, "executed_at", "desc"),
  "bingx_orderbook_snapshots:insertOne": insertOne,
  "bingx_orderbook_snapshots:latestTime": boundaryTimeQuery(orderbook.table, "captured_at", "desc"),
};
