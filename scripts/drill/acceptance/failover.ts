/**
 * `gvfx drill failover`: drains an app node, then the worker's node. Each time, the jobs must move to the other node
 * and regain their replica counts.
 */
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../command/outcome";
import type { CheckResult, AcceptanceMeasurement, TimelineChartRow } from "../../health/acceptance/result";
import { errorMessage } from "../../command/format";
import {
  findFailingTargets,
  startProbing,
  buildOutageMeasurements,
  buildProbeTimelineLane,
  measureLongestOutage,
  type ProbeHistory,
} from "./availability-probes";
import type { DrillCluster } from "./cluster";
import { waitUntilNoProblems } from "./convergence";
import { describeMissingReplicas, evacuateNode, GATEWAY_DISCOVERY_MS, MOVABLE_JOBS, NO_WORKER } from "./evacuate-node";
import type { IngestionGap } from "./ingestion-gap";

export interface DrillOutcome {
  readonly checks: readonly CheckResult[];
  readonly figures: readonly AcceptanceMeasurement[];
  readonly lanes: readonly TimelineChartRow[];
}

/** Returns the failed outcome of a drill that could not start. */
export function preconditionFailureOutcome(title: string, detail: string, fix: string): DrillOutcome {
  return { checks: [{ id: "before", title, outcome: failedOutcome(detail, fix) }], figures: [], lanes: [] };
}

/**
 * Runs the failover drill.
 * @param signal aborts the drill; ineligible nodes are made eligible again
 */
export async function runFailoverDrill(
  cluster: DrillCluster,
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<DrillOutcome> {
  const { clock, appNodes, dataNode, lockDelayMs } = cluster;
  const began = clock.now();
  const before = await cluster.runningAllocations();
  const missing = MOVABLE_JOBS.filter((job) => before.filter((copy) => copy.job === job).length === 0);
  const together = MOVABLE_JOBS.filter((job) => {
    const nodes = before.filter((copy) => copy.job === job).map((copy) => copy.node);
    return nodes.length > 1 && new Set(nodes).size === 1;
  });
  const unmetPreconditions = [
    ...(together.length > 0 ? [`all replicas share one node: ${together.join(", ")}`] : []),
    ...(missing.length > 0 ? [`no running allocation of ${missing.join(", ")}`] : []),
    ...describeMissingReplicas(before, await cluster.healthyAllocations()),
    ...((await cluster.activeWorker()) === undefined ? [NO_WORKER] : []),
    ...(await findFailingTargets(cluster.targets, signal)),
  ];
  if (unmetPreconditions.length > 0)
    return preconditionFailureOutcome(
      "the platform is healthy before the drill",
      unmetPreconditions.join("; "),
      "resolve that first, or wait: a drill needs a healthy platform",
    );
  const watch = startProbing(cluster.targets, clock, signal);
  const checks: CheckResult[] = [];
  const faults: { from: number; to: number; kind: "fault"; what: string }[] = [];
  const gaps: { title: string; gap: IngestionGap | undefined }[] = [];
  try {
    const spare = appNodes.find((node) => node !== dataNode)!;
    for (const id of ["drained", "worker-node"]) {
      signal.throwIfAborted();
      const node = id === "drained" ? spare : (await cluster.activeWorker())?.node;
      if (node === undefined) {
        const outcome = failedOutcome(NO_WORKER, "see why: gvfx lease status");
        checks.push({ id, title: "the worker's node is drained", outcome });
        break;
      }
      const [from, since] = [clock.now() - began, clock.wall()];
      say(`${node}: drained`);
      const { outcome, appStartedAt } = await evacuateNode(cluster, node, { say, signal });
      checks.push({ id, title: `${node} is drained, and everything runs on the other node`, outcome });
      await cluster.open(node);
      faults.push({ from, to: clock.now() - began, kind: "fault", what: `${node} drained` });
      const recovery = await waitUntilNoProblems(
        cluster,
        async () => describeMissingReplicas(before, await cluster.healthyAllocations()),
        { say, signal },
      );
      const title = `after ${node} is eligible again, every job has as many replicas as before`;
      checks.push({ id: `${id}-back`, title, outcome: recovery });
      // Another round could stop a job's only healthy replica.
      if (recovery.verdict !== "pass") break;
      // Let the gateways discover the replacement replicas first, because the next round may stop them immediately.
      await clock.wait(GATEWAY_DISCOVERY_MS);
      gaps.push({
        title: `${node} drained: longest ingestion gap, without the app's start`,
        gap: await cluster.longestIngestionGap(since, appStartedAt),
      });
    }
    // Fail on an interrupt: it stops the availability probes, so their samples would not cover the whole drill.
    signal.throwIfAborted();
  } finally {
    // Make the nodes eligible again even after a failure: an ineligible node goes unnoticed until the other node is
    // lost.
    for (const node of appNodes)
      await cluster
        .open(node)
        .catch((error: unknown) =>
          say(
            `${node} may still be ineligible: ${errorMessage(error)}\nFix: make it eligible with nomad node eligibility -enable`,
          ),
        );
    watch.stop();
  }
  const watched = await watch.done;
  checks.push({ id: "served", title: "users were served throughout", outcome: judgeAvailability(watched) });
  for (const { title, gap } of gaps)
    checks.push({ id: `gap-${checks.length}`, title, outcome: judgeIngestionGap(gap, lockDelayMs) });
  return {
    checks,
    figures: [
      ...gaps.flatMap(({ title, gap }) =>
        gap === undefined ? [] : [{ title, value: gap.platformMs, unit: "ms", atMost: lockDelayMs }],
      ),
      ...buildOutageMeasurements(watched),
    ],
    lanes: [{ label: "injected fault", stretches: faults }, ...watched.map(buildProbeTimelineLane)],
  };
}

function judgeAvailability(watched: readonly ProbeHistory[]): CheckOutcome {
  const failed = watched.flatMap(({ label, samples }) =>
    samples.filter(({ failure }) => failure !== undefined).map(({ failure }) => `${label}: ${failure}`),
  );
  const requestCount = watched.reduce((sum, { samples }) => sum + samples.length, 0);
  if (requestCount === 0)
    return inconclusiveOutcome("no request was sent", "check the gateways (gvfx smoke), and run it again");
  return failed.length === 0
    ? passedOutcome(`${requestCount} of ${requestCount} requests were answered`)
    : failedOutcome(
        `${failed.length} of ${requestCount} requests failed (the first: ${failed[0]}); the longest outage lasted ${Math.round(Math.max(...watched.map(measureLongestOutage)))} ms`,
        "check the gateway, and how that service's allocations drain",
      );
}

/**
 * Judges the platform's share of a gap. The limit is the lease's lock-delay: a lease that was not released stays locked
 * for at least that long, so only a handover that worked can be faster. The app's start is left out, because it depends
 * on the app and the CPU.
 */
function judgeIngestionGap(gap: IngestionGap | undefined, limitMs: number): CheckOutcome {
  if (gap === undefined)
    return failedOutcome(
      "no market data row was written since the node drain began",
      "see who ran when: gvfx lease status, and the worker's log; check this computer's clock",
    );
  const detail =
    gap.platformMs === gap.totalMs
      ? `${gap.totalMs} ms`
      : `${gap.platformMs} ms; ${gap.totalMs} ms with the app's start`;
  return gap.platformMs < limitMs
    ? passedOutcome(detail)
    : failedOutcome(
        `ingestion paused at ${new Date(gap.platformFrom).toISOString()} for ${detail}; the limit is the lease's lock-delay, ${limitMs} ms`,
        "read the lease's phases at that time: gvfx logs gvfx-worker --since 15m. " +
          'A long "standby" means that the previous worker did not release the lease; a late first line, that Nomad or Docker was slow to start the container. ' +
          'If the worker was "active" throughout, it lacked CPU or waited for its database: raise resources.worker.cpuMhz or dataPlane.postgres.appPool',
      );
}
