/** HTTP client for Convex, and table operations like those of the app's repositories. */

export interface BackendStore {
  /** @throws Error if Convex is unreachable or the function fails */
  query<T>(path: string, args: object): Promise<T>;
  /** @throws Error if Convex is unreachable or the function fails */
  mutation<T>(path: string, args: object): Promise<T>;
}

export type StoredRow = Readonly<Record<string, unknown>>;

/** Request timeout, far above any normal call. Without it, a hung Convex would block every caller. */
const TIMEOUT_MS = 15_000;

export class ConvexStore implements BackendStore {
  constructor(
    private readonly url: string,
    private readonly fetcher: typeof fetch = fetch,
  ) {}

  query<T>(path: string, args: object): Promise<T> {
    return this.call("query", path, args);
  }

  mutation<T>(path: string, args: object): Promise<T> {
    return this.call("mutation", path, args);
  }

  private async call<T>(kind: "query" | "mutation", path: string, args: object): Promise<T> {
    const response = await this.fetcher(`${this.url}/api/${kind}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ path, args, format: "json" }),
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`Convex answered ${response.status} to ${path}: ${text.slice(0, 200)}`);
    const answer = JSON.parse(text) as { readonly status: string; readonly value?: T; readonly errorMessage?: string };
    if (answer.status !== "success")
      throw new Error(`Convex refused ${path}: ${answer.errorMessage ?? "without a reason"}`);
    return answer.value as T;
  }
}

export interface RowFilter {
  readonly field: string;
  readonly op: "eq" | "in" | "gte" | "lte" | "ilike" | "is";
  readonly value: unknown;
}

export const equalsFilter = (field: string, value: unknown): RowFilter => ({ field, op: "eq", value });

/** Queries a table's rows, newest first if `newestBy` names a timestamp field. */
export async function queryRows(
  store: BackendStore,
  table: string,
  options: { readonly filters?: readonly RowFilter[]; readonly newestBy?: string; readonly limit?: number } = {},
): Promise<StoredRow[]> {
  const { filters = [], newestBy, limit } = options;
  const { data } = await store.query<{ data: StoredRow[] }>("data:query", {
    table,
    filters,
    ...(newestBy ? { order: { field: newestBy, direction: "desc" } } : {}),
    ...(limit === undefined ? {} : { limit }),
  });
  return data;
}

/** Inserts one row and returns it, including the fields that the store generated. */
export async function insertRow(store: BackendStore, table: string, row: object): Promise<StoredRow> {
  const { data } = await store.mutation<{ data: StoredRow[] }>("data:write", { table, action: "insert", payload: row });
  return data[0];
}

/** Updates the rows that match the filters, and returns them. */
export async function updateRows(
  store: BackendStore,
  table: string,
  filters: readonly RowFilter[],
  changes: object,
): Promise<StoredRow[]> {
  const { data } = await store.mutation<{ data: StoredRow[] }>("data:write", {
    table,
    action: "update",
    filters,
    payload: changes,
  });
  return data;
}

/** Inserts rows, or updates existing rows that have the same values in the `onConflict` fields. */
export async function upsertRows(
  store: BackendStore,
  table: string,
  payload: readonly object[],
  onConflict: readonly string[],
): Promise<void> {
  await store.mutation("data:write", { table, action: "upsert", payload, onConflict, select: ["id"] });
}
