/** Summarizes unresolved market data gaps for GET /ops/gaps/health, as the app does. */
import type { StoredRow } from "./store";

interface GapSummary {
  open: number;
  healing: number;
  last_detected_at: string | null;
  last_seen_at: string | null;
  oldest_open_at: string | null;
}

const emptySummary = (): GapSummary => ({
  open: 0,
  healing: 0,
  last_detected_at: null,
  last_seen_at: null,
  oldest_open_at: null,
});
const laterTime = (a: string | null, b: string): string => (a === null || Date.parse(b) > Date.parse(a) ? b : a);
const earlierTime = (a: string | null, b: string): string => (a === null || Date.parse(b) < Date.parse(a) ? b : a);

function addEventToSummary(summary: GapSummary, event: StoredRow): void {
  const detected = String(event.detected_at);
  summary[event.status === "healing" ? "healing" : "open"] += 1;
  summary.last_detected_at = laterTime(summary.last_detected_at, detected);
  summary.last_seen_at = laterTime(summary.last_seen_at, String(event.last_seen_at ?? detected));
  summary.oldest_open_at = earlierTime(summary.oldest_open_at, detected);
}

/**
 * Returns the body of GET /ops/gaps/health. With no gap events, the body equals the app's response to a store failure.
 */
export function summarizeMarketDataGaps(events: readonly StoredRow[], nowMs: number): object {
  const totals = emptySummary();
  const grouped = (field: "pair" | "source_type"): object[] => {
    const groups = new Map<string, GapSummary>();
    for (const event of events) {
      const summary = groups.get(String(event[field])) ?? emptySummary();
      addEventToSummary(summary, event);
      groups.set(String(event[field]), summary);
    }
    return [...groups].sort(([a], [b]) => a.localeCompare(b)).map(([name, summary]) => ({ [field]: name, ...summary }));
  };
  for (const event of events) addEventToSummary(totals, event);
  return {
    generated_at: new Date(nowMs).toISOString(),
    totals,
    by_pair: grouped("pair"),
    by_source: grouped("source_type"),
    open_events: events,
  };
}
