/**
 * Refuses a plan that would overwrite a later edit of the tailnet policy. A plan contains the whole merged policy, and
 * Terraform detects only a changed state.
 */
import { z } from "zod";
import { ProblemError } from "../../contracts/problem";
import type { Environment } from "../../environments/schema";
import { gvfxInvocation } from "../command/invocation";

const planSchema = z.object({
  resource_changes: z
    .array(z.object({ type: z.string(), change: z.object({ actions: z.array(z.string()), after: z.unknown() }) }))
    .default([]),
});
const policySchema = z.object({ acl: z.string() });

/** Returns the policy that a plan writes; undefined if it writes none. */
function findWrittenPolicy(plan: unknown): string | undefined {
  const written = planSchema
    .parse(plan ?? {})
    .resource_changes.find(
      ({ type, change }) =>
        type === "tailscale_acl" && change.actions.some((one) => ["create", "update"].includes(one)),
    );
  return policySchema.safeParse(written?.change.after).data?.acl;
}

/**
 * Checks that a new plan would write the same policy. Terraform reads the live one, because with HCP Terraform only
 * the workspace has Tailscale's credentials.
 * @param plan the plan to apply, as printed by `terraform show -json`
 * @param planAgain called only if that plan writes the policy
 * @throws ProblemError "tailnet-policy-changed"
 */
export async function requireUneditedTailnetPolicy(
  env: Environment,
  plan: unknown,
  planAgain: () => Promise<unknown>,
): Promise<void> {
  const planned = findWrittenPolicy(plan);
  if (planned === undefined || planned === findWrittenPolicy(await planAgain())) return;
  throw new ProblemError(
    "tailnet-policy-changed",
    {},
    "foundation was not deployed: the tailnet's policy was edited after the plan was made, " +
      "and the plan would undo that edit.\n" +
      `Fix: plan again, which keeps the edit: ${gvfxInvocation(env.name)} deploy foundation`,
  );
}
