/** Builds the /metrics response in Prometheus text format 0.0.4: the lease program's metrics, then the worker's. */
import { sendHttpRequest } from "../shared/http";
import { describeError } from "../shared/errors";
import type { LeaseLoop } from "./loop";
import type { ProtocolPhase } from "./protocol";
import type { FailureLog } from "./failure-log";

const METRIC_PREFIX = "gvfx_worker_lease_";
const PHASES: readonly ProtocolPhase[] = [
  "standby",
  "acquiring",
  "active",
  "draining",
  "killing",
  "releasing",
  "destroying",
  "done",
];
/**
 * Timeout for fetching the worker's metrics, which it serves from memory. Well below Prometheus's default scrape
 * timeout of 10 s.
 */
const WORKER_METRICS_TIMEOUT_MS = 1_000;

export interface MetricsSnapshot {
  phase: ProtocolPhase;
  running: boolean;
  remainingMs: number | null;
  /** Time since the last successful renewal was sent, or null without a lease. */
  sinceRenewalMs: number | null;
  counts: LeaseLoop["counts"];
  fenced: boolean;
  /** Whether the public address is on the allowlist; null if the check is disabled or the address is unknown. */
  addressExpected: boolean | null;
  owner: string;
  node: string;
  version: string;
}

const escapeLabelValue = (value: string) =>
  value.replace(/[\\"\n]/g, (found) => (found === "\n" ? "\\n" : `\\${found}`));

/**
 * Formats the lease program's own metrics.
 * @param childMetricsUp whether the worker's metrics could be read; undefined if they were not requested
 */
function formatLeaseMetrics(
  {
    phase,
    running,
    remainingMs,
    sinceRenewalMs,
    counts,
    fenced,
    addressExpected,
    owner,
    node,
    version,
  }: MetricsSnapshot,
  childMetricsUp: boolean | undefined,
): string {
  const family = (name: string, type: "gauge" | "counter", help: string, samples: [string, number][]): string[] =>
    samples.length === 0
      ? []
      : [
          `# HELP ${METRIC_PREFIX}${name} ${help}`,
          `# TYPE ${METRIC_PREFIX}${name} ${type}`,
          ...samples.map(([labels, value]) => `${METRIC_PREFIX}${name}${labels && `{${labels}}`} ${value}`),
        ];
  const seconds = (ms: number | null): [string, number][] => (ms === null ? [] : [["", ms / 1000]]);
  return `${[
    ...family("info", "gauge", "Always 1", [
      [`owner="${escapeLabelValue(owner)}",node="${escapeLabelValue(node)}",version="${escapeLabelValue(version)}"`, 1],
    ]),
    ...family(
      "phase",
      "gauge",
      "1 for the phase that the lease is in",
      PHASES.map((name) => [`phase="${name}"`, Number(name === phase)]),
    ),
    ...family("child_running", "gauge", "1 while anything that was started may be alive", [["", Number(running)]]),
    ...family("fence_armed", "gauge", "1 while the kernel would kill the worker at its deadline", [
      ["", Number(fenced)],
    ]),
    ...family(
      "public_address_expected",
      "gauge",
      "1 while this node's public address is on the API key's allowlist; absent while unknown",
      addressExpected === null ? [] : [["", Number(addressExpected)]],
    ),
    ...family(
      "remaining_seconds",
      "gauge",
      "Until everything is killed unless a renewal succeeds; absent without a lease",
      seconds(remainingMs),
    ),
    ...family(
      "since_renewal_seconds",
      "gauge",
      "Since the last renewal that succeeded was sent; absent without a lease",
      seconds(sinceRenewalMs),
    ),
    ...family("renewals_total", "counter", "Renewals by result", [
      ['result="renewed"', counts.renewed],
      ['result="failed"', counts["renew-failed"]],
      ['result="lost"', counts["renew-lost"]],
    ]),
    ...family("acquisitions_total", "counter", "Times that the lease was acquired", [["", counts.acquired]]),
    ...family("child_starts_total", "counter", "Times that the worker was started", [["", counts.start]]),
    ...family("kills_total", "counter", "Times that a running worker was killed", [["", counts.kill]]),
    ...family(
      "child_metrics_up",
      "gauge",
      "1 when the worker's own metrics are below; absent while no worker runs or it has none",
      childMetricsUp === undefined ? [] : [["", Number(childMetricsUp)]],
    ),
  ].join("\n")}\n`;
}

export async function collectMetrics(
  read: () => MetricsSnapshot,
  { childUrl, failureLog }: { childUrl?: string; failureLog: FailureLog },
): Promise<string> {
  if (childUrl === undefined || !read().running) return formatLeaseMetrics(read(), undefined);
  try {
    const { status, text } = await sendHttpRequest(childUrl, { timeoutMs: WORKER_METRICS_TIMEOUT_MS });
    if (status !== 200) throw new Error(`it answered ${status}`);
    failureLog.reportRecovery("child-metrics");
    return `${formatLeaseMetrics(read(), true)}${text}`;
  } catch (error) {
    failureLog.reportFailure(
      "child-metrics",
      "warning",
      "child-metrics-fail",
      "the worker's own metrics cannot be read, so /metrics has only the lease's; the worker may still be starting",
      { url: childUrl, why: describeError(error) },
    );
    return formatLeaseMetrics(read(), false);
  }
}
