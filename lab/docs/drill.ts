/**
 * Writes the failure drill's measurements into the measurements and the drills' README. If no drill was recorded,
 * both keep their existing figures.
 */
import { existsSync, readFileSync } from "node:fs";
import type { Environment } from "../../environments/schema";
import { renderDrillCasesTable } from "../drills/cases-table";
import { DRILL_SUMMARY_PATH, JSON_FORMAT_VERSION, type SummarizedDrillReport } from "../drills/report/json";
import { renderDrillHeadline, renderDrillSummary } from "../drills/report/markdown";
import { drillTimingMarginsSchema, renderWorkerPageTables, replaceTablesBetweenMarkers } from "./worker";

export const DRILL_PAGE_PATH = "lab/drills/README.md";
export const MEASUREMENTS_PAGE_PATH = "docs/reference/measured.md";

/**
 * Reads the results of the last recorded drill.
 * @returns undefined if no drill was recorded in this checkout
 * @throws Error if the record has another format version
 */
export function readLastDrillResults(file = DRILL_SUMMARY_PATH): SummarizedDrillReport | undefined {
  if (!existsSync(file)) return undefined;
  const record = JSON.parse(readFileSync(file, "utf8")) as SummarizedDrillReport;
  if (record.format !== JSON_FORMAT_VERSION)
    throw new Error(
      `${file} has format version ${record.format}, but this code reads version ${JSON_FORMAT_VERSION}, so ${DRILL_PAGE_PATH} cannot be generated from it; run the drill again and record it`,
    );
  return record;
}

type DrillRecord = SummarizedDrillReport | undefined;

export function renderDrillPage(page: string, example: Environment, record: DrillRecord): string {
  const { margins } = renderMeasuredTables(page, example, record);
  const tables = { cases: renderDrillCasesTable(), margins, ...(record && { results: renderDrillSummary(record) }) };
  return replaceTablesBetweenMarkers(page, tables, DRILL_PAGE_PATH);
}

export function renderMeasurementsPage(page: string, example: Environment, record: DrillRecord): string {
  const { promises } = renderMeasuredTables(page, example, record);
  const tables = { promises, ...(record && { results: renderDrillHeadline(record) }) };
  return replaceTablesBetweenMarkers(page, tables, MEASUREMENTS_PAGE_PATH);
}

/** Renders the tables of failover times with the record's figures or, without a record, with those of `page`. */
function renderMeasuredTables(page: string, example: Environment, record: DrillRecord) {
  const tables = renderWorkerPageTables(example, record ? drillTimingMarginsSchema.parse(record).margins : {});
  const fill = (table: string): string => (record ? table : copyPreviousDrillMeasurements(table, page));
  return { promises: fill(tables.promises), margins: fill(tables.margins) };
}

/** Copies the drill's measurements from the previous text into regenerated tables, matching rows by id. */
export function copyPreviousDrillMeasurements(page: string, previous: string): string {
  const rows = previous.matchAll(/^\| `([\w-]+)`.*\| ([^|]+ samples?\)) \|/gm);
  const measured = new Map([...rows].map(([, id, cell]) => [id, cell]));
  return page.replace(/^\| `([\w-]+)`.*/gm, (row, id: string) =>
    row.replace("not measured yet", (cell) => measured.get(id) ?? cell),
  );
}
