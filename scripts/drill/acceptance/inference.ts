/**
 * `gvfx drill inference`: kills an app node while the RL service runs inference and training. Requests in flight on
 * that node must fail visibly and not be retried, because a repeated inference may trade twice. All other requests must
 * succeed.
 */
import { fail, pass } from "../../command/outcome";
import type { CheckResult } from "../../health/acceptance/result";
import { preconditionFailureOutcome, waitUntilNoProblems, type DrillOutcome } from "./failover";
import {
  catchErrorMessage,
  startProbing,
  buildOutageMeasurements,
  buildProbeTimelineLane,
  measureLongestOutage,
  type ProbeTarget,
} from "./availability-probes";
import type { DrillCluster, HealthyAllocation } from "./cluster";
import { JOBS } from "../../../contracts/services";

export interface InferenceDrillCluster extends DrillCluster {
  /** Requests one inference through the named node's gateway. @throws Error when it fails */
  infer(gateway: string): Promise<void>;
  /** Runs a training of several seconds through the named node's gateway. @throws Error when it fails */
  train(gateway: string): Promise<void>;
  /** Kills a node without a graceful shutdown. */
  kill(node: string): Promise<void>;
  /** Starts a killed node again. */
  heal(node: string): Promise<void>;
}

/**
 * Longest inference outage allowed. Covers the three HAProxy health checks, a second apart, that mark a replica down,
 * plus one request that waits for the first check (docs/decisions/0002-gateway.md).
 */
const MAX_OUTAGE_MS = 10_000;
/** Time for a training request to reach its replica and be counted by the gateway. */
const TRAINING_STAGGER_MS = 500;
/** Time under load before the node is killed, to show that requests succeed. */
const BASELINE_MS = 3_000;
/** Time for Nomad to detect the lost node, for the node to return, and for the guardian to move a replica back. */
const RECOVERY_TIMEOUT_MS = 180_000;

/**
 * Runs the inference drill. It kills the app node that is not the data node, so requests use the data node's gateway.
 */
export async function runInferenceDrill(
  world: InferenceDrillCluster,
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<DrillOutcome> {
  const { clock, appNodes, dataNode } = world;
  const began = clock.now();
  const lost = appNodes.find((node) => node !== dataNode)!;
  const listReplicas = async () => (await world.healthyAllocations()).filter(({ job }) => job === JOBS.rlService);
  const before = await listReplicas();
  if (!before.some(({ node }) => node === lost) || !before.some(({ node }) => node === dataNode))
    return preconditionFailureOutcome(
      "a replica of the RL service on each app node",
      `they are on ${before.map(({ node }) => node).join(", ") || "no node"}`,
      before.length < 2
        ? `see why one of its replicas is not running: gvfx why ${JOBS.rlService}`
        : `stop one of them, and Nomad places it on the other node: nomad alloc stop ${before[0].id}`,
    );
  const inferences: ProbeTarget = { label: `inference by ${dataNode}'s gateway`, ask: () => world.infer(dataNode) };
  // The first inference request trains a model. That must finish before the two measured training runs start.
  const unable = await catchErrorMessage(world.infer(dataNode));
  if (unable !== undefined)
    return preconditionFailureOutcome(
      "the RL service serves inference requests",
      unable,
      `see why: gvfx why ${JOBS.rlService}`,
    );
  // Start one training run on each replica. The gateway picks the replica with fewer requests in flight, so two
  // concurrent runs go to different replicas as long as nothing else is requested.
  const trainings: Promise<string | undefined>[] = [];
  for (let n = 0; n < 2; n++) {
    trainings.push(catchErrorMessage(world.train(dataNode)));
    await clock.wait(TRAINING_STAGGER_MS);
  }
  const watch = startProbing([inferences], clock, signal, 100);
  const checks: CheckResult[] = [];
  const faults: { from: number; to: number; kind: "fault"; what: string }[] = [];
  try {
    await clock.wait(BASELINE_MS);
    signal.throwIfAborted();
    say(`${lost}: killed`);
    const from = clock.now() - began;
    await world.kill(lost);
    const ended = await Promise.all(trainings);
    const failed = ended.filter((failure) => failure !== undefined);
    checks.push({
      id: "training",
      title: "the training run on the lost node returns an error to its caller, and the other run succeeds",
      outcome:
        failed.length === 1
          ? pass(`one succeeded, one failed: ${failed[0]}`)
          : fail(
              failed.length === 0
                ? "both succeeded: one was repeated, or none was on the lost node"
                : `both failed: ${failed.join("; ")}`,
              "see the log of the RL service and of the gateway on the other node",
            ),
    });
    await world.heal(lost);
    faults.push({ from, to: clock.now() - began, kind: "fault", what: `${lost} lost` });
    checks.push({
      id: "back",
      title: "the RL service has as many replicas as before, on the same nodes",
      outcome: await waitUntilNoProblems(
        world,
        signal,
        async () => findRecoveryProblems(before, await listReplicas()),
        RECOVERY_TIMEOUT_MS,
      ),
    });
  } finally {
    await world.heal(lost).catch(() => undefined);
    watch.stop();
  }
  const [watched] = await watch.done;
  const outage = measureLongestOutage(watched);
  const bad = watched.samples.filter(({ failure }) => failure !== undefined);
  checks.push({
    id: "inference",
    title: "inference continues on the other replica",
    outcome:
      outage <= MAX_OUTAGE_MS
        ? pass(
            `${watched.samples.length - bad.length} of ${watched.samples.length} answered, at most ${Math.round(outage)} ms without a response`,
          )
        : fail(
            `${Math.round(outage)} ms without a response (${bad[0]?.failure ?? "slow"}), and ${MAX_OUTAGE_MS} ms are allowed`,
            "see the gateway's checks",
          ),
  });
  return {
    checks,
    figures: buildOutageMeasurements([watched], MAX_OUTAGE_MS),
    lanes: [{ label: "injected fault", stretches: faults }, buildProbeTimelineLane(watched)],
  };
}

/** Compares the replicas with those before the fault. Replicas that share one node would not survive its loss. */
function findRecoveryProblems(before: readonly HealthyAllocation[], now: readonly HealthyAllocation[]): string[] {
  const emptyNodes = [...new Set(before.map(({ node }) => node))].filter(
    (name) => !now.some(({ node }) => node === name),
  );
  if (emptyNodes.length > 0) return emptyNodes.map((node) => `no replica runs on ${node}`);
  return now.length < before.length ? ["a replica is missing"] : [];
}
