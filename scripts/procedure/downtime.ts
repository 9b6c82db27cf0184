/** Defines which job restarts count as planned downtime, and how long they may take before the guardian pages. */
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";

/**
 * Downtime allowed for a restart. Equals the time that `secrets restart` waits for a job to become healthy; a longer
 * stop is an outage.
 */
export const RESTART_DOWNTIME = Duration.minutes(3);

const SINGLE_REPLICA_JOBS: readonly string[] = [JOBS.worker, JOBS.postgres, JOBS.objectstore, JOBS.convex];

/** Returns whether restarting a job causes downtime. The worker and the data plane have no second replica. */
export function restartCausesDowntime(job: string): boolean {
  return SINGLE_REPLICA_JOBS.includes(job);
}
