/** Restart, reschedule and update policies and timings that several jobs share. */
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import type { DisconnectPolicy, ReschedulePolicy, RestartPolicy, UpdatePolicy } from "../nomad/spec";

/**
 * Delay between deregistering a service and sending the stop signal. The gateway queries Consul every second and caches
 * the result for one more, and five seconds cover both.
 */
export const SHUTDOWN_DELAY = Duration.seconds(5);

/**
 * Restart policy for stateless services: three quick attempts, then reschedule on another node. A crash loop is caused
 * by the node as often as by the program.
 */
export const RESTART_THEN_RESCHEDULE: RestartPolicy = {
  attempts: 3,
  interval: Duration.minutes(5),
  delay: Duration.seconds(5),
  mode: "fail",
};

/** Restart policy for jobs that can run on only one node: restart there indefinitely. */
export const RESTART_FOR_EVER: RestartPolicy = {
  attempts: 5,
  interval: Duration.minutes(5),
  delay: Duration.seconds(10),
  mode: "delay",
};

/**
 * Restart policy for periodic jobs. It retries for a minute, in case Postgres, MinIO or the registry is restarting, and
 * then leaves the work to the next run. `interval` must be longer than a run, or the attempts would reset and a task
 * that fails slowly would restart forever.
 */
export const PERIODIC_JOB_RESTART_POLICY: RestartPolicy = {
  attempts: 2,
  interval: Duration.days(1),
  delay: Duration.seconds(30),
  mode: "fail",
};

/**
 * Disconnect policy for jobs that can run on only one node. While the node is unreachable, the allocation counts as
 * running, and it continues when the node reconnects. Without this policy, a ten-second network partition would restart
 * the job. After a day the allocation is marked lost, and the operator decides what to do.
 */
export const KEEP_RUNNING_ON_DISCONNECT: DisconnectPolicy = {
  replace: false,
  reconcile: "keep_original",
  lostAfter: Duration.hours(24),
};

/**
 * Reschedule policy with unlimited attempts, at most a minute apart, so that the app recovers even after an hour-long
 * outage.
 */
export const RESCHEDULE_WITHOUT_LIMIT: ReschedulePolicy = {
  delay: Duration.seconds(5),
  delayFunction: "exponential",
  maxDelay: Duration.minutes(1),
};

/**
 * Returns the default update policy. An allocation must stay healthy for ten seconds, which is at least two health
 * checks. The environment sets how long it may take to become healthy, including the image pull.
 *
 * The progress deadline is disabled, so the first unhealthy allocation fails the deployment and the job reverts to its
 * last stable version. Otherwise Nomad would retry a bad image until that deadline, which would have to be at least as
 * long as the longest connection drain.
 */
export function updatePolicy({ rollout }: Pick<Environment, "rollout">): UpdatePolicy {
  return {
    minHealthyTime: MIN_HEALTHY_TIME,
    healthyDeadline: rollout.healthyDeadline,
    progressDeadline: Duration.seconds(0),
    autoRevert: true,
  };
}
export const MIN_HEALTHY_TIME = Duration.seconds(10);

/** Health check interval. One failed check removes an allocation from service discovery, before most callers notice. */
export const CHECK_INTERVAL = Duration.seconds(5);
export const CHECK_TIMEOUT = Duration.seconds(3);
/**
 * Timing of a health check that costs its server nothing. A new replica is noticed within a second. The longer timeout
 * makes up for the frequent checks, which would otherwise catch every brief stall of the event loop.
 */
export const FREQUENT_CHECK = { interval: Duration.seconds(1), timeout: Duration.seconds(5) } as const;

/**
 * How long a health check may fail before the task is considered hung and restarted. Until then, it is only removed
 * from service discovery.
 */
export const RESTART_UNHEALTHY_AFTER = Duration.minutes(2);

/** Nomad job priorities, up to 100. Jobs with a higher priority are placed first when capacity is short. */
export const PRIORITY = {
  worker: 90,
  dataPlane: 80,
  gateway: 75,
  app: 60,
  backup: 50,
  service: 40,
  images: 20,
} as const;
