/** Figures of a worker's run, which the tests print or compare. */
import type { ExchangeRequest, IngestionRunRow } from "../in-worker/plan";

export const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1];

/** Returns the largest number of requests within any `windowMs`. */
export function findPeak(requests: readonly ExchangeRequest[], windowMs: number): number {
  let [first, peak] = [0, 0];
  for (const [last, { at }] of requests.entries()) {
    while (requests[first].at <= at - windowMs) first += 1;
    peak = Math.max(peak, last - first + 1);
  }
  return peak;
}

/** Returns the finished polls. Each has one run of the feed of open interest. */
export function listPolls(runs: readonly IngestionRunRow[]): { from: number; to: number }[] {
  return runs
    .filter(({ feed, status }) => feed === "open_interest" && status !== "running")
    .map((run) => ({ from: Date.parse(run.started_at), to: Date.parse(run.finished_at!) }));
}
