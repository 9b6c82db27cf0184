/** Which restarts are a planned stop, and how long one may take before the guardian pages. */
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";

/** As long as `secrets restart` waits for a job to be healthy again. A longer stop is an outage. */
export const RESTART_DOWNTIME = Duration.minutes(3);

const SINGLETONS: readonly string[] = [JOBS.worker, JOBS.postgres, JOBS.objectstore, JOBS.convex];

/** The worker and the data plane have no second replica that serves during a restart. */
export function needsDowntime(job: string): boolean {
  return SINGLETONS.includes(job);
}
