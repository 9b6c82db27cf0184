/**
 * Closes ingestion runs that an import left marked as "running". Their worker no longer exists, but they block new runs
 * of the same source and feed until INGESTION_RUN_TIMEOUT_MIN (30 minutes) has elapsed. They are closed through the
 * app's own ingestion_runs:complete, with a summary that names the import.
 */
import type { Value } from "convex/values";
import type { ConvexInstance, ConvexDocument } from "../../systems/convex/instance";

export const INGESTION_RUNS_TABLE = "ingestion_runs";
/** The error_summary written to each run that the import closes. */
export const RUN_CLOSED_BY_IMPORT_ERROR_SUMMARY = "closed by data import";
/**
 * Status given to an ingestion run that an import closes. With "failed", the app would stop querying the exchange for
 * five minutes.
 */
export const ABANDONED_RUN_STATUS = "abandoned";
/** Fields that ingestion_runs:complete sets to null unless they are passed. */
export const OPTIONAL_RUN_FIELDS = ["coverage_pct", "missing_fields_count", "parse_confidence"] as const;

export interface ClosedIngestionRuns {
  readonly closed: number;
  /** The `_id`s of runs that could not be closed, because they lack the `id` field by which the app finds a run. */
  readonly withoutId: readonly string[];
}

/**
 * Marks every running ingestion run as abandoned.
 * @throws ConvexFailure "no-function" if there are runs to close and the app's functions are not deployed
 */
export async function closeRunningIngestionRuns(instance: ConvexInstance): Promise<ClosedIngestionRuns> {
  const running: ConvexDocument[] = [];
  if (!(await instance.tables()).includes(INGESTION_RUNS_TABLE)) return { closed: 0, withoutId: [] };
  for await (const row of instance.documents(INGESTION_RUNS_TABLE, "desc"))
    if (row.status === "running" && (row.finished_at ?? null) === null) running.push(row);
  const withoutId = running.filter(({ id }) => typeof id !== "string").map(({ _id }) => String(_id));
  let closed = 0;
  for (const row of running) {
    if (typeof row.id !== "string") continue;
    const done = await instance.call("mutation", "ingestion_runs:complete", {
      id: row.id,
      status: ABANDONED_RUN_STATUS,
      new_count: Number(row.new_count ?? 0),
      updated_count: Number(row.updated_count ?? 0),
      error_count: Number(row.error_count ?? 0),
      error_summary: RUN_CLOSED_BY_IMPORT_ERROR_SUMMARY,
      ...Object.fromEntries(
        OPTIONAL_RUN_FIELDS.flatMap((name): [string, Value][] =>
          typeof row[name] === "number" ? [[name, row[name]]] : [],
        ),
      ),
    });
    if (done !== null) closed++;
  }
  return { closed, withoutId };
}

export function formatClosedRuns({ closed, withoutId }: ClosedIngestionRuns): string {
  const left =
    withoutId.length > 0
      ? `\n${withoutId.length} runs stay open, because they have no id that the app can close them by: ${withoutId.slice(0, 5).join(", ")}`
      : "";
  if (closed === 0 && left === "") return "No ingestion run had to be closed.";
  return `Ingestion runs closed: ${closed}. They were still marked as running ("${RUN_CLOSED_BY_IMPORT_ERROR_SUMMARY}").${left}`;
}
