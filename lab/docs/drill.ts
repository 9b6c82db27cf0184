/**
 * Writes the failure drill's measurements into docs/. If no drill was recorded, the documents keep their existing
 * figures.
 */
import { existsSync, readFileSync } from "node:fs";
import { renderDrillCasesTable } from "../drills/cases-table";
import { DRILL_SUMMARY_PATH, JSON_FORMAT_VERSION, type SummarizedDrillReport } from "../drills/report/json";
import { renderDrillSummary } from "../drills/report/markdown";
import { replaceTablesBetweenMarkers } from "./worker";

export const DRILL_PAGE_PATH = "docs/reference/drill.md";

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

export function renderDrillPage(page: string, record: SummarizedDrillReport | undefined): string {
  return replaceTablesBetweenMarkers(
    page,
    { cases: renderDrillCasesTable(), ...(record && { results: renderDrillSummary(record) }) },
    DRILL_PAGE_PATH,
  );
}

/**
 * Copies the drill measurements from the previous docs/design/worker.md into the regenerated page, matching table rows
 * by id.
 */
export function copyPreviousDrillMeasurements(page: string, previous: string): string {
  const rows = previous.matchAll(/^\| `([\w-]+)`.*\| ([^|]+ samples?\)) \|/gm);
  const measured = new Map([...rows].map(([, id, cell]) => [id, cell]));
  return page.replace(/^\| `([\w-]+)`.*/gm, (row, id: string) =>
    row.replace("not measured yet", (cell) => measured.get(id) ?? cell),
  );
}
