/** Reads a running Convex: its tables, their documents, and the indexes that a deploy would change. */
import type { Value } from "convex/values";
import { Duration } from "../../../contracts/units";
import { ConvexApi, ConvexFailure, isResponseTooLarge } from "./api";

export type ConvexDocument = Readonly<Record<string, Value | undefined>>;

/**
 * Time to wait for table counts. After starting, a backend first counts its tables, which takes a minute for millions
 * of rows.
 */
const TABLE_SUMMARIES_TIMEOUT = Duration.minutes(3);
/** Documents requested per page. Convex reads at most 5 MB per page, so an oversized page is retried with fewer. */
const PAGE_ROWS = 1_000;

export class ConvexInstance extends ConvexApi {
  /** Returns the sorted table names, excluding system tables. Includes schema tables that have no rows yet. */
  async tables(): Promise<string[]> {
    const { page } = (await this.system("_system/cli/tables:default", {
      paginationOpts: { cursor: null, numItems: 10_000 },
    })) as unknown as { page: readonly { readonly name: string }[] };
    return page.map(({ name }) => name).sort();
  }

  /** Returns a table's document count, waiting if the backend has not counted its tables yet. */
  async count(table: string): Promise<number> {
    const deadline = Date.now() + (this.options.summariesTimeout ?? TABLE_SUMMARIES_TIMEOUT).milliseconds;
    const isCounting = ({ message }: Error): boolean => /TableSummariesUnavailable|table summaries/i.test(message);
    return this.retry(
      () => this.system("_system/cli/tableSize:default", { tableName: table }),
      (error) => isCounting(error) && Date.now() < deadline,
    ).then(Number, (error: Error) => {
      if (!isCounting(error)) throw error;
      throw new ConvexFailure(
        "unavailable",
        `Convex of ${this.access.side} has not counted its tables after ` +
          `${this.options.summariesTimeout ?? TABLE_SUMMARIES_TIMEOUT} (TableSummariesUnavailable): ` +
          `it does so after each start; see ${this.access.log ?? "its log"}, and try again`,
      );
    });
  }

  /** Returns the document count of every table, including empty ones. */
  async counts(): Promise<ReadonlyMap<string, number>> {
    const counts = new Map<string, number>();
    for (const table of await this.tables()) counts.set(table, await this.count(table));
    return counts;
  }

  /**
   * Yields a table's documents in order of creation time, fetching them page by page.
   * @param order
   * @default "asc"
   * @param pageRows page size; lower it to read only the first few.
   * @default 1000
   */
  async *documents(table: string, order: "asc" | "desc" = "asc", pageRows = PAGE_ROWS): AsyncGenerator<ConvexDocument> {
    let cursor: string | null = null;
    let numItems = pageRows;
    for (;;) {
      let response: {
        readonly page: readonly ConvexDocument[];
        readonly isDone: boolean;
        readonly continueCursor: string;
      };
      try {
        response = (await this.system("_system/cli/tableData:default", {
          table,
          order,
          paginationOpts: { cursor, numItems },
        })) as unknown as typeof response;
      } catch (error) {
        // Retry an oversized page with fewer rows: some tables have very large rows.
        if (!isResponseTooLarge(error) || numItems === 1) throw error;
        numItems = Math.max(1, Math.floor(numItems / 4));
        continue;
      }
      yield* response.page;
      if (response.isDone) return;
      cursor = response.continueCursor;
    }
  }

  /** Returns the indexes, as "table.name", that deploying the functions would add and remove. Changes nothing. */
  async evaluatePush(push: Readonly<Record<string, unknown>>): Promise<{ added: string[]; removed: string[] }> {
    const { schemaChange } = (await this.admin("/api/deploy2/evaluate_push", push)) as {
      schemaChange: { indexDiffs: Record<"", Record<"added_indexes" | "removed_indexes", { name: string }[]>> };
    };
    const { added_indexes: added, removed_indexes: removed } = schemaChange.indexDiffs[""];
    return { added: added.map(({ name }) => name), removed: removed.map(({ name }) => name) };
  }
}
