/** Stops the system jobs that a plan replaces, before Terraform does. */
import { Duration } from "../../contracts/units";
import { pollUntil } from "../command/poll";
import type { NomadApi } from "../systems/nomad/api";
import type { NomadOperatorClient } from "../systems/nomad/operator";

/** Timeout for a system job's tasks to exit. It exceeds the time that the gateway may take to drain. */
const STOP_TIMEOUT = Duration.minutes(25);
const POLL_INTERVAL = Duration.seconds(1);

/**
 * Stops each system job among `jobs`, and waits until its tasks have exited. Otherwise Terraform would register the new
 * job while the old tasks still hold their ports, and Nomad never reschedules a system job's allocation that failed for
 * that reason.
 * @throws Error if a task is still running after the timeout
 */
export async function stopSystemJobsBeforeReplacement(
  nomad: Pick<NomadApi, "allocations">,
  operator: Pick<NomadOperatorClient, "job" | "deregister">,
  jobs: readonly string[],
  { say, signal }: { readonly say: (line: string) => void; readonly signal?: AbortSignal },
): Promise<void> {
  for (const job of jobs) {
    if ((await operator.job(job))?.Type !== "system") continue;
    say(`${job} is being replaced: waiting for its tasks to stop and release their ports`);
    await operator.deregister(job, false);
    const isActive = async (): Promise<boolean> =>
      (await nomad.allocations(job)).some(({ ClientStatus }) => ["pending", "running"].includes(ClientStatus));
    const polling = { ms: STOP_TIMEOUT.milliseconds, everyMs: POLL_INTERVAL.milliseconds, signal };
    if (await pollUntil(isActive, (active) => !active, polling))
      throw new Error(
        `${job} was stopped, but still has a task after ${STOP_TIMEOUT}. Fix: check its nodes, and deploy again`,
      );
  }
}
