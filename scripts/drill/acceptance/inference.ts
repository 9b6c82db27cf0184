/**
 * `gvfx drill inference`: an app node dies while the RL service runs inference and training. Requests in flight on
 * that node must fail promptly and not be retried, because a repeated inference may trade twice. All other requests
 * must succeed.
 */
import { DEAD_NODE_DETECTION_TIMEOUT_MS } from "../../../contracts/keepalive";
import { JOBS } from "../../../contracts/services";
import { errorMessage } from "../../command/format";
import { failedOutcome, inconclusiveOutcome, passedOutcome, type CheckOutcome } from "../../command/outcome";
import { Unreachable } from "../../systems/http";
import { buildProbeTimelineLane, catchErrorMessage, startProbing, type ProbeHistory } from "./availability-probes";
import type { DrillCluster, RunningAllocation } from "./cluster";
import { preconditionFailureOutcome, type DrillOutcome } from "./failover";

export interface InferenceDrillCluster extends DrillCluster {
  /** Requests one inference through the named node's gateway. @throws Error when it fails */
  infer(gateway: string): Promise<void>;
  /** Runs a training through the named node's gateway. @throws Error when it fails */
  train(gateway: string, steps: number, signal: AbortSignal): Promise<void>;
  /** Returns whether the node's gateway responds. */
  answers(node: string): Promise<boolean>;
  /** Kills a sandbox's node without a graceful shutdown. */
  kill(node: string): Promise<void>;
  /** Starts a killed node again. */
  heal(node: string): Promise<void>;
}

export interface InferenceDrillOptions {
  /**
   * Tells the operator to power the node off or on.
   * @default the drill kills and starts the node itself
   */
  readonly instruct?: (line: string) => void;
  /**
   * Runs `work` while holding the Consul lock that blocks conflicting gvfx commands.
   * @default runs it without a lock
   */
  readonly underClaim?: <Result>(work: (signal: AbortSignal) => Promise<Result>) => Promise<Result>;
}

/**
 * Longest inference outage allowed. Covers the three HAProxy health checks, a second apart, that mark a replica down,
 * plus one request that waits for the first check (docs/decisions/0003-network.md).
 */
const MAX_OUTAGE_MS = 10_000;
/**
 * Number of concurrent inference clients. A single client that hangs on the dead node would hide that the other replica
 * still responds.
 */
const CALLERS = 3;
const POLL_INTERVAL_MS = 500;
const PROGRESS_INTERVAL_MS = 15_000;
/** Delay between starting two training runs, so that the gateway counts the first before it routes the second. */
const TRAINING_STAGGER_MS = 500;
/** Time under load before the node is killed, to show that requests succeed. */
const BASELINE_MS = 3_000;
/** Steps in one rollout of the app's PPO (reinforcement learning) algorithm: the shortest possible training run. */
const ROLLOUT_STEPS = 2_048;
/** Target duration of a training run. It must outlast killing the node, which takes longer by hand than in a sandbox. */
const TRAINING_MS = { sandbox: 30_000, operator: 90_000 };
/** Consecutive unanswered requests after which a node counts as lost. */
const MISSES_UNTIL_LOST = 3;
const LOSS_TIMEOUT_MS = 300_000;
/** Time for the operator to switch the node on, and for it to boot. */
const BOOT_TIMEOUT_MS = 600_000;
/** Time allowed for the guardian (watchdog job) to move a replica to the restarted node, and for PyTorch to load. */
const RECOVERY_TIMEOUT_MS = 360_000;

interface Training {
  /** When and how the training run ended; undefined while it is running. */
  end?: { readonly at: number; readonly failure?: string; readonly isOwnTimeout?: boolean };
}

interface Run {
  readonly cluster: InferenceDrillCluster;
  readonly say: (line: string) => void;
  readonly signal: AbortSignal;
  readonly instruct: InferenceDrillOptions["instruct"];
  /** Name of the app node that the drill takes down. */
  readonly lost: string;
}

/** Runs the inference drill. Sends requests through the data node's gateway, and takes down the other app node. */
export async function runInferenceDrill(
  cluster: InferenceDrillCluster,
  say: (line: string) => void,
  signal: AbortSignal,
  { instruct, underClaim = (work) => work(signal) }: InferenceDrillOptions = {},
): Promise<DrillOutcome> {
  const { appNodes, dataNode } = cluster;
  const run: Run = { cluster, say, signal, instruct, lost: appNodes.find((node) => node !== dataNode)! };
  const listReplicas = async () => (await cluster.healthyAllocations()).filter(({ job }) => job === JOBS.rlService);
  const before = await listReplicas();
  const callers = Array.from({ length: CALLERS }, (_, index) => ({
    label: `inference by ${dataNode}'s gateway, caller ${index + 1}`,
    send: () => cluster.infer(dataNode),
  }));
  let watch: ReturnType<typeof startProbing> | undefined;
  try {
    const loss = await underClaim(async (claimed) => {
      const steps = await prepareTraining({ ...run, signal: claimed }, before);
      if (typeof steps !== "number") return steps;
      return loseNode({ ...run, signal: claimed }, steps, () => {
        watch = startProbing(callers, cluster.clock, signal, POLL_INTERVAL_MS);
      });
    });
    if (!watch) return loss;
    // Release the drill's Consul lock before waiting for recovery: while it is held, the guardian (watchdog job) does
    // not rebalance replicas.
    const back = await waitForRecovery(run, before, listReplicas);
    watch.stop();
    const watched = await watch.done;
    const gap = measureLongestGap(watched);
    return {
      checks: [
        ...loss.checks,
        { id: "back", title: "the RL service has as many replicas as before, on the same nodes", outcome: back },
        { id: "inference", title: "inference continues on the other replica", outcome: judgeInference(watched, gap) },
      ],
      figures: [
        {
          title: `inference by ${dataNode}'s gateway: longest time without a response`,
          value: gap,
          unit: "ms",
          atMost: MAX_OUTAGE_MS,
        },
        ...loss.figures,
      ],
      lanes: [...loss.lanes, ...watched.map(buildProbeTimelineLane)],
    };
  } finally {
    watch?.stop();
  }
}

/** Returns how many steps a training run needs to last `TRAINING_MS` on this cluster, or why the drill cannot start. */
async function prepareTraining(run: Run, before: readonly RunningAllocation[]): Promise<number | DrillOutcome> {
  const { cluster, signal, lost } = run;
  const { clock, dataNode } = cluster;
  if (![lost, dataNode].every((name) => before.some(({ node }) => node === name)))
    return preconditionFailureOutcome(
      "a healthy replica of the RL service on each app node",
      `they are on ${before.map(({ node }) => node).join(", ") || "no node"}`,
      before.length < 2
        ? `see why one of its replicas is not healthy: gvfx why ${JOBS.rlService}`
        : `stop one of them, and Nomad places it on the other node: nomad alloc stop ${before[0].id}`,
    );
  if (!(await cluster.answers(lost)))
    return preconditionFailureOutcome(
      `the gateway on ${lost} responds`,
      "it does not, so the loss of its node could not be detected",
      `see why: gvfx why ${JOBS.gateway}`,
    );
  const durations: number[] = [];
  const warmUp = async (): Promise<void> => {
    // Warm up the RL service, whose replicas load libraries on their first calls. Three inferences and three training
    // runs reach both replicas, so at least one training run is timed without that loading delay.
    for (let n = 0; n < 3; n++) await cluster.infer(dataNode);
    for (let n = 0; n < 3; n++) {
      const began = clock.now();
      await cluster.train(dataNode, ROLLOUT_STEPS, signal);
      durations.push(Math.max(1, clock.now() - began));
    }
  };
  let warm: { readonly failure?: string } | undefined;
  void catchErrorMessage(warmUp()).then((failure) => (warm = { failure }));
  await waitFor(run, "a model and three short trainings", Infinity, () => warm !== undefined);
  if (warm?.failure !== undefined)
    return preconditionFailureOutcome(
      "the RL service serves inference requests",
      warm.failure,
      `see why: gvfx why ${JOBS.rlService}`,
    );
  return ROLLOUT_STEPS * Math.ceil(TRAINING_MS[run.instruct ? "operator" : "sandbox"] / Math.min(...durations));
}

/** Starts two training runs, takes the node down, evaluates how the runs ended, and brings the node back. */
async function loseNode(run: Run, steps: number, startInference: () => void): Promise<DrillOutcome> {
  const { cluster, say, instruct, lost } = run;
  const { clock } = cluster;
  const finished = new AbortController();
  // The gateway picks the replica with fewer requests in flight, so two concurrent runs go to different replicas as
  // long as nothing else is requested.
  const trainings: Training[] = [{}, {}];
  for (const training of trainings) {
    void cluster.train(cluster.dataNode, steps, finished.signal).then(
      () => (training.end = { at: clock.now() }),
      (error: unknown) => {
        const isOwnTimeout = error instanceof Unreachable && error.reason === "timeout";
        training.end = { at: clock.now(), failure: errorMessage(error), isOwnTimeout };
      },
    );
    await clock.wait(TRAINING_STAGGER_MS);
  }
  const began = clock.now();
  startInference();
  let loss: DrillOutcome;
  let killing: Promise<void> | undefined;
  try {
    await clock.wait(BASELINE_MS);
    run.signal.throwIfAborted();
    killing = instruct
      ? Promise.resolve(instruct(`Cut the power of ${lost} now, without a shutdown.`))
      : cluster.kill(lost);
    const [lostAt] = await Promise.all([
      waitForLoss({ ...run, signal: AbortSignal.any([run.signal, finished.signal]) }),
      killing,
    ]);
    if (lostAt === undefined)
      throw new Error(
        `${lost} still answers after ${LOSS_TIMEOUT_MS / 1_000} s, so nothing was tested.\nFix: run the drill again, and cut that machine's power when prompted`,
      );
    say(`${lost}: ${instruct ? "stopped answering" : "killed"}`);
    await waitFor(run, "the two trainings to end", Infinity, () => {
      const running = trainings.filter(({ end }) => !end).length;
      const hasFailure = trainings.some(({ end }) => end?.failure !== undefined);
      // If one training run succeeded, the other is on the lost node. Wait up to twice `DEAD_NODE_DETECTION_TIMEOUT_MS` for it to
      // fail, so that the report can show by how much it missed the limit.
      return (
        running === 0 || (running === 1 && !hasFailure && clock.now() - lostAt > 2 * DEAD_NODE_DETECTION_TIMEOUT_MS)
      );
    });
    const fault = { from: lostAt - began, to: clock.now() - began, kind: "fault", what: `${lost} lost` } as const;
    loss = { ...reportTrainings(trainings, lostAt), lanes: [{ label: "injected fault", stretches: [fault] }] };
  } finally {
    finished.abort();
    if (killing && instruct) instruct(`Power ${lost} on again.`);
    else if (killing) await killing.finally(() => cluster.heal(lost));
  }
  await waitFor(run, `${lost} to answer again`, BOOT_TIMEOUT_MS, () => cluster.answers(lost));
  return loss;
}

/**
 * Waits until the node stops responding. Returns the send time of the last request that it answered, which is the
 * earliest time at which it can have gone down, or undefined on timeout.
 */
async function waitForLoss(run: Run): Promise<number | undefined> {
  const { cluster, lost } = run;
  let answeredAt = cluster.clock.now();
  let misses = 0;
  const isLost = await waitFor(run, `${lost} to stop answering`, LOSS_TIMEOUT_MS, async () => {
    const sentAt = cluster.clock.now();
    if (await cluster.answers(lost)) [answeredAt, misses] = [sentAt, 0];
    else misses += 1;
    return misses >= MISSES_UNTIL_LOST;
  });
  return isLost ? answeredAt : undefined;
}

function reportTrainings(trainings: readonly Training[], lostAt: number): Omit<DrillOutcome, "lanes"> {
  const errors = trainings.flatMap(({ end }) =>
    end?.failure !== undefined && !end.isOwnTimeout && end.at >= lostAt ? [end.at - lostAt] : [],
  );
  return {
    checks: [
      {
        id: "training",
        title: "the training run on the lost node returns an error to its caller, and the other run succeeds",
        outcome: judgeTrainings(trainings, lostAt),
      },
    ],
    figures: errors.slice(0, 1).map((ms) => ({
      title: "the lost training: time until its error",
      value: toSeconds(ms),
      unit: "s",
      atMost: toSeconds(DEAD_NODE_DETECTION_TIMEOUT_MS),
    })),
  };
}

function judgeTrainings(trainings: readonly Training[], lostAt: number): CheckOutcome {
  const seeLogs = "see the log of the RL service and of the gateway on the other node";
  const updateGateway = "deploy app, so that the gateway detects a dead node, and run the drill again";
  const ends = trainings.flatMap(({ end }) => end ?? []);
  const failed = ends.filter(({ failure }) => failure !== undefined);
  const early = failed.find(({ at }) => at < lostAt);
  if (early) return failedOutcome(`a training failed before the node was lost: ${early.failure}`, seeLogs);
  if (ends.some(({ at }) => at < lostAt))
    return inconclusiveOutcome(
      "a training had finished before the node was lost, so the node's loss may not have interrupted one",
      "run the drill again, and cut the power as soon as it asks",
    );
  if (ends.length < trainings.length || failed.some(({ isOwnTimeout }) => isOwnTimeout))
    return failedOutcome("a training got no response, and the drill stopped waiting for it", updateGateway);
  if (failed.length === 0)
    return failedOutcome(
      "both training requests succeeded, although one should have failed: it was retried, or neither ran on the lost node",
      seeLogs,
    );
  if (failed.length > 1)
    return failedOutcome(`both training requests failed: ${failed.map(({ failure }) => failure).join("; ")}`, seeLogs);
  const [{ at, failure }] = failed;
  const detail = `one succeeded, one failed after ${toSeconds(at - lostAt)} s: ${failure}`;
  return at - lostAt <= DEAD_NODE_DETECTION_TIMEOUT_MS
    ? passedOutcome(detail)
    : failedOutcome(`${detail}; ${toSeconds(DEAD_NODE_DETECTION_TIMEOUT_MS)} s are allowed`, updateGateway);
}

/** Returns the longest time in milliseconds in which no caller got a successful response. */
function measureLongestGap(watched: readonly ProbeHistory[]): number {
  const samples = watched.flatMap((history) => history.samples);
  const successes = samples.filter(({ failure }) => failure === undefined).map(({ at, tookMs }) => at + tookMs);
  const end = Math.max(0, ...samples.map(({ at, tookMs }) => at + tookMs));
  const times = [0, ...successes.sort((a, b) => a - b), end];
  return Math.round(Math.max(...times.slice(1).map((time, index) => time - times[index])));
}

function judgeInference(watched: readonly ProbeHistory[], gap: number): CheckOutcome {
  const samples = watched.flatMap((history) => history.samples);
  const failed = samples.filter(({ failure }) => failure !== undefined);
  const hung = failed.find(({ tookMs }) => tookMs > DEAD_NODE_DETECTION_TIMEOUT_MS);
  const fix = "see the gateway's checks";
  if (failed.length === samples.length) return failedOutcome(`none of ${samples.length} requests was answered`, fix);
  if (gap > MAX_OUTAGE_MS)
    return failedOutcome(
      `${gap} ms without a response (${failed[0]?.failure ?? "slow"}), and ${MAX_OUTAGE_MS} ms are allowed`,
      fix,
    );
  if (hung)
    return failedOutcome(`a request hung for ${toSeconds(hung.tookMs)} s before it failed: ${hung.failure}`, fix);
  return passedOutcome(
    `${samples.length - failed.length} of ${samples.length} answered, at most ${gap} ms without a response`,
  );
}

async function waitForRecovery(
  run: Run,
  before: readonly RunningAllocation[],
  listReplicas: () => Promise<readonly RunningAllocation[]>,
): Promise<CheckOutcome> {
  const { cluster, lost } = run;
  const began = cluster.clock.now();
  let problems: string[] = [];
  const isBack = await waitFor(run, `a healthy replica on ${lost}`, RECOVERY_TIMEOUT_MS, async () => {
    problems = (await cluster.answers(lost))
      ? await listReplicas().then(
          (now) => findRecoveryProblems(before, now),
          (error: unknown) => [errorMessage(error)],
        )
      : [`${lost} does not answer`];
    return problems.length === 0;
  });
  const took = `${toSeconds(cluster.clock.now() - began).toFixed(1)} s`;
  return isBack ? passedOutcome(took) : failedOutcome(`after ${took}: ${problems.join("; ")}`, "see why: gvfx why");
}

/**
 * Compares the RL service's replicas with those before the fault, and reports a node left without one or a missing
 * replica.
 */
function findRecoveryProblems(before: readonly RunningAllocation[], now: readonly RunningAllocation[]): string[] {
  const emptyNodes = [...new Set(before.map(({ node }) => node))].filter(
    (name) => !now.some(({ node }) => node === name),
  );
  if (emptyNodes.length > 0) return emptyNodes.map((node) => `no healthy replica runs on ${node}`);
  return now.length < before.length ? ["a replica is missing"] : [];
}

/**
 * Polls until `holds` returns true, printing progress meanwhile. Returns false on timeout.
 * @param timeoutMs Infinity when waiting for HTTP requests, which have their own timeouts
 */
async function waitFor(
  { cluster: { clock }, say, signal }: Run,
  what: string,
  timeoutMs: number,
  holds: () => boolean | Promise<boolean>,
): Promise<boolean> {
  const began = clock.now();
  for (let reportAt = 0; ; await clock.wait(POLL_INTERVAL_MS)) {
    signal.throwIfAborted();
    if (await holds()) return true;
    const waited = clock.now() - began;
    if (waited >= timeoutMs) return false;
    if (waited < reportAt) continue;
    say(`waiting for ${what}${reportAt > 0 ? ` (${Math.round(waited / 1_000)} s)` : ""}`);
    reportAt += PROGRESS_INTERVAL_MS;
  }
}

function toSeconds(ms: number): number {
  return Math.round(ms / 100) / 10;
}
