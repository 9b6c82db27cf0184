/** Checks the services that run an app image. Nomad's deployment misses a crash loop that begins after it has ended. */
import { listDeclaredServices, type WithServices } from "../../contracts/declared-services";
import { failedOutcome, passedOutcome } from "../command/outcome";
import type { AcceptanceCheck } from "../health/acceptance/result";
import { findFailingTasks } from "../systems/nomad/failing-tasks";
import type { AllocationListEntry } from "../systems/nomad/schemas";

/**
 * Returns a check for each service with `appImage`, whose id is the service's job ID. One crash passes, because a
 * service may exit when the release restarts what it calls.
 * @param since when the release's deploy began, in epoch milliseconds. If omitted, any recent crash counts
 */
export function listServiceChecks(
  env: WithServices,
  readAllocations: (job: string) => Promise<readonly AllocationListEntry[]>,
  since?: number,
): AcceptanceCheck[] {
  return listDeclaredServices(env)
    .filter(({ appImage }) => appImage !== null)
    .map(({ name, job }) => ({
      id: job,
      title: `the service ${name} keeps running`,
      async run() {
        const [failing] = findFailingTasks(await readAllocations(job), Date.now(), since);
        return failing ? failedOutcome(failing.cause, `gvfx why ${job}`) : passedOutcome("no crash loop");
      },
    }));
}
