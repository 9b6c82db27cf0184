/** Serializes the drill report as JSON. docs/reference/drill.md describes the fields. */
import { computeMargins, type TimingMargin, type MarginId } from "../analysis-margins";
import { summarizeCases, drillVerdict, type CaseSummary, type Verdict } from "../analysis-summary";
import type { DrillReport } from "../result";

/** File that `drill report --record` writes and `npm run docs` reads. Not committed. */
export const DRILL_RECORD_PATH = "docs/drill.json";

/** Version of the JSON format. Increment it when a field is removed or changes meaning, but not for a new field. */
export const JSON_FORMAT_VERSION = 1;

/** A drill's summarized results, without the individual runs. */
export interface DrillRecord extends Omit<DrillReport, "runs"> {
  readonly format: typeof JSON_FORMAT_VERSION;
  readonly verdict: Verdict;
  readonly summary: readonly CaseSummary[];
  readonly margins: Partial<Record<MarginId, TimingMargin>>;
}

/** Summarizes a report for docs/drill.json. */
export function drillRecord({ runs, ...known }: DrillReport): DrillRecord {
  const report = { ...known, runs };
  return {
    format: JSON_FORMAT_VERSION,
    verdict: drillVerdict(report),
    ...known,
    summary: summarizeCases(report),
    margins: computeMargins(report),
  };
}

/** Returns the content of report.json: the summary, plus every run's measurements. */
export function reportJson(report: DrillReport): string {
  return `${JSON.stringify({ ...drillRecord(report), runs: report.runs }, undefined, 2)}\n`;
}

/** Returns the content of docs/drill.json. */
export function recordJson(report: DrillReport): string {
  return `${JSON.stringify(drillRecord(report), undefined, 2)}\n`;
}
