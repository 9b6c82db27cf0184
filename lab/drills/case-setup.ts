/** Establishes a drill case's preconditions before anything is measured. */
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import type { CasePreconditions } from "./case";
import { hasFakeWallClock, withFakeWallClock } from "./job-variants";
import type { NomadOperatorClient } from "../../scripts/systems/nomad/operator";
import type { WorkerJobVariant } from "./result";
import type { RunningWorker } from "./drill-lab";
import { WORKER_WITHOUT_LEASE_JOB_ID } from "./tick-record";
import type { DrillWorkerJobController } from "./worker-jobs";

export interface CaseSetupContext {
  readonly say: (line: string) => void;
  readonly wait: (time: Duration) => Promise<void>;
  readonly problems: () => Promise<readonly string[]>;
  readonly running: (policy: WorkerJobVariant) => readonly RunningWorker[];
  readonly jobs: Pick<DrillWorkerJobController, "leased" | "placePlain" | "allocations" | "current">;
  readonly operator: Pick<
    NomadOperatorClient,
    "servers" | "transferLeadership" | "register" | "job" | "close" | "open" | "stopAllocation"
  >;
  readonly dataNode: string;
  readonly witness: string;
  /** Longest time between two Nomad heartbeats of a node. */
  readonly heartbeat: Duration;
}

/** Time allowed for a lab to become healthy after an outage. */
const HEALTHY_TIMEOUT = Duration.minutes(3);
/**
 * Time allowed for placing an allocation. With a cached image it starts in seconds, but a predecessor may first take
 * its shutdown delay and kill timeout.
 */
const PLACEMENT_TIMEOUT = Duration.seconds(60);
const LEADER_TRANSFER_TIMEOUT = Duration.seconds(30);

/**
 * Brings the lab into the state that a case requires.
 * @throws Error naming the precondition that was not met in time
 */
export async function setUpCase(given: CasePreconditions, stage: CaseSetupContext): Promise<void> {
  await waitUntilHealthy(stage);
  if (given.offDataNode) await moveWorkerOffDataNode(stage);
  if (given.movableClock) await deployMovableClock(stage);
  await colocatePlainWorker(given, stage);
  if (given.leader) await ensureNomadLeader(given.leader, stage);
  await waitUntilHealthy(stage);
}

async function waitUntilHealthy(stage: CaseSetupContext): Promise<void> {
  let problems: readonly string[] = [];
  await waitUntil(
    HEALTHY_TIMEOUT,
    stage,
    async () => (problems = await stage.problems()).length === 0,
    () =>
      `the lab is unhealthy, so a case would be inconclusive: ${problems.join("; ")}; see: npm run gvfx -- lab status`,
  );
}

async function moveWorkerOffDataNode({ jobs, operator, dataNode, ...stage }: CaseSetupContext): Promise<void> {
  if (stage.running("lease")[0]?.node !== dataNode) return;
  stage.say(`the worker is moved off ${dataNode}`);
  await operator.close(dataNode);
  try {
    for (const { id } of await jobs.current(JOBS.worker)) await operator.stopAllocation(id);
    await waitUntil(
      PLACEMENT_TIMEOUT,
      stage,
      async () => stage.running("lease").some(({ node }) => node !== dataNode),
      () => `the worker did not leave ${dataNode}`,
    );
  } finally {
    await operator.open(dataNode);
  }
  await waitUntilHealthy({ jobs, operator, dataNode, ...stage });
}

async function deployMovableClock(stage: CaseSetupContext): Promise<void> {
  const job = await stage.jobs.leased();
  if (hasFakeWallClock(job)) return;
  stage.say("the worker is deployed with a wall clock that can be moved");
  const before = stage.running("lease")[0]?.instance;
  await stage.operator.register(withFakeWallClock(job));
  await waitUntil(
    PLACEMENT_TIMEOUT,
    stage,
    async () => stage.running("lease").some(({ instance }) => instance !== before),
    () => "the worker with a clock that can be moved did not start",
  );
  await waitUntilHealthy(stage);
}

/** Ensures that exactly one lease-less comparison worker, with no restarts, runs on the lease-holding worker's node. */
async function colocatePlainWorker(given: CasePreconditions, stage: CaseSetupContext): Promise<void> {
  const movableClock = given.movableClock === true;
  const node = stage.running("lease")[0]?.node;
  if (!node) throw new Error("no running worker with a lease was observed");
  if (await isPlainWorkerReady(node, movableClock, stage)) return;
  stage.say(`the plain worker is placed on ${node}`);
  await stage.jobs.placePlain(node);
  const registered = await stage.operator.job(WORKER_WITHOUT_LEASE_JOB_ID);
  if (movableClock && registered) await stage.operator.register(withFakeWallClock(registered));
  await waitUntil(
    PLACEMENT_TIMEOUT,
    stage,
    async () => isPlainWorkerReady(node, movableClock, stage),
    () => `the plain worker does not run on ${node} alone; see: npm run gvfx -- why ${WORKER_WITHOUT_LEASE_JOB_ID}`,
  );
}

async function isPlainWorkerReady(
  node: string,
  movableClock: boolean,
  { jobs, operator, running }: CaseSetupContext,
): Promise<boolean> {
  const seen = running("plain");
  if (seen.length !== 1 || seen[0].node !== node) return false;
  const [registered, current] = await Promise.all([
    operator.job(WORKER_WITHOUT_LEASE_JOB_ID),
    jobs.current(WORKER_WITHOUT_LEASE_JOB_ID),
  ]);
  const fresh =
    current.length === 1 && current[0].node === node && current[0].tasks.every(({ restarts }) => restarts === 0);
  const prefers = JSON.stringify(registered?.Affinities ?? []).includes(`"${node}"`);
  return fresh && prefers && registered !== undefined && hasFakeWallClock(registered) === movableClock;
}

async function ensureNomadLeader(
  who: NonNullable<CasePreconditions["leader"]>,
  stage: CaseSetupContext,
): Promise<void> {
  const node = stage.running("lease")[0]?.node;
  const servers = await stage.operator.servers();
  const wanted = who === "worker-node" ? node : who === "witness" ? stage.witness : undefined;
  const leader = servers.find((server) => server.leader)?.name;
  if (wanted === undefined ? leader !== undefined && leader !== node : leader === wanted) return;
  const target = servers.find(({ name }) => name === (wanted ?? stage.witness));
  if (!target)
    throw new Error(
      `no Nomad server is named ${wanted ?? stage.witness}; there are ${servers.map(({ name }) => name).join(", ")}`,
    );
  stage.say(`Nomad's leadership moves to ${target.name}`);
  await stage.operator.transferLeadership(target.id);
  await waitUntil(
    LEADER_TRANSFER_TIMEOUT,
    stage,
    async () => (await stage.operator.servers()).find((server) => server.leader)?.name === target.name,
    () => `${target.name} did not become Nomad's leader`,
  );
  // Wait until every node has sent a heartbeat to the current Nomad leader. Until then a new leader applies the longer
  // failover_heartbeat_ttl, and would detect a node's loss half a minute late. Another drill case tests that delay.
  await stage.wait(stage.heartbeat.plus(Duration.seconds(1)));
}

async function waitUntil(
  time: Duration,
  { wait }: Pick<CaseSetupContext, "wait">,
  holds: () => Promise<boolean>,
  otherwise: () => string,
): Promise<void> {
  const end = Date.now() + time.milliseconds;
  while (!(await holds())) {
    if (Date.now() > end) throw new Error(`${otherwise()} (within ${time})`);
    await wait(Duration.ms(500));
  }
}
