/** The traffic that outage tests and recovery drills send to the API while something is broken. */
import { startLoadTest } from "./generator";
import type { LoadTestResult } from "./tally";

/** Request rate to each gateway: enough to detect a one-second gap, while adding negligible load. */
const REQUESTS_PER_SECOND = 5;
/** One path that the API serves by itself, and one that queries Convex. */
const READ_PATHS = ["/health", "/ops/ingestion/runs?page_size=1"];

/** Reads through every gateway until `signal` aborts. */
export function sendLightTraffic(
  gateways: readonly string[],
  token: string,
  signal: AbortSignal,
): Promise<LoadTestResult[]> {
  return Promise.all(
    gateways.map((url) => startLoadTest({ url, rate: REQUESTS_PER_SECOND, reads: READ_PATHS, token, signal }).done),
  );
}
