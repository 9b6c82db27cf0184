/** Document operations available to a Convex function within its transaction. */
import type { StoredDocument } from "../values/document";
import type { ConvexObject } from "../values/value";

export interface IndexRange {
  readonly table: string;
  /** Required values of the index's leading fields. null also matches documents without the field. */
  readonly equal: readonly (readonly [field: string, value: string | null])[];
  /**
   * The next index field, which sorts the result, with inclusive bounds. If unset, the result is sorted by creation
   * time.
   */
  readonly by?: { readonly field: string; readonly from?: string; readonly to?: string };
  /** Sort direction. @default "asc" */
  readonly order?: "asc" | "desc";
  /** Maximum number of documents. @default unlimited */
  readonly limit?: number;
}

export interface DocumentReader {
  range(query: IndexRange): Promise<StoredDocument[]>;
  /** Yields a table's documents that match `equal`, oldest first. A missing table yields nothing. */
  scan(table: string, equal?: readonly (readonly [field: string, value: string])[]): AsyncIterable<StoredDocument>;
  get(table: string, id: string): Promise<StoredDocument | undefined>;
}

export interface DocumentWriter extends DocumentReader {
  insert(table: string, rows: readonly ConvexObject[]): Promise<StoredDocument[]>;
  patch(
    table: string,
    changes: readonly { readonly document: StoredDocument; readonly fields: ConvexObject }[],
  ): Promise<void>;
  remove(table: string, ids: readonly string[]): Promise<void>;
}
