/** Counts the duplicate ingestion runs and rows that workers wrote to the database during a case. */
import { z } from "zod";
import { TABLE_NAME_BY_FEED } from "../../contracts/markets";
import { Duration } from "../../contracts/units";
import { findDuplicateRows, findDuplicateIngestionRuns, type IngestionRun } from "../doubles/backend/ingestion-faults";
import { requireJson } from "../../scripts/systems/http";
import type { DuplicateWorkCounts } from "./result";
import { callFunction } from "../../scripts/systems/convex/functions";

/** `source_id` of the ingestion runs that the API's test double starts. These runs are not attributed to a worker. */
const BACKFILL_SOURCE = "manual";

const ingestionRunSchema = z.object({
  id: z.string().optional(),
  source_type: z.string(),
  source_id: z.string().nullish(),
  feed: z.string().nullish(),
  pair: z.string().nullish(),
  status: z.string().optional(),
  started_at: z.string(),
  finished_at: z.string().nullish(),
  instance: z.string().optional(),
  last_tick_at: z.string().nullish(),
  max_pause_ms: z.number().optional(),
  waiting: z.object({ instance: z.string(), from: z.string(), to: z.string() }).optional(),
});
/**
 * Columns that identify an order book row. One worker may write the same book from both REST and the stream, so only a
 * duplicate from the same source indicates two workers.
 */
const ORDER_BOOK_KEY = ["pair", "captured_at", "source"] as const;
const orderBookSchema = z.object({ pair: z.string(), captured_at: z.string(), source: z.string() });
const queryResponseSchema = <T extends z.ZodType>(row: T) =>
  z.object({ status: z.literal("success"), value: z.object({ data: z.array(row) }) });

/** Query timeout. It allows for a full scan of a table that a long drill has filled. */
const QUERY_TIMEOUT = Duration.seconds(60);
/**
 * Longest duration of an ingestion run of the worker's test double. The duplicate query looks back this far, to include
 * a run that began before the drill case.
 */
const MAX_INGESTION_RUN_DURATION = Duration.seconds(15);

interface DuplicateQueryFilter {
  /** Start of the time range in which duplicates are counted. Like `to`, it is in epoch milliseconds. */
  readonly from: number;
  readonly to: number;
  /**
   * Worker instances that ran during the drill case. Only their ingestion runs count, because an earlier worker with a
   * shifted clock may have left some dated in the future.
   */
  readonly instances: ReadonlySet<string>;
}

interface DatabaseDuplicates extends Pick<DuplicateWorkCounts, "runs" | "rows"> {
  /** The worker instance that wrote each ingestion run. */
  readonly runWriters: readonly string[];
}

export class DuplicateRowCounter {
  constructor(private readonly convex: string) {}

  async count({ from, to, instances }: DuplicateQueryFilter): Promise<DatabaseDuplicates> {
    const iso = (ms: number): string => new Date(ms).toISOString();
    const [runs, books] = await Promise.all([
      this.query("ingestion_runs", ingestionRunSchema, [
        { field: "source_type", op: "eq", value: "bingx" },
        { field: "started_at", op: "gte", value: iso(from - MAX_INGESTION_RUN_DURATION.milliseconds) },
      ]),
      this.query(
        TABLE_NAME_BY_FEED.orderbook,
        orderBookSchema,
        [
          { field: "captured_at", op: "gte", value: iso(from) },
          { field: "captured_at", op: "lte", value: iso(to) },
        ],
        ORDER_BOOK_KEY,
      ),
    ]);
    return {
      runs: countDuplicateIngestionRuns(runs, instances),
      rows: findDuplicateRows(books, ORDER_BOOK_KEY).length,
      runWriters: runs.flatMap(({ source_id, instance }) =>
        source_id !== BACKFILL_SOURCE && instance ? [instance] : [],
      ),
    };
  }

  private async query<T extends z.ZodType>(
    table: string,
    row: T,
    filters: readonly object[],
    select?: readonly string[],
  ): Promise<z.output<T>[]> {
    const what = `the database's table ${table}`;
    const args = { table, filters, select };
    const answer = await callFunction(this.convex, "query", "data:query", args, { responseTimeout: QUERY_TIMEOUT });
    return queryResponseSchema(row).parse(requireJson(answer, what)).value.data;
  }
}

export function countDuplicateIngestionRuns(runs: readonly IngestionRun[], instances: ReadonlySet<string>): number {
  return findDuplicateIngestionRuns(
    runs.filter(({ source_id, instance }) => source_id !== BACKFILL_SOURCE && instances.has(instance ?? "")),
  ).length;
}
