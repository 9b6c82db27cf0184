/** All drill cases, with the expectations for the leased worker. The plain worker is measured only for comparison. */
import { LONGEST_GAP, PROMISES } from "../../contracts/singleton";
import { Duration } from "../../contracts/units";
import type { DrillCase, Expected } from "./case";
import type { BoundId } from "./result";

/** Returns the time limit that contracts/singleton.ts guarantees for a bound. */
function promised(id: BoundId): Duration {
  const promise = PROMISES.find((it) => it.id === id);
  if (!promise)
    throw new Error(
      `contracts/singleton.ts promises no "${id}", which cases of the drill measure; add it, or give these cases another bound`,
    );
  return promise.most;
}

/** Expectation for a planned handover: the standby is already running, and waits only for the lease. */
export const HAND_OVER: Expected = { gap: promised("hand-over"), bound: "hand-over" };
/**
 * Expects the worker to keep running or be handed over. A Nomad client that connects to the frozen server blocks in the
 * TLS handshake until the machine resumes, because Nomad sets no deadline there (helper/tlsutil/config.go,
 * WrapTLSClient; helper/pool/pool.go). Its healthy node then counts as disconnected. Seen once in seven runs.
 */
const HAND_OVER_AT_MOST: Expected = { gap: promised("hand-over"), bound: "hand-over", mayRunOn: true };
/** Expectation for an unannounced node loss: the lease must expire first, and then its lock-delay. */
export const NODE_LOST: Expected = { gap: promised("node-lost"), bound: "node-lost" };
/** Expectation for a worker that dies on a healthy node: its lease must expire, as after a node loss. */
const WORKER_DIED: Expected = { gap: LONGEST_GAP };
const UNDISTURBED: Expected = { undisturbed: true };
/** Expects only no overlap and eventual recovery. The worker may be down during the fault and for a while after. */
const NEVER_TWO: Expected = {};

/**
 * Fault duration that makes a node lose the worker. It exceeds lease expiry (twice the TTL) plus lock-delay, 32 s, and
 * Nomad's detection of a lost node, 16 s.
 */
const LONG_ENOUGH = Duration.seconds(40);
/** Fault duration required by the paused-node and Consul-outage cases. */
const A_MINUTE = Duration.seconds(60);
/**
 * Duration of a brief partition: shorter than the heartbeat grace, and than the time after which the lease wrapper
 * stops the worker.
 */
const SHORT_CUT = Duration.seconds(4);
/** Time without an order that proves a brief partition: its duration, minus the second that one order may take. */
const CUT_SHOWS = Duration.seconds(3);
/**
 * Wait after a brief partition. Its effects show within 6 s of its end: Nomad detects a missed heartbeat after a 6 s
 * grace, and an unrenewed lease stops its worker 8 s after the partition began. The rest is margin for a busy machine.
 * If there is an effect, the case then waits until the lab is healthy.
 */
const AFTER_SHORT_CUT = Duration.seconds(10);
/**
 * Wait after killing the Nomad agent. Nomad detects a lost client at most 16 s after its last heartbeat: twice the
 * minimum TTL, plus the grace.
 */
const AFTER_AGENT = Duration.seconds(20);
/** How long Consul's new leader keeps a session that is not renewed: twice its TTL. */
const AFTER_CONSUL_LEADER = Duration.seconds(20);
/** How long a count of two stays registered: enough for the second plain worker to start and run for a while. */
const TWO_FOR = Duration.seconds(15);

const partition = (seconds: number, leader: boolean): DrillCase => ({
  id: `partition-${seconds}${leader ? "-leader" : ""}`,
  title: `worker's node${leader ? " (Nomad leader)" : ""} partitioned for ${seconds} s`,
  group: "Network",
  given: { leader: leader ? "worker-node" : "other", awayFromData: true },
  steps: [{ fault: "partition", at: "worker-node", for: Duration.seconds(seconds) }],
  expect: NODE_LOST,
  ...(seconds >= 90 ? { long: true } : {}),
  ...(seconds === 30 && !leader ? { smoke: true } : {}),
});

export const CASES: readonly DrillCase[] = [
  {
    id: "node-killed",
    title: "worker's node killed",
    group: "Nodes",
    given: { leader: "other", awayFromData: true },
    steps: [{ fault: "kill", at: "worker-node", for: "until replaced" }],
    expect: NODE_LOST,
    smoke: true,
  },
  {
    id: "node-killed-leader",
    title: "worker's node (Nomad leader) killed",
    group: "Nodes",
    given: { leader: "worker-node", awayFromData: true },
    steps: [{ fault: "kill", at: "worker-node", for: "until replaced" }],
    expect: NODE_LOST,
  },
  {
    id: "leader-silent",
    title: "Nomad leader on another machine paused",
    group: "Nodes",
    given: { leader: "witness" },
    steps: [{ fault: "pause", at: "leader", for: Duration.seconds(45) }],
    expect: HAND_OVER_AT_MOST,
  },
  {
    id: "node-paused",
    title: "worker's node paused for 60 s",
    group: "Nodes",
    given: { leader: "other", awayFromData: true },
    steps: [{ fault: "pause", at: "worker-node", for: A_MINUTE }],
    expect: { ...NODE_LOST, overlap: promised("frozen") },
  },

  {
    id: "cut-short",
    title: "worker's node partitioned for 4 s, within the heartbeat grace",
    group: "Network",
    steps: [{ fault: "partition", at: "worker-node", for: SHORT_CUT }, { wait: AFTER_SHORT_CUT }],
    expect: { ...UNDISTURBED, silentFor: CUT_SHOWS },
    smoke: true,
  },
  partition(30, false),
  partition(30, true),
  partition(90, false),
  partition(90, true),
  partition(300, false),
  partition(300, true),
  {
    id: "consul-cut",
    title: "worker's node partitioned from Consul only",
    group: "Network",
    steps: [{ fault: "cut-consul", at: "worker-node", for: LONG_ENOUGH }],
    expect: NEVER_TWO,
  },
  {
    id: "nomad-cut",
    title: "worker's node partitioned from Nomad only",
    group: "Network",
    given: { leader: "other" },
    steps: [{ fault: "cut-nomad", at: "worker-node", for: LONG_ENOUGH, replaces: true }],
    expect: HAND_OVER,
  },

  {
    id: "agent-killed",
    title: "Nomad agent killed, back after 2 s",
    group: "Processes",
    steps: [{ fault: "kill-nomad-agent" }, { wait: AFTER_AGENT }],
    expect: UNDISTURBED,
  },
  {
    id: "agent-dead",
    title: "Nomad agent down for 40 s, container still running",
    group: "Processes",
    given: { leader: "other" },
    steps: [{ fault: "crash-nomad", at: "worker-node", for: LONG_ENOUGH, replaces: true }],
    expect: HAND_OVER,
  },
  {
    id: "consul-agent-dead",
    title: "Consul agent on worker's node down for 40 s",
    group: "Processes",
    steps: [{ fault: "crash-consul", at: "worker-node", for: LONG_ENOUGH }],
    expect: UNDISTURBED,
  },
  {
    id: "engine-killed",
    title: "Docker daemon on worker's node killed",
    group: "Processes",
    given: { awayFromData: true },
    steps: [{ fault: "kill-engine", replaces: true }],
    expect: WORKER_DIED,
  },
  {
    id: "container-paused",
    title: "worker's container paused past its lease",
    group: "Processes",
    steps: [{ fault: "pause", at: "workers", for: Duration.seconds(40) }],
    expect: NEVER_TWO,
  },
  {
    id: "wrapper-killed",
    title: "lease program killed",
    group: "Processes",
    steps: [{ fault: "kill-wrapper", replaces: true }],
    expect: WORKER_DIED,
    smoke: true,
  },

  {
    id: "drain",
    title: "worker's node drained",
    group: "Operations",
    given: { awayFromData: true },
    steps: [{ act: "drain", replaces: true }],
    expect: HAND_OVER,
  },
  {
    id: "redeploy",
    title: "a new version",
    group: "Operations",
    steps: [{ act: "redeploy", replaces: true }],
    expect: HAND_OVER,
    smoke: true,
  },
  {
    id: "bad-redeploy",
    title: "a new version that crashes and is reverted",
    group: "Operations",
    steps: [{ act: "bad-redeploy" }, { wait: Duration.seconds(10) }],
    expect: NEVER_TWO,
  },
  {
    id: "job-restart",
    title: "job restart",
    group: "Operations",
    steps: [{ act: "restart-job", replaces: true }],
    expect: HAND_OVER,
  },
  {
    id: "alloc-stop",
    title: "alloc stop",
    group: "Operations",
    steps: [{ act: "stop-allocation", replaces: true }],
    expect: HAND_OVER,
  },
  {
    id: "stop-then-run",
    title: "job stop, then job run at once",
    group: "Operations",
    steps: [{ act: "stop-then-run", replaces: true }],
    expect: HAND_OVER,
  },
  {
    id: "scale-2",
    title: "job scale to 2",
    group: "Operations",
    steps: [{ act: "scale-to-2", for: TWO_FOR }],
    expect: { ...UNDISTURBED, refused: true },
  },
  {
    id: "count-2",
    title: "count 2 registered",
    group: "Operations",
    steps: [{ act: "register-count-2", for: TWO_FOR }],
    expect: { ...UNDISTURBED, refused: true },
  },
  {
    id: "replaced",
    title: "Terraform resource tainted and replaced",
    group: "Operations",
    steps: [{ act: "replace", replaces: true }],
    expect: HAND_OVER,
  },
  {
    id: "two-deploys",
    title: "two deploys at once",
    group: "Operations",
    steps: [{ act: "deploy-twice", replaces: true }, { wait: Duration.seconds(10) }],
    expect: HAND_OVER,
  },

  {
    id: "consul-leader",
    title: "Consul leader restarted",
    group: "Consul",
    steps: [{ fault: "restart-consul-leader" }, { wait: AFTER_CONSUL_LEADER }],
    expect: UNDISTURBED,
  },
  {
    id: "consul-down",
    title: "all Consul servers down for 60 s",
    group: "Consul",
    steps: [{ fault: "stop", at: "consul", for: A_MINUTE }],
    expect: NEVER_TWO,
  },

  {
    id: "clock",
    title: "worker's wall clock set an hour ahead, then an hour behind",
    group: "Clock",
    given: { movableClock: true },
    steps: [{ act: "clock-jump" }],
    expect: UNDISTURBED,
  },
];

/**
 * Returns the cases with the given ids.
 * @throws Error listing the unknown ids and all valid ones
 */
export function casesNamed(ids: readonly string[]): DrillCase[] {
  const unknown = ids.filter((id) => !CASES.some((it) => it.id === id));
  if (unknown.length > 0)
    throw new Error(
      `there is no case named ${unknown.join(", ")}, and nothing was done; the cases are: ${CASES.map(({ id }) => id).join(", ")}`,
    );
  return CASES.filter(({ id }) => ids.includes(id));
}
