/** Reads and releases the app's ingest locks through its own Convex functions. A lock is an unfinished ingestion run. */
import { sendHttpRequest, tryParseJson } from "./http";

/** A row of the app's `ingestion_runs` table. */
export interface IngestLock {
  id: string;
  source_type: string;
  source_id?: string | null;
  feed?: string | null;
  status: string;
  trigger: string;
  started_at: string;
  new_count?: number;
  updated_count?: number;
  error_count?: number;
  error_summary?: string | null;
}

/** `trigger` values of the worker's ingestion runs. Every other process on Nomad records its runs as "manual". */
export const WORKER_INGESTION_TRIGGER_TYPES: readonly string[] = ["schedule", "retry"];
/** Error summary of the runs that the app's scripts/fix_locks.ts marks as failed. */
export const MANUAL_UNLOCK_RUN_ERROR_SUMMARY = "manually cleared hung lock";

const TIMEOUT_MS = 5_000;
/**
 * The app's maximum page size for ingestion runs. The worker starts about this many runs in 30 minutes, the default
 * lifetime of an ingest lock.
 */
const PAGE_SIZE = 250;

async function callConvex<Value>(url: string, path: string, args: object): Promise<Value> {
  const body = JSON.stringify({ path, args, format: "json" });
  const { status, text } = await sendHttpRequest(url, { method: "POST", body, timeoutMs: TIMEOUT_MS });
  const answer = tryParseJson<{ status?: string; errorMessage?: string; value: Value }>(text);
  if (status !== 200 || answer?.status !== "success")
    throw new Error(`${path}: ${answer?.errorMessage ?? `status ${status}`}`);
  return answer.value;
}

export async function listRecentIngestionRuns(
  convex: string,
  filter: { source_type?: string } = {},
): Promise<IngestLock[]> {
  const args = { ...filter, page_size: PAGE_SIZE };
  return (await callConvex<{ data: IngestLock[] }>(`${convex}/api/query`, "ingestion_runs:list", args)).data;
}

/**
 * Releases an ingest lock by setting its ingestion run's status to "abandoned". The status "failed" would make the app
 * stop polling the exchange for five minutes.
 */
export async function markIngestionRunAbandoned(convex: string, run: IngestLock, summary: string): Promise<void> {
  await callConvex(`${convex}/api/mutation`, "ingestion_runs:complete", {
    id: run.id,
    status: "abandoned",
    new_count: run.new_count ?? 0,
    updated_count: run.updated_count ?? 0,
    error_count: run.error_count ?? 0,
    error_summary: summary,
  });
}
