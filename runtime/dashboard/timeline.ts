/**
 * Computes the time window of a Prometheus range query, and extracts events from its result. Times are Unix times in
 * seconds.
 */
import type { GraphAnnotation } from "../../contracts/dashboard";

export interface TimeWindow {
  from: number;
  to: number;
  step: number;
}

/** One series of a Prometheus range query's result. Each entry of `values` is `[Unix time, value]`. */
export interface PrometheusRangeSeries {
  metric: Record<string, string>;
  values: [number, string][];
}

export interface TimelineEvent {
  at: number;
  until?: number;
  ongoing?: boolean;
  text: string;
}

interface WindowOptions {
  now: number;
  range: number;
  points: number;
  firstSample?: number;
}

export const SCRAPE_INTERVAL_SECONDS = 15;
/** Minimum length of a time window, so that the time axis is not empty right after the first scrape. */
const MIN_WINDOW_SECONDS = 60;

/**
 * Returns a query window of about `points` steps that covers the last `range` seconds, excluding any time before
 * `firstSample`.
 */
export function computeQueryWindow({ now, range, points, firstSample = -Infinity }: WindowOptions): TimeWindow {
  const length = Math.max(MIN_WINDOW_SECONDS, Math.min(range, now - firstSample));
  const step = Math.ceil(length / points / SCRAPE_INTERVAL_SECONDS) * SCRAPE_INTERVAL_SECONDS;
  // Align the window to the step, so that each refresh samples the same instants.
  const to = Math.floor(now / step) * step;
  return { from: to - Math.floor(length / step) * step, to, step };
}

export function findTimelineEvents(
  { what, by, when }: GraphAnnotation,
  series: readonly PrometheusRangeSeries[],
  { from, to, step }: TimeWindow,
): TimelineEvent[] {
  return series.flatMap(({ metric, values }) => {
    const text = `${what} ${metric[by] ?? ""}`.trim();
    const found: TimelineEvent[] = [];
    values.forEach(([at, value], index) => {
      const before = values[index - 1];
      if (when === "missing") {
        if (before && at - before[0] > 2 * step) found.push({ at: before[0], until: at, text });
        return;
      }
      if (when === "changes") {
        if (before && before[1] !== value) found.push({ at, text });
        return;
      }
      const last = found.at(-1);
      if (last?.until !== undefined && at - last.until <= 2 * step) last.until = at;
      else found.push({ at, until: at, text });
    });
    // A series that already existed at the start of the window does not count as having appeared.
    if (when === "appears") return found.filter(({ at }) => at > from + step).map(({ at }) => ({ at, text }));
    return found.map((event) => ({ ...event, ongoing: when === "lasts" && to - (event.until ?? 0) <= 2 * step }));
  });
}
