/**
 * `gvfx drill failover`: drains an app node, then the worker's node. Each time, the jobs must move to the other node
 * and regain their replica counts.
 */
import { JOBS, listDeployedJobNames } from "../../../contracts/services";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../command/outcome";
import type { CheckResult, AcceptanceMeasurement, TimelineChartRow } from "../../health/acceptance/result";
import { errorMessage, formatDuration } from "../../command/format";
import { createProgressReporter } from "../progress";
import {
  findFailingTargets,
  startProbing,
  buildOutageMeasurements,
  buildProbeTimelineLane,
  measureLongestOutage,
  type ProbeHistory,
} from "./availability-probes";
import type { RunningAllocation, DrillCluster } from "./cluster";

/** Jobs that can change nodes. The data plane is pinned to its node, and system jobs run on both. */
const MOVABLE_JOBS: readonly string[] = listDeployedJobNames({}, ({ appImage }) => appImage !== null);
/** Longest ingestion gap allowed: a planned worker handover, plus the normal one-second interval between rows. */
const MAX_INGESTION_GAP_MS = 6_000;
/**
 * Default timeout for the jobs to become healthy after a drain. A drain waits for requests in flight, but this drill
 * sends no long model-training requests.
 */
const CONVERGENCE_TIMEOUT_MS = 180_000;
const POLL_INTERVAL_MS = 1_000;
/**
 * Time for the gateways to discover a replacement replica. Nomad's own drain waits as long (the jobs'
 * migrate.min_healthy_time).
 */
const GATEWAY_DISCOVERY_MS = 10_000;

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
  const { clock, appNodes, dataNode } = cluster;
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
    ...((await cluster.workerNode()) === undefined ? ["nobody holds the worker's lease"] : []),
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
  const gaps: { title: string; value: number | undefined }[] = [];
  try {
    const spare = appNodes.find((node) => node !== dataNode)!;
    for (const id of ["drained", "worker-node"]) {
      signal.throwIfAborted();
      const node = id === "drained" ? spare : await cluster.workerNode();
      if (node === undefined) {
        const outcome = failedOutcome("nobody holds the worker's lease", "see why: gvfx lease status");
        checks.push({ id, title: "the worker's node is drained", outcome });
        break;
      }
      const [from, since] = [clock.now() - began, clock.wall()];
      say(`${node}: drained`);
      const outcome = await evacuateNode(cluster, node, say, signal);
      checks.push({ id, title: `${node} is drained, and everything runs on the other node`, outcome });
      await cluster.open(node);
      faults.push({ from, to: clock.now() - began, kind: "fault", what: `${node} drained` });
      const recovery = await waitUntilNoProblems(
        cluster,
        signal,
        async () => describeMissingReplicas(before, await cluster.healthyAllocations()),
        CONVERGENCE_TIMEOUT_MS,
        say,
      );
      const title = `after ${node} is eligible again, every job has as many replicas as before`;
      checks.push({ id: `${id}-back`, title, outcome: recovery });
      // Another round could stop a job's only healthy replica.
      if (recovery.verdict !== "pass") break;
      // Let the gateways discover the replacement replicas first, because the next round may stop them immediately.
      await clock.wait(GATEWAY_DISCOVERY_MS);
      const gap = await cluster.longestIngestionGap(since);
      gaps.push({
        title: `${node} drained: longest time without a write by the worker`,
        value: gap === undefined ? undefined : Math.round(gap),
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
  for (const { title, value } of gaps)
    checks.push({ id: `gap-${checks.length}`, title, outcome: judgeIngestionGap(value) });
  return {
    checks,
    figures: [
      ...gaps.flatMap(({ title, value }) =>
        value === undefined ? [] : [{ title, value, unit: "ms", atMost: MAX_INGESTION_GAP_MS }],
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
        "check the gateway, and how that service's allocations drain (docs/guides/lab.md)",
      );
}

function judgeIngestionGap(ms: number | undefined): CheckOutcome {
  const fix = "see who ran when: gvfx lease status, and the worker's log";
  if (ms === undefined)
    return failedOutcome(
      "no market data row was written since the node drain began",
      `${fix}; check this computer's clock`,
    );
  return ms <= MAX_INGESTION_GAP_MS
    ? passedOutcome(`${ms} ms`)
    : failedOutcome(
        `ingestion paused for ${ms} ms; the limit is ${MAX_INGESTION_GAP_MS} ms`,
        `a busy node delays the worker's start, so check its CPU load; ${fix}`,
      );
}

/**
 * Moves the movable jobs off a node, and waits until they run elsewhere. The data plane must stay with its data, so the
 * data node is not drained: it is marked ineligible, and the movable allocations are stopped in rounds.
 */
async function evacuateNode(
  cluster: DrillCluster,
  node: string,
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<CheckOutcome> {
  if (node !== cluster.dataNode) await cluster.drain(node);
  else {
    await cluster.close(node);
    const unmoved = await migrateAllocations(cluster, node, say, signal);
    if (unmoved) return unmoved;
  }
  return waitUntilNoProblems(
    cluster,
    signal,
    async () => {
      const copies = await cluster.healthyAllocations();
      const left = (await cluster.runningAllocations())
        .filter((copy) => copy.node === node && MOVABLE_JOBS.includes(copy.job))
        .map(({ job }) => `${job} is still on ${node}`);
      const absent = MOVABLE_JOBS.filter((job) => !copies.some((copy) => copy.job === job && copy.node !== node)).map(
        (job) => `${job} has no healthy replica elsewhere`,
      );
      const worker = await cluster.workerNode();
      return [
        ...left,
        ...absent,
        ...(worker === undefined
          ? ["nobody holds the worker's lease"]
          : worker === node
            ? [`the worker is still on ${node}`]
            : []),
      ];
    },
    CONVERGENCE_TIMEOUT_MS,
    say,
  );
}

/**
 * Imitates a drain: stops one allocation per job, and the next once its replacement is healthy. The worker moves first
 * and alone, because no market data is ingested until it has started, and other starting jobs would compete with it for
 * the CPU.
 * @returns the failed outcome, or undefined on success
 */
async function migrateAllocations(
  cluster: DrillCluster,
  node: string,
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<CheckOutcome | undefined> {
  for (;;) {
    signal.throwIfAborted();
    const before = await cluster.runningAllocations();
    const left = MOVABLE_JOBS.flatMap((job) => before.find((copy) => copy.job === job && copy.node === node) ?? []);
    const worker = left.filter(({ job }) => job === JOBS.worker);
    const round = worker.length > 0 ? worker : left;
    if (round.length === 0) return undefined;
    for (const { id } of round) await cluster.stopAllocation(id);
    const stopped = new Set(round.map(({ id }) => id));
    const outcome = await waitUntilNoProblems(
      cluster,
      signal,
      async () =>
        describeMissingReplicas(
          before,
          (await cluster.healthyAllocations()).filter(({ id }) => !stopped.has(id)),
        ),
      CONVERGENCE_TIMEOUT_MS,
      say,
    );
    if (outcome.verdict !== "pass") return outcome;
    await cluster.clock.wait(GATEWAY_DISCOVERY_MS);
  }
}

/** Describes each movable job that has fewer replicas than before. */
function describeMissingReplicas(before: readonly RunningAllocation[], now: readonly RunningAllocation[]): string[] {
  const count = (copies: readonly RunningAllocation[], job: string): number =>
    copies.filter((copy) => copy.job === job).length;
  return MOVABLE_JOBS.filter((job) => count(now, job) < count(before, job)).map(
    (job) => `${job}: ${count(now, job)} of ${count(before, job)} replicas are healthy`,
  );
}

/**
 * Polls until `problems` returns none (pass) or `ms` milliseconds have elapsed (fail).
 * @param say receives the remaining problems as progress
 */
export async function waitUntilNoProblems(
  { clock }: DrillCluster,
  signal: AbortSignal,
  problems: () => Promise<readonly string[]>,
  ms = CONVERGENCE_TIMEOUT_MS,
  say: (line: string) => void = () => undefined,
): Promise<CheckOutcome> {
  const report = createProgressReporter(clock, say);
  const began = clock.now();
  for (;;) {
    signal.throwIfAborted();
    const found = await problems().catch((error: unknown) => [errorMessage(error)]);
    const took = clock.now() - began;
    if (found.length === 0) return passedOutcome(formatDuration(took));
    if (took >= ms)
      return failedOutcome(`after ${(took / 1_000).toFixed(0)} s: ${found.join("; ")}`, "see why: gvfx why");
    report(`waiting, ${(took / 1_000).toFixed(0)} of ${ms / 1_000} s: ${found.join("; ")}`);
    await clock.wait(POLL_INTERVAL_MS);
  }
}
