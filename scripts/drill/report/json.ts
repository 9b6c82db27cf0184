/** Serializes the drill report as JSON. docs/reference/drill.md describes the fields. */
import { marginsOf, type Margin, type MarginId } from "../analysis-margins";
import { summariesOf, verdictOf, type CaseSummary, type Verdict } from "../analysis-summary";
import type { DrillReport } from "../result";

/** File that `drill report --record` writes and `npm run docs` reads. Not committed. */
export const DRILL_RECORD = "docs/drill.json";

/** Version of the JSON format. Increment it when a field is removed or changes meaning, but not for a new field. */
export const FORMAT = 1;

/** A drill's summarized results, without the individual runs. */
export interface DrillRecord extends Omit<DrillReport, "runs"> {
  readonly format: typeof FORMAT;
  readonly verdict: Verdict;
  readonly summary: readonly CaseSummary[];
  readonly margins: Partial<Record<MarginId, Margin>>;
}

/** Summarizes a report for docs/drill.json. */
export function drillRecord({ runs, ...known }: DrillReport): DrillRecord {
  const report = { ...known, runs };
  return {
    format: FORMAT,
    verdict: verdictOf(report),
    ...known,
    summary: summariesOf(report),
    margins: marginsOf(report),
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
