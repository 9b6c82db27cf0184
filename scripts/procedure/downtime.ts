/**
 * Defines which job restarts count as planned downtime, and how long they may take before the watchdog job (the
 * guardian) alerts the operator.
 */
import { SINGLETON_DATA_JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";

/**
 * Downtime allowed for a restart. Equals the time that `secrets restart` waits for a job to become healthy; a longer
 * stop is an outage.
 */
export const MAX_RESTART_DOWNTIME = Duration.minutes(3);

/** Returns whether restarting a job causes downtime. The worker and the data plane have no second replica. */
export function restartCausesDowntime(job: string): boolean {
  return SINGLETON_DATA_JOBS.includes(job);
}
