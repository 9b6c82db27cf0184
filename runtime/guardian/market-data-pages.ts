/**
 * Alerts if stored market data differs from the exchange's, if the exchange refuses a trading pair, or if the app lacks
 * a function that the platform's preload script (runtime/app-preload) needs.
 */
import type { MarketDataReport } from "../../contracts/market-data-report";
import { joinWithLimit, type AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";

export type MarketDataFaultKind = "differing" | "missing" | "refused";

export interface MarketDataFault {
  readonly condition: MarketDataFaultKind;
  readonly what: string;
  readonly help: string;
}

const MAX_NAMED_SERIES = 12;
const RESOLUTIONS: Readonly<Record<MarketDataFaultKind, string>> = {
  differing: "the compared market data equals the exchange's",
  missing: "the app has every function that the preload needs",
  refused: "the exchange serves every pair",
};
/**
 * Time needed to tell whether the exchange keeps refusing a trading pair. Covers the worker's first retry, and a new
 * worker's first request for every pair.
 */
const REFUSAL_CONFIRMED_MS = 240_000;

const listRefusedPairs = ({ exchangeFaults = [] }: MarketDataReport): { pair: string; message: string }[] =>
  exchangeFaults.flatMap(({ kind, pair, message, isIsolated }) =>
    (kind === "symbol" || isIsolated) && pair ? [{ pair, message }] : [],
  );

/** Returns the faults in a worker's report. Shared with `gvfx status`. */
export function findMarketDataFaults(report: MarketDataReport, gvfx = "gvfx"): MarketDataFault[] {
  const { comparison, missing, isRepairOff } = report;
  const faults: MarketDataFault[] = [];
  if (comparison?.differing.length) {
    const { differing, example } = comparison;
    const series = joinWithLimit(differing, MAX_NAMED_SERIES, ", ");
    faults.push({
      condition: "differing",
      what: `stored market data differs from the exchange's in ${series}${example ? ` (${example})` : ""}`,
      help: isRepairOff
        ? "no row is repaired until you remove marketDataRepair: false"
        : "see docs/reference/app-faults.md, and check that marketDataCorrections is not false. " +
          `If a release caused it: ${gvfx} release roll-back`,
    });
  }
  if (missing.length > 0)
    faults.push({
      condition: "missing",
      what: `the app lacks ${missing.join("; ")}, which the preload needs to keep market data right`,
      help: `restore that in the app, or run: ${gvfx} release roll-back`,
    });
  const refused = listRefusedPairs(report);
  if (refused.length > 0)
    faults.push({
      condition: "refused",
      what: `there is no market data for ${refused.map(({ pair }) => pair).join(", ")} (${refused.at(-1)!.message})`,
      help: "check the pair and any position in it at the exchange. The worker retries at least hourly; remove a delisted pair from markets",
    });
  return faults;
}

/**
 * Updates the market data alerts.
 * @param uptimeMs how long the worker has run
 * @param report the worker's report, or undefined if no worker reports, which leaves the alerts unchanged
 */
export function updateMarketDataAlerts(
  pages: PageStore,
  {
    owner,
    report,
    now,
    uptimeMs,
  }: { owner: string | undefined; report: MarketDataReport | undefined; now: number; uptimeMs: number },
): void {
  if (owner === "legacy")
    for (const id of pages.listIds("market-data:"))
      pages.resolve(id, "No longer checked: legacy runs the worker, and its market data is not compared.");
  if (owner !== "nomad" || !report) return;
  const { comparison, comparisonError, isPaused, missing } = report;
  // Merge all candle intervals of a trading pair into one alert condition, because they are compared in rotation.
  const series = comparison?.differing.map((name) => name.replace(/ (?!funding).*/, " candles").replace(" ", ":"));
  const keys = { differing: series ?? [], missing, refused: listRefusedPairs(report).map(({ pair }) => pair) };
  // A restarted worker's report is empty at first, which is no evidence of recovery.
  const isChecked = {
    differing: comparison !== undefined && now <= comparison.validUntil,
    missing: comparison !== undefined || comparisonError !== undefined || isPaused,
    refused: uptimeMs >= REFUSAL_CONFIRMED_MS,
  };
  for (const condition of ["differing", "missing", "refused"] as const) {
    const { what = "", help } = findMarketDataFaults(report).find((fault) => fault.condition === condition) ?? {};
    const summary = `${what.charAt(0).toUpperCase()}${what.slice(1)}. Fix: ${help}`;
    const severity = condition === "differing" && report.isRepairOff ? "warning" : "critical";
    const delayMs = condition === "refused" ? REFUSAL_CONFIRMED_MS : 0;
    const conditions = keys[condition].map((key): AlertCondition => ({ key, severity, summary, delayMs }));
    pages.report(`market-data:${condition}`, conditions, {
      kind: "market-data",
      format: () => ({ summary, facts: { condition } }),
      describeRecovery: () => (isChecked[condition] ? `Resolved: ${RESOLUTIONS[condition]}.` : undefined),
    });
  }
}
