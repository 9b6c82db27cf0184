/** Keeps a deploy from registering a job while tasks of its predecessor still hold their ports. */
import { Duration } from "../../contracts/units";
import { pollUntil } from "../command/poll";
import type { NomadApi } from "../systems/nomad/api";
import type { NomadOperatorClient } from "../systems/nomad/operator";

/** Timeout for a system job's tasks to exit. It exceeds the time that the gateway may take to drain. */
const STOP_TIMEOUT = Duration.minutes(25);
/** Short, because an allocation on a node that is down can stay listed as running. */
const PURGED_TIMEOUT = Duration.minutes(2);
const POLL_INTERVAL = Duration.seconds(1);

type AllocationReader = Pick<NomadApi, "allocations">;

interface WaitOptions {
  readonly say: (line: string) => void;
  readonly signal?: AbortSignal;
}

async function hasTasks(nomad: AllocationReader, job: string): Promise<boolean> {
  return (await nomad.allocations(job)).some(({ ClientStatus }) => ["pending", "running"].includes(ClientStatus));
}

/** Returns whether a job's tasks exit within the timeout. */
async function waitForExit(
  nomad: AllocationReader,
  job: string,
  timeout: Duration,
  signal?: AbortSignal,
): Promise<boolean> {
  const polling = { ms: timeout.milliseconds, everyMs: POLL_INTERVAL.milliseconds, signal };
  return pollUntil(async () => !(await hasTasks(nomad, job)), Boolean, polling);
}

/**
 * Stops each system job among `jobs`, and waits until its tasks have exited. Otherwise Terraform would register the new
 * job while the old tasks still hold their ports, and Nomad never reschedules a system job's allocation that failed for
 * that reason.
 * @throws Error if a task is still running after the timeout
 */
export async function stopSystemJobsBeforeReplacement(
  nomad: AllocationReader,
  operator: Pick<NomadOperatorClient, "job" | "deregister">,
  jobs: readonly string[],
  { say, signal }: WaitOptions,
): Promise<void> {
  for (const job of jobs) {
    if ((await operator.job(job))?.Type !== "system") continue;
    say(`${job} is being replaced: waiting for its tasks to stop and release their ports`);
    await operator.deregister(job, false);
    if (!(await waitForExit(nomad, job, STOP_TIMEOUT, signal)))
      throw new Error(
        `${job} was stopped, but still has a task after ${STOP_TIMEOUT}. Fix: check its nodes, and deploy again`,
      );
  }
}

/**
 * Waits for the remaining tasks of each job among `jobs` that was purged. `nomad job stop -purge` returns before they
 * exit, and the scheduler already counts their ports as free.
 */
export async function waitForPurgedJobs(
  nomad: AllocationReader,
  operator: Pick<NomadOperatorClient, "job">,
  jobs: readonly string[],
  { say, signal }: WaitOptions,
): Promise<void> {
  await Promise.all(
    jobs.map(async (job) => {
      if (!(await hasTasks(nomad, job)) || (await operator.job(job))) return;
      say(`${job} was purged: waiting for its tasks to stop and release their ports`);
      if (!(await waitForExit(nomad, job, PURGED_TIMEOUT, signal)))
        say(`${job} still has a task after ${PURGED_TIMEOUT}, perhaps on a node that is down. The deploy continues`);
    }),
  );
}
