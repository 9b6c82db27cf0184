/** Holds the Consul lock (claim) that blocks conflicting gvfx commands while Terraform applies a stack. */
import {
  acquireDeployClaim,
  connectToProcedureClaimStore,
  type ClaimAcquisitionContext,
} from "../procedure/open-claims";
import { doesRestoreClaimBlockDeploy, type HeldClaim } from "../procedure/claims";
import { restartCausesDowntime, MAX_RESTART_DOWNTIME } from "../procedure/downtime";
import { withLocks } from "../procedure/lock-lifetime";
import type { Connection } from "../systems/connection";
import { currentWriteGuard } from "../command/write-guard";

/**
 * Runs `apply` while holding the Consul lock that blocks conflicting gvfx commands. `apply` passes each line of
 * Terraform's output to `onLine`.
 */
export type LockedApplyRunner = (
  stack: string,
  apply: (onLine: (line: string) => void) => Promise<void>,
) => Promise<void>;

export function createLockedApplyRunner(task: ClaimAcquisitionContext): LockedApplyRunner {
  return (stack, apply) =>
    withLocks({ claim: () => acquireDeployClaim(task, [stack]) }, ({ claim }) => {
      const fence = currentWriteGuard();
      // Stop Terraform only if the deploy's Consul lock is revoked, not if renewing it fails: this deploy may be
      // repairing Consul.
      claim?.lost.addEventListener("abort", () => {
        if (!fence?.revoked.aborted)
          task.logError(
            "the deploy's claim could not be renewed. Terraform continues: start no other procedure meanwhile",
          );
      });
      return apply(claim ? createPlannedDowntimeAnnouncer(claim) : () => undefined);
    });
}

/**
 * Returns a handler for Terraform's output lines. While the worker or a data-plane job is being replaced, it announces
 * planned downtime in the deploy's Consul lock. The rest of the rollout, which can take much longer, does not count as
 * downtime.
 */
export function createPlannedDowntimeAnnouncer(
  held: Pick<HeldClaim, "beginDowntime" | "endDowntime">,
): (line: string) => void {
  const restarting = new Set<string>();
  return (line) => {
    const [, job = "", event] =
      /^nomad_job\.(\S+): (Modifying|Destroying|Modifications complete|Creation complete)/.exec(line) ?? [];
    if (!restartCausesDowntime(job)) return;
    if (!event.endsWith("complete")) {
      restarting.add(job);
      void held.beginDowntime(`deploy ${job}`, MAX_RESTART_DOWNTIME);
    } else if (restarting.delete(job) && restarting.size === 0) void held.endDowntime();
  };
}

/**
 * Throws before planning if a running restore holds a Consul lock that blocks deploying these stacks. A failure to read
 * the locks is reported later, when the deploy acquires its own lock.
 */
export async function requireNoRestoreInProgress(connection: Connection, stacks: readonly string[]): Promise<void> {
  const findRefusal = async () => {
    const claims = connectToProcedureClaimStore(connection);
    const restore = (await claims.all()).find((claim) => doesRestoreClaimBlockDeploy(claim, stacks));
    return restore && claims.refusal(restore);
  };
  const refusal = await findRefusal().catch(() => undefined);
  if (refusal) throw refusal;
}
