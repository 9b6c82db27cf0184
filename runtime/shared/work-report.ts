/**
 * The work report: the ingest locks and problems of the app's processes in one task. Each process keeps a record in a
 * file (runtime/app-preload), and the task serves all of them to the guardian.
 */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { MarketDataReport } from "../../contracts/market-data-report";

export const APP_STATUS_REPORT_HTTP_PATH = "/.gvfx/work";
/** Environment variable that names the folder in which each of the app's processes writes its work report file. */
export const APP_STATUS_DIR_ENV_VARIABLE = "GVFX_WORK_FOLDER";
/**
 * Environment variable that holds the path of the worker's entry point. The path is not hard-coded, because a guardrail
 * rejects any other job that contains it.
 */
export const WORKER_ENTRY_POINT_ENV_VARIABLE = "GVFX_WORKER_ENTRY";
/** Environment variable that turns the repair of stored market data off when it is "off". */
export const MARKET_DATA_REPAIR_ENV_VARIABLE = "GVFX_MARKET_REPAIR";
/** How long the file that lists a dead process's ingest locks is kept. By then, the app has expired those locks. */
const DEAD_RECORD_RETENTION_MS = 3_600_000;

export interface AppStatusReport {
  /** IDs (see `formatMarketDataIngestionId`) of the market data ingestions that are in progress and hold their locks. */
  held: string[];
  /** IDs of the market data ingestions that ended without releasing their locks. */
  dropped: string[];
  /** Data source types whose ingest lock was requested, and may already be granted. */
  acquiring: string[];
  /** Messages for the operator, by problem ID. */
  problems: Record<string, string>;
  /** Results of the market data checks. Set only by a running worker. */
  marketData?: MarketDataReport;
}

/**
 * Returns the ID of one market data ingestion. Its runs (one per feed, each acting as a lock) start together, and so
 * share this ID.
 */
export function formatMarketDataIngestionId(run: { source_type: string; started_at: string }): string {
  return `${run.source_type}/${run.started_at}`;
}

/** Returns the name of a live process's report file. It includes the start time, because containers reuse PIDs. */
function findRecordName(pid: number): string | undefined {
  try {
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ").at(-1)!.split(" ");
    return fields[0] === "Z" ? undefined : `${pid}-${fields[19]}.json`;
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes(String((error as NodeJS.ErrnoException).code))) return undefined;
    throw error;
  }
}

export function writeAppProcessStatus(folder: string, record: AppStatusReport): void {
  const file = join(folder, findRecordName(process.pid)!);
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${file}.tmp`, JSON.stringify(record));
  renameSync(`${file}.tmp`, file);
}

/** Merges the report files of a task's processes. The ingest locks of a dead process are listed under `dropped`. */
export function readAppStatusReport(folder: string): AppStatusReport {
  const report: AppStatusReport = { held: [], dropped: [], acquiring: [], problems: {} };
  mkdirSync(folder, { recursive: true });
  for (const name of readdirSync(folder).filter((it) => it.endsWith(".json"))) {
    const file = join(folder, name);
    const isAlive = findRecordName(Number.parseInt(name, 10)) === name;
    const { held, dropped, acquiring, problems, marketData }: AppStatusReport = JSON.parse(readFileSync(file, "utf8"));
    report.dropped.push(...dropped, ...(isAlive ? [] : held));
    if (isAlive) {
      report.held.push(...held);
      report.acquiring.push(...acquiring);
      Object.assign(report.problems, problems);
      if (marketData) report.marketData = marketData;
    } else if (held.length + dropped.length === 0 || Date.now() - statSync(file).mtimeMs > DEAD_RECORD_RETENTION_MS)
      rmSync(file);
  }
  return report;
}
