/**
 * All drill cases, with the expectations for the platform's worker, which runs under a lease. A second, lease-less
 * worker is measured only for comparison.
 */
import { MAX_WORKER_DOWNTIME, WORKER_FAILOVER_GUARANTEES } from "../../contracts/singleton";
import { Duration } from "../../contracts/units";
import type { DrillCase, CaseExpectations } from "./case";
import type { TimingGuaranteeId } from "./result";

/** Returns the limit on worker downtime or overlap that contracts/singleton.ts guarantees for the given id. */
function guaranteedLimit(id: TimingGuaranteeId): Duration {
  const promise = WORKER_FAILOVER_GUARANTEES.find((it) => it.id === id);
  if (!promise)
    throw new Error(
      `contracts/singleton.ts defines no time limit "${id}", but drill cases measure it; add it, or give those cases another limit`,
    );
  return promise.most;
}

/** Expectation for a planned worker handover: the standby allocation already runs, and only needs the lease. */
export const EXPECT_PLANNED_WORKER_HANDOVER: CaseExpectations = {
  gap: guaranteedLimit("hand-over"),
  bound: "hand-over",
};
/**
 * Expects the worker to keep running or be handed over while the Nomad leader's machine is paused. A handover can occur
 * because a Nomad client that connects to the paused server blocks in the TLS handshake, where Nomad sets no deadline
 * (helper/tlsutil/config.go, WrapTLSClient; helper/pool/pool.go). The client's healthy node then counts as
 * disconnected. Seen once in seven runs.
 */
const EXPECT_OPTIONAL_HANDOVER: CaseExpectations = {
  gap: guaranteedLimit("hand-over"),
  bound: "hand-over",
  mayRunOn: true,
};
/**
 * Expectation for an unannounced node loss: the replacement worker must wait for the lease to expire, and then for
 * Consul's lock-delay.
 */
export const EXPECT_NODE_LOSS_FAILOVER: CaseExpectations = { gap: guaranteedLimit("node-lost"), bound: "node-lost" };
/** Expectation for a worker that dies on a healthy node: its lease must expire, as after a node loss. */
const EXPECT_RESTART_AFTER_EXPIRY: CaseExpectations = { gap: MAX_WORKER_DOWNTIME };
const EXPECT_NO_INTERRUPTION: CaseExpectations = { undisturbed: true };
/** Expects only that two workers never run at once, and that the worker recovers. Its downtime has no limit. */
const EXPECT_NO_OVERLAP: CaseExpectations = {};

/**
 * Fault duration long enough for the worker to move to another node. It exceeds both lease expiry (twice the TTL) plus
 * lock-delay, 32 s, and Nomad's detection of a lost node, 16 s.
 */
const PAST_LEASE_EXPIRY = Duration.seconds(40);
/** Duration of the fault in the drill cases that pause the worker's node or stop all Consul servers. */
const ONE_MINUTE = Duration.seconds(60);
/**
 * Duration of a brief network partition: shorter than Nomad's heartbeat_grace, and than the time after which failed
 * lease renewals stop the worker.
 */
const BRIEF_PARTITION = Duration.seconds(4);
/**
 * Minimum pause in the worker's orders that proves a brief partition took effect: the partition's duration, minus the
 * second that one order may take.
 */
const BRIEF_PARTITION_MIN_SILENCE = Duration.seconds(3);
/**
 * Time to keep observing after a brief partition. Any effect shows within 6 s of its end: Nomad detects a missed
 * heartbeat after a 6 s grace period, and a worker that cannot renew its lease is stopped 8 s after the partition
 * began. The rest is margin for a busy machine. If there is an effect, the drill then waits until the lab is healthy.
 */
const WAIT_AFTER_BRIEF_PARTITION = Duration.seconds(10);
/**
 * Wait after killing the Nomad agent. Nomad detects a lost client at most 16 s after its last heartbeat: twice the
 * minimum TTL, plus the grace.
 */
const WAIT_AFTER_AGENT_KILL = Duration.seconds(20);
/**
 * Wait after restarting Consul's leader: twice the lease's session TTL, which is how long the new leader keeps a
 * session that is not renewed.
 */
const WAIT_AFTER_CONSUL_ELECTION = Duration.seconds(20);
/**
 * How long the drill keeps the worker jobs at a count of two: enough for the lease-less comparison job to start and run
 * a second worker.
 */
const DOUBLE_COUNT_DURATION = Duration.seconds(15);

const partitionCase = (seconds: number, leader: boolean): DrillCase => ({
  id: `partition-${seconds}${leader ? "-leader" : ""}`,
  title: `worker's node${leader ? " (Nomad leader)" : ""} partitioned for ${seconds} s`,
  group: "Network",
  given: { leader: leader ? "worker-node" : "other", offDataNode: true },
  steps: [{ fault: "partition", at: "worker-node", for: Duration.seconds(seconds) }],
  expect: EXPECT_NODE_LOSS_FAILOVER,
  ...(seconds >= 90 ? { long: true } : {}),
  ...(seconds === 30 && !leader ? { smoke: true } : {}),
});

export const DRILL_CASES: readonly DrillCase[] = [
  {
    id: "node-killed",
    title: "worker's node killed",
    group: "Nodes",
    given: { leader: "other", offDataNode: true },
    steps: [{ fault: "kill", at: "worker-node", for: "until replaced" }],
    expect: EXPECT_NODE_LOSS_FAILOVER,
    smoke: true,
  },
  {
    id: "node-killed-leader",
    title: "worker's node (Nomad leader) killed",
    group: "Nodes",
    given: { leader: "worker-node", offDataNode: true },
    steps: [{ fault: "kill", at: "worker-node", for: "until replaced" }],
    expect: EXPECT_NODE_LOSS_FAILOVER,
  },
  {
    id: "leader-silent",
    title: "Nomad leader on another machine paused",
    group: "Nodes",
    given: { leader: "witness" },
    steps: [{ fault: "pause", at: "leader", for: Duration.seconds(45) }],
    expect: EXPECT_OPTIONAL_HANDOVER,
  },
  {
    id: "node-paused",
    title: "worker's node paused for 60 s",
    group: "Nodes",
    given: { leader: "other", offDataNode: true },
    steps: [{ fault: "pause", at: "worker-node", for: ONE_MINUTE }],
    expect: { ...EXPECT_NODE_LOSS_FAILOVER, overlap: guaranteedLimit("frozen") },
  },

  {
    id: "cut-short",
    title: "worker's node partitioned for 4 s, within the heartbeat grace",
    group: "Network",
    steps: [{ fault: "partition", at: "worker-node", for: BRIEF_PARTITION }, { wait: WAIT_AFTER_BRIEF_PARTITION }],
    expect: { ...EXPECT_NO_INTERRUPTION, silentFor: BRIEF_PARTITION_MIN_SILENCE },
    smoke: true,
  },
  partitionCase(30, false),
  partitionCase(30, true),
  partitionCase(90, false),
  partitionCase(90, true),
  partitionCase(300, false),
  partitionCase(300, true),
  {
    id: "consul-cut",
    title: "worker's node partitioned from Consul only",
    group: "Network",
    steps: [{ fault: "cut-consul", at: "worker-node", for: PAST_LEASE_EXPIRY }],
    expect: EXPECT_NO_OVERLAP,
  },
  {
    id: "nomad-cut",
    title: "worker's node partitioned from Nomad only",
    group: "Network",
    given: { leader: "other" },
    steps: [{ fault: "cut-nomad", at: "worker-node", for: PAST_LEASE_EXPIRY, replaces: true }],
    expect: EXPECT_PLANNED_WORKER_HANDOVER,
  },

  {
    id: "agent-killed",
    title: "Nomad agent killed, back after 2 s",
    group: "Processes",
    steps: [{ fault: "kill-nomad-agent" }, { wait: WAIT_AFTER_AGENT_KILL }],
    expect: EXPECT_NO_INTERRUPTION,
  },
  {
    id: "agent-dead",
    title: "Nomad agent down for 40 s, container still running",
    group: "Processes",
    given: { leader: "other" },
    steps: [{ fault: "crash-nomad", at: "worker-node", for: PAST_LEASE_EXPIRY, replaces: true }],
    expect: EXPECT_PLANNED_WORKER_HANDOVER,
  },
  {
    id: "consul-agent-dead",
    title: "Consul agent on worker's node down for 40 s",
    group: "Processes",
    steps: [{ fault: "crash-consul", at: "worker-node", for: PAST_LEASE_EXPIRY }],
    expect: EXPECT_NO_INTERRUPTION,
  },
  {
    id: "engine-killed",
    title: "Docker daemon on worker's node killed",
    group: "Processes",
    given: { offDataNode: true },
    steps: [{ fault: "kill-engine", replaces: true }],
    expect: EXPECT_RESTART_AFTER_EXPIRY,
  },
  {
    id: "container-paused",
    title: "worker's container paused past its lease",
    group: "Processes",
    steps: [{ fault: "pause", at: "workers", for: Duration.seconds(40) }],
    expect: EXPECT_NO_OVERLAP,
  },
  {
    id: "wrapper-killed",
    title: "lease program killed",
    group: "Processes",
    steps: [{ fault: "kill-wrapper", replaces: true }],
    expect: EXPECT_RESTART_AFTER_EXPIRY,
    smoke: true,
  },

  {
    id: "drain",
    title: "worker's node drained",
    group: "Operations",
    given: { offDataNode: true },
    steps: [{ act: "drain", replaces: true }],
    expect: EXPECT_PLANNED_WORKER_HANDOVER,
  },
  {
    id: "redeploy",
    title: "a new version",
    group: "Operations",
    steps: [{ act: "redeploy", replaces: true }],
    expect: EXPECT_PLANNED_WORKER_HANDOVER,
    smoke: true,
  },
  {
    id: "bad-redeploy",
    title: "a new version that crashes and is reverted",
    group: "Operations",
    steps: [{ act: "bad-redeploy" }, { wait: Duration.seconds(10) }],
    expect: EXPECT_NO_OVERLAP,
  },
  {
    id: "job-restart",
    title: "job restart",
    group: "Operations",
    steps: [{ act: "restart-job", replaces: true }],
    expect: EXPECT_PLANNED_WORKER_HANDOVER,
  },
  {
    id: "alloc-stop",
    title: "alloc stop",
    group: "Operations",
    steps: [{ act: "stop-allocation", replaces: true }],
    expect: EXPECT_PLANNED_WORKER_HANDOVER,
  },
  {
    id: "stop-then-run",
    title: "job stop, then job run at once",
    group: "Operations",
    steps: [{ act: "stop-then-run", replaces: true }],
    expect: EXPECT_PLANNED_WORKER_HANDOVER,
  },
  {
    id: "scale-2",
    title: "job scale to 2",
    group: "Operations",
    steps: [{ act: "scale-to-2", for: DOUBLE_COUNT_DURATION }],
    expect: { ...EXPECT_NO_INTERRUPTION, refused: true },
  },
  {
    id: "count-2",
    title: "count 2 registered",
    group: "Operations",
    steps: [{ act: "register-count-2", for: DOUBLE_COUNT_DURATION }],
    expect: { ...EXPECT_NO_INTERRUPTION, refused: true },
  },
  {
    id: "replaced",
    title: "Terraform resource tainted and replaced",
    group: "Operations",
    steps: [{ act: "replace", replaces: true }],
    expect: EXPECT_PLANNED_WORKER_HANDOVER,
  },
  {
    id: "two-deploys",
    title: "two deploys at once",
    group: "Operations",
    steps: [{ act: "deploy-twice", replaces: true }, { wait: Duration.seconds(10) }],
    expect: EXPECT_PLANNED_WORKER_HANDOVER,
  },

  {
    id: "consul-leader",
    title: "Consul leader restarted",
    group: "Consul",
    steps: [{ fault: "restart-consul-leader" }, { wait: WAIT_AFTER_CONSUL_ELECTION }],
    expect: EXPECT_NO_INTERRUPTION,
  },
  {
    id: "consul-down",
    title: "all Consul servers down for 60 s",
    group: "Consul",
    steps: [{ fault: "stop", at: "consul", for: ONE_MINUTE }],
    expect: EXPECT_NO_OVERLAP,
  },

  {
    id: "clock",
    title: "worker's wall clock set an hour ahead, then an hour behind",
    group: "Clock",
    given: { movableClock: true },
    steps: [{ act: "clock-jump" }],
    expect: EXPECT_NO_INTERRUPTION,
  },
];

/**
 * Returns the cases with the given ids.
 * @throws Error listing the unknown ids and all valid ones
 */
export function findCasesById(ids: readonly string[]): DrillCase[] {
  const unknown = ids.filter((id) => !DRILL_CASES.some((it) => it.id === id));
  if (unknown.length > 0)
    throw new Error(
      `there is no case named ${unknown.join(", ")}, and nothing was done; the cases are: ${DRILL_CASES.map(({ id }) => id).join(", ")}`,
    );
  return DRILL_CASES.filter(({ id }) => ids.includes(id));
}
