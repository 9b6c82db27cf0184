/** Tells the guardian which restarts stop the worker or the data plane on purpose. */
import type { HeldClaim } from "../../procedure/claims";
import { needsDowntime, RESTART_DOWNTIME } from "../../procedure/downtime";
import type { Restarter } from "./rotate";

/** Restarts are sequential, so a downtime ends when the next action begins, or with the claim. */
export function withDowntime(
  restarter: Restarter,
  held: Pick<HeldClaim, "beginDowntime" | "endDowntime"> | undefined,
): Restarter {
  if (!held) return restarter;
  const jobOf = new Map<string, string>();
  return {
    clock: restarter.clock,
    underWay: (job) => restarter.underWay(job),
    leaseHolder: () => restarter.leaseHolder(),
    async copies(job) {
      const replicas = await restarter.copies(job);
      for (const { id } of replicas) jobOf.set(id, job);
      return replicas;
    },
    async stop(allocation) {
      const job = jobOf.get(allocation);
      await (job && needsDowntime(job) ? held.beginDowntime(`restart ${job}`, RESTART_DOWNTIME) : held.endDowntime());
      await restarter.stop(allocation);
    },
    async runNow(job) {
      await held.endDowntime();
      await restarter.runNow(job);
    },
  };
}
