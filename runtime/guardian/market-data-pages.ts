/** Pages when the worker's market data differs from the exchange's, or the app lacks a function of the preload's. */
import type { MarketDataReport } from "../../contracts/market-data-report";
import type { OpenPage } from "./open-pages";

export type MarketDataCondition = "differing" | "missing";
/** The summaries of the open pages. They are stored with the incidents, so that a new guardian does not repeat them. */
export type MarketDataPages = Partial<Record<MarketDataCondition, string>>;

export interface MarketDataFault {
  readonly condition: MarketDataCondition;
  readonly what: string;
  readonly help: string;
}

const MAX_NAMED_SERIES = 12;
const RESOLUTIONS: Readonly<Record<MarketDataCondition, string>> = {
  differing: "the compared market data equals the exchange's",
  missing: "the app has every function that the preload needs",
};

/** Returns the faults in a worker's report. Shared with `gvfx status`. */
export function findMarketDataFaults({ comparison, missing }: MarketDataReport, gvfx = "gvfx"): MarketDataFault[] {
  const faults: MarketDataFault[] = [];
  if (comparison?.differing.length) {
    const { differing, example } = comparison;
    const more = differing.length > MAX_NAMED_SERIES ? ` and ${differing.length - MAX_NAMED_SERIES} more` : "";
    const series = differing.slice(0, MAX_NAMED_SERIES).join(", ") + more;
    faults.push({
      condition: "differing",
      what: `stored market data differs from the exchange's in ${series}${example ? ` (${example})` : ""}`,
      help:
        "see docs/reference/app-faults.md, and check that marketDataCorrections is not false. " +
        `If a release caused it: ${gvfx} release roll-back`,
    });
  }
  if (missing.length > 0)
    faults.push({
      condition: "missing",
      what: `the app lacks ${missing.join("; ")}, which the preload needs to keep market data right`,
      help: `restore that in the app, or run: ${gvfx} release roll-back`,
    });
  return faults;
}

/**
 * Sends the alerts that are due, and records them in `pages`.
 * @param report undefined while no worker reports, which changes nothing
 */
export function updateMarketDataPages(
  pages: MarketDataPages,
  { owner, report, now }: { owner: string | undefined; report: MarketDataReport | undefined; now: number },
  alert: (severity: string, summary: string, facts: { condition: string }) => void,
): void {
  const close = (condition: MarketDataCondition, summary: string): void => {
    if (pages[condition] === undefined) return;
    delete pages[condition];
    alert("info", summary, { condition });
  };
  if (owner === "legacy")
    for (const condition of ["differing", "missing"] as const)
      close(condition, "No longer checked: legacy runs the worker, and its market data is not compared.");
  if (owner !== "nomad" || !report) return;

  const faults = findMarketDataFaults(report);
  for (const { condition, what, help } of faults) {
    const summary = `${what[0].toUpperCase()}${what.slice(1)}. Fix: ${help}`;
    if (pages[condition] === undefined) alert("critical", summary, { condition });
    pages[condition] = summary;
  }
  // A restarted worker's report is empty at first, which is no evidence of recovery.
  const { comparison, comparisonError, isPaused } = report;
  const isChecked = {
    differing: comparison !== undefined && now <= comparison.validUntil,
    missing: comparison !== undefined || comparisonError !== undefined || isPaused,
  };
  for (const condition of ["differing", "missing"] as const)
    if (isChecked[condition] && !faults.some((fault) => fault.condition === condition))
      close(condition, `Resolved: ${RESOLUTIONS[condition]}.`);
}

export function listMarketDataPages(pages: MarketDataPages): OpenPage[] {
  return Object.entries(pages).map(([name, summary]) => ({ id: `market-data:${name}`, severity: "critical", summary }));
}
