/** Shared settings of the stateful jobs: a single allocation on the data node, restarted there indefinitely. */
import type { JobName } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { jobIdentity } from "../nomad/identity";
import { notOnWitness, onNode } from "../nomad/placement";
import type { JobSpec, PortSpec, ServiceSpec, SingletonGroup, TaskSpec } from "../nomad/spec";
import {
  PRIORITY,
  RESCHEDULE_WITHOUT_LIMIT,
  RESTART_FOR_EVER,
  KEEP_RUNNING_ON_DISCONNECT,
  updatePolicy,
} from "./policies";

/**
 * Minimum healthy deadline of a stateful job. A database may have to replay its write-ahead log at startup. A short
 * deadline would then fail the deploy, and reverting the job would not make it start sooner.
 */
const MIN_HEALTHY_DEADLINE = Duration.minutes(5);

/** Returns how long a stateful or otherwise slow-starting job may take to become healthy. */
export function statefulHealthyDeadline({ rollout }: Pick<Environment, "rollout">): Duration {
  return MIN_HEALTHY_DEADLINE.isLongerThan(rollout.healthyDeadline) ? MIN_HEALTHY_DEADLINE : rollout.healthyDeadline;
}

interface StatefulJob {
  readonly id: JobName;
  readonly name: string;
  readonly rationale: string;
  readonly ports: readonly PortSpec[];
  readonly services: readonly ServiceSpec[];
  readonly volume?: SingletonGroup["volume"];
  readonly tasks: readonly [TaskSpec, ...TaskSpec[]];
}

/** Builds a singleton job that is pinned to the data node. */
export function buildDataNodeJob(env: Environment, job: StatefulJob): JobSpec {
  return {
    ...jobIdentity(env, job.id),
    priority: PRIORITY.dataPlane,
    rationale: job.rationale,
    group: {
      kind: "singleton",
      name: job.name,
      constraints: [notOnWitness(), onNode(env.dataPlane.node)],
      ports: job.ports,
      services: job.services,
      restart: RESTART_FOR_EVER,
      reschedule: RESCHEDULE_WITHOUT_LIMIT,
      disconnect: KEEP_RUNNING_ON_DISCONNECT,
      update: { ...updatePolicy(env), healthyDeadline: statefulHealthyDeadline(env) },
      // A singleton has no other replica to take its traffic, so a longer shutdown delay gains nothing. One second is
      // enough to deregister the service.
      shutdownDelay: Duration.seconds(1),
      ...(job.volume ? { volume: job.volume } : {}),
      tasks: job.tasks,
    },
  };
}
