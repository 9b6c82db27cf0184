/**
 * Constants behind the guarantee of a single worker: timings of Consul and Nomad that the platform does not configure,
 * each with its source, and the platform's own limits. environments/singleton checks them against an environment's
 * settings.
 */
import { LONGEST_REQUEST_DURATION } from "./http";
import { Duration } from "./units";

/**
 * Minimum safety margin of the timing constraints in runtime/worker-lease/README.md. It covers clock error, machine
 * load and unforeseen delays.
 */
export const MIN_TIMING_MARGIN = Duration.seconds(1);

/** Shortest session TTL that Consul accepts (agent/consul/config.go, SessionTTLMin). */
export const MIN_CONSUL_SESSION_TTL = Duration.seconds(10);
/**
 * Consul invalidates an unrenewed session after twice its TTL (agent/structs/structs.go, SessionTTLMultiplier).
 */
export const SESSION_TTL_MULTIPLE = 2;
/**
 * Longest lock-delay that Consul applies. It silently caps longer values (agent/structs/structs.go, MaxLockDelay;
 * agent/consul/state/session.go).
 */
export const LONGEST_LOCK_DELAY = Duration.seconds(60);
/**
 * How long a partitioned Consul leader may keep responding: Raft's leader lease of 500 ms times Consul's multiplier of
 * 5 (agent/consul/config.go, DefaultRaftMultiplier).
 */
export const MAX_STALE_CONSUL_LEADER_DURATION = Duration.ms(2_500);

/**
 * Longest delay before a Nomad client retries a heartbeat after finding no leader: 15 s plus up to 15 s, or 25 s plus
 * up to 5 s (client/client.go, getHeartbeatRetryIntv).
 */
export const LONGEST_HEARTBEAT_RETRY = Duration.seconds(30);
/**
 * Longest delay before a Nomad client retries an overdue heartbeat: 1 s plus up to 1 s (client/client.go,
 * getHeartbeatRetryIntv).
 */
export const MAX_OVERDUE_HEARTBEAT_RETRY_DELAY = Duration.seconds(2);
/**
 * Nomad picks each heartbeat TTL at random, between the minimum TTL and this multiple of it (nomad/heartbeat.go,
 * resetHeartbeatTimer).
 */
export const MAX_HEARTBEAT_TTL_MULTIPLE = 2;
/** Time allowed for Nomad's servers to elect a new leader, which takes them about 3 s. */
export const NOMAD_ELECTION_ALLOWANCE = Duration.seconds(5);

/**
 * Time allowed for a replacement worker to be placed, start its container and write its first rows. A busy machine can
 * exceed it, which lengthens the gap but cannot cause an overlap.
 */
export const WORKER_START_ALLOWANCE = Duration.seconds(5);
/**
 * Time allowed for the worker's supervisor (runtime/worker-lease) to kill all of the worker's processes and confirm
 * that they have exited: one 100 ms timer tick, plus a margin for a busy machine.
 */
export const WORKER_KILL_ALLOWANCE = Duration.seconds(1);

/**
 * Longest allowed time without a running worker after the worker's node is lost, even if that node was Nomad's leader.
 */
export const MAX_WORKER_DOWNTIME = Duration.seconds(45);

/**
 * Guaranteed limits on the time without a worker (gap) or with two (overlap) in the failure drill's scenarios. The ids
 * match those in docs/reference/measured.md.
 */
export const WORKER_FAILOVER_GUARANTEES: readonly {
  readonly id: string;
  readonly what: string;
  readonly most: Duration;
}[] = [
  {
    id: "hand-over",
    what: "gap during a planned handover: drain, new version, `gvfx lease give`",
    most: Duration.seconds(5),
  },
  {
    id: "node-lost",
    what: "gap when the worker's node is lost, with or without the Nomad leader",
    most: MAX_WORKER_DOWNTIME,
  },
  {
    id: "frozen",
    what: "overlap when a node is paused past its lease and then resumes",
    most: Duration.ms(250),
  },
];

/**
 * `max_kill_timeout` of every Nomad client. Nomad's default is 30 s, and it silently caps a task's longer kill timeout.
 * The value must allow a drain that lasts as long as the longest HTTP call.
 */
export const MAX_KILL_TIMEOUT = LONGEST_REQUEST_DURATION.plus(Duration.minutes(10));

/**
 * Number of sequential Consul requests in a lease renewal, and also in a lease release (release the lock, then destroy
 * the session).
 */
export const REQUESTS_PER_LEASE_OPERATION = 2;

/** The lease timings that determine how long a planned stop of the worker can take. */
export interface WorkerStopTimeouts {
  readonly stopGrace: Duration;
  readonly requestTimeout: Duration;
}

/**
 * Returns the longest duration of a planned stop: the worker's grace period, killing its remaining processes, and two
 * requests to release the lease.
 */
export function computeMaxWorkerStopDuration({ stopGrace, requestTimeout }: WorkerStopTimeouts): Duration {
  return stopGrace.plus(WORKER_KILL_ALLOWANCE).plus(requestTimeout.times(REQUESTS_PER_LEASE_OPERATION));
}

/**
 * Returns the worker task's kill timeout. If the task were killed sooner, it would not release the lease, and the next
 * worker would wait about half a minute for Consul to free it.
 */
export function workerKillTimeout(lease: WorkerStopTimeouts): Duration {
  return computeMaxWorkerStopDuration(lease).plus(MIN_TIMING_MARGIN);
}
