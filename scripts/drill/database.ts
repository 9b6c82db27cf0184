/** Counts the duplicate ingestion runs and rows that workers wrote to the database during a case. */
import { z } from "zod";
import { FEEDS } from "../../contracts/markets";
import { Duration } from "../../contracts/units";
import { duplicateRows, duplicateRuns, type IngestionRun } from "../../lab/doubles/backend/count";
import { requireJson } from "../systems/http";
import type { Duplicates } from "./result";
import { callFunction } from "../systems/convex/functions";

/** `source_id` of ingestion runs that the API's test double starts. They are not attributed to a worker. */
const BACKFILL_SOURCE = "manual";

const runSchema = z.object({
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
const BOOK_KEY = ["pair", "captured_at", "source"] as const;
const bookSchema = z.object({ pair: z.string(), captured_at: z.string(), source: z.string() });
const answerSchema = <T extends z.ZodType>(row: T) =>
  z.object({ status: z.literal("success"), value: z.object({ data: z.array(row) }) });

/** Query timeout. It allows for a full scan of a table that a long drill has filled. */
const ANSWER_TIMEOUT = Duration.seconds(60);
/**
 * Upper bound on the test double's ingestion runs. The query looks back this far to include one that began before the
 * case.
 */
const RUN_LASTS = Duration.seconds(15);

export interface CountWindow {
  /** Start of the window, in epoch milliseconds like `to`. */
  readonly from: number;
  readonly to: number;
  /**
   * Workers that ticked during the case. Only their runs count, because an earlier worker with a shifted clock may have
   * left runs dated in the future.
   */
  readonly instances: ReadonlySet<string>;
}

export interface Counted extends Pick<Duplicates, "runs" | "rows"> {
  /** The worker instance that wrote each ingestion run. */
  readonly runWriters: readonly string[];
}

export class DatabaseRecord {
  constructor(private readonly convex: string) {}

  async count({ from, to, instances }: CountWindow): Promise<Counted> {
    const iso = (ms: number): string => new Date(ms).toISOString();
    const [runs, books] = await Promise.all([
      this.query("ingestion_runs", runSchema, [
        { field: "source_type", op: "eq", value: "bingx" },
        { field: "started_at", op: "gte", value: iso(from - RUN_LASTS.milliseconds) },
      ]),
      this.query(
        FEEDS.orderbook,
        bookSchema,
        [
          { field: "captured_at", op: "gte", value: iso(from) },
          { field: "captured_at", op: "lte", value: iso(to) },
        ],
        BOOK_KEY,
      ),
    ]);
    return {
      runs: countRuns(runs, instances),
      rows: duplicateRows(books, BOOK_KEY).length,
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
    const answer = await callFunction(this.convex, "query", "data:query", args, { responseTimeout: ANSWER_TIMEOUT });
    return answerSchema(row).parse(requireJson(answer, what)).value.data;
  }
}

export function countRuns(runs: readonly IngestionRun[], instances: ReadonlySet<string>): number {
  return duplicateRuns(
    runs.filter(({ source_id, instance }) => source_id !== BACKFILL_SOURCE && instances.has(instance ?? "")),
  ).length;
}
