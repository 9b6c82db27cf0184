/** Identifies the job whose log explains why a release failed. */
import { DECLARED_SERVICE_PREFIX } from "../../contracts/declared-services";
import { JOBS } from "../../contracts/services";
import { parseFailedJobs } from "../systems/nomad/failed-deployments";
import { RunFailed } from "../systems/run";
import { EXCHANGE_COMPARISON_CHECK_ID, MISSING_FUNCTION } from "./market-data-checks";
import { WORKER_STABLE_CHECK_ID, WORKER_WRITES_CHECK_ID } from "./worker-checks";

const WORKER_CHECK_IDS = [
  WORKER_STABLE_CHECK_ID,
  WORKER_WRITES_CHECK_ID,
  EXCHANGE_COMPARISON_CHECK_ID,
  "one-worker",
  "fresh",
  "alive",
];

/** A check of a deployed release failed. */
export class ReleaseCheckFailed extends Error {
  /** @param job the job at fault, if it is known */
  constructor(
    message: string,
    readonly job: string | undefined,
  ) {
    super(message);
  }
}

/** Returns the job that a smoke check tests. */
export function findCheckedJob(id: string): string {
  if (id.startsWith(DECLARED_SERVICE_PREFIX)) return id;
  if (WORKER_CHECK_IDS.includes(id) || id.startsWith(MISSING_FUNCTION)) return JOBS.worker;
  return id === "rl-health" ? JOBS.rlService : id === "frontend" ? JOBS.frontend : JOBS.api;
}

/** Returns the job that an error or one of its causes blames, if any. */
export function findFailedJob(error: unknown): string | undefined {
  if (error instanceof ReleaseCheckFailed) return error.job;
  if (error instanceof RunFailed) return parseFailedJobs(error.transcript)[0];
  return error instanceof Error ? findFailedJob(error.cause) : undefined;
}
