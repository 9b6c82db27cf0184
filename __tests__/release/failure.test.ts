import { JOBS } from "../../contracts/services";
import { findCheckedJob, findFailedJob, ReleaseCheckFailed } from "../../scripts/release/failure";
import { RunFailed } from "../../scripts/systems/run";

test.each([
  [
    "a check of the API that mentions the worker",
    new ReleaseCheckFailed("worker", findCheckedJob("api-gaps")),
    JOBS.api,
  ],
  ["stale market data", new ReleaseCheckFailed("no new rows", findCheckedJob("fresh")), JOBS.worker],
  [
    "a failed apply",
    new Error("failed", { cause: new RunFailed("apply", 1, `  with nomad_job.${JOBS.worker},`) }),
    JOBS.worker,
  ],
  ["any other error", new Error("the worker"), undefined],
])("the job at fault in a failed release, given %s", (_, error, job) => {
  expect(findFailedJob(error)).toBe(job);
});
