/** Serializes the drill report as JSON. lab/drills/README.md describes the fields. */
import {
  computeWorstFailoverTimesAndLimits,
  type MeasuredTimeWithLimit,
  type FailoverTimeMetricId,
} from "../analysis-margins";
import { summarizeCases, computeDrillVerdict, type DrillCaseSummary, type DrillVerdict } from "../analysis-summary";
import type { DrillReport } from "../result";

/** File that `drill report --record` writes and `npm run docs` reads. Not committed. */
export const DRILL_SUMMARY_PATH = "docs/drill.json";

/** Version of the JSON format. Increment it when a field is removed or changes meaning, but not for a new field. */
export const JSON_FORMAT_VERSION = 1;

/** A drill's summarized results, without the individual runs. */
export interface SummarizedDrillReport extends Omit<DrillReport, "runs"> {
  readonly format: typeof JSON_FORMAT_VERSION;
  readonly verdict: DrillVerdict;
  readonly summary: readonly DrillCaseSummary[];
  readonly margins: Partial<Record<FailoverTimeMetricId, MeasuredTimeWithLimit>>;
}

/** Summarizes a report for docs/drill.json. */
export function summarizeDrillReport({ runs, ...known }: DrillReport): SummarizedDrillReport {
  const report = { ...known, runs };
  return {
    format: JSON_FORMAT_VERSION,
    verdict: computeDrillVerdict(report),
    ...known,
    summary: summarizeCases(report),
    margins: computeWorstFailoverTimesAndLimits(report),
  };
}

/** Returns the content of report.json: the summary, plus every run's measurements. */
export function serializeFullReport(report: DrillReport): string {
  return `${JSON.stringify({ ...summarizeDrillReport(report), runs: report.runs }, undefined, 2)}\n`;
}

/** Returns the content of docs/drill.json. */
export function serializeReportSummary(report: DrillReport): string {
  return `${JSON.stringify(summarizeDrillReport(report), undefined, 2)}\n`;
}
