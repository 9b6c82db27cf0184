/**
 * Exit statuses with which runtime/job-runner, the wrapper of the jobs in `app.jobs`, tells the guardian (monitoring
 * service) why a run failed.
 */

export const RUNNER_FAILURES = {
  legacyOwnsWorker: { status: 120, cause: "did not start, because legacy owns the worker" },
  alreadyStarted: {
    status: 121,
    cause: "was interrupted, because its node was lost or restarted. It is not started again",
  },
  noDatabase: { status: 122, cause: "could not start, because Postgres was unavailable" },
  lockLost: { status: 123, cause: "was stopped, because it lost the connection to Postgres that holds its lock" },
  timeout: { status: 124, cause: "was stopped at the job's timeout" },
  notExecutable: { status: 125, cause: "could not start, because its program was not found or is not executable" },
} as const;

export type RunnerFailure = (typeof RUNNER_FAILURES)[keyof typeof RUNNER_FAILURES];

export function findRunnerFailure(status: number): RunnerFailure | undefined {
  return Object.values(RUNNER_FAILURES).find((failure) => failure.status === status);
}

/** Path of the Nomad variable in which the guardian records the failed runs that it has reported. */
export const REPORTED_FAILED_RUNS_VARIABLE = "gvfx/guardian/runs";
