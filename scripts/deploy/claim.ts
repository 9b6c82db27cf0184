/** The claim that a deploy holds while Terraform applies. */
import { claimForDeploy, openStoredClaims, type ClaimContext } from "../procedure/open-claims";
import { blocksDeploy, type HeldClaim } from "../procedure/claims";
import { needsDowntime, RESTART_DOWNTIME } from "../procedure/downtime";
import { withLocks } from "../procedure/lock-lifetime";
import type { Connection } from "../systems/connection";

/** Runs `apply` under a claim. `apply` passes each line of Terraform's output to `onLine`. */
export type UnderClaim = (stack: string, apply: (onLine: (line: string) => void) => Promise<void>) => Promise<void>;

export function underDeployClaim(task: ClaimContext): UnderClaim {
  return (stack, apply) =>
    withLocks({ claim: () => claimForDeploy(task, [stack]) }, ({ claim }) => {
      // Stopping Terraform would leave a half-applied stack, and this deploy may be what brings Consul back.
      claim?.lost.addEventListener("abort", () =>
        task.logError(
          "the deploy's claim could not be renewed. Terraform continues: start no other procedure meanwhile",
        ),
      );
      return apply(claim ? trackDowntime(claim) : () => undefined);
    });
}

/** Declares a downtime only while Terraform replaces the worker or a data-plane job: the rest of a rollout can take much longer. */
export function trackDowntime(held: Pick<HeldClaim, "beginDowntime" | "endDowntime">): (line: string) => void {
  const restarting = new Set<string>();
  return (line) => {
    const [, job = "", event] =
      /^nomad_job\.(\S+): (Modifying|Destroying|Modifications complete|Creation complete)/.exec(line) ?? [];
    if (!needsDowntime(job)) return;
    if (!event.endsWith("complete")) {
      restarting.add(job);
      void held.beginDowntime(`deploy ${job}`, RESTART_DOWNTIME);
    } else if (restarting.delete(job) && restarting.size === 0) void held.endDowntime();
  };
}

/** Refuses before anything is planned. Unreadable claims are reported later, when the claim is taken. */
export async function refuseDuringRestore(connection: Connection, stacks: readonly string[]): Promise<void> {
  const findRefusal = async () => {
    const claims = openStoredClaims(connection);
    const restore = (await claims.all()).find((claim) => blocksDeploy(claim, stacks));
    return restore && claims.refusal(restore);
  };
  const refusal = await findRefusal().catch(() => undefined);
  if (refusal) throw refusal;
}
