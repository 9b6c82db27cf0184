/**
 * Keeps foundation from revoking a variable that another stack has yet to delete. Nomad's provider takes a variable that
 * it may not read for deleted, so the variable would stay in Nomad while the stack reports no change.
 */
import { z } from "zod";
import { formatNomadAclRoleName } from "../../contracts/identity";
import { ProblemError } from "../../contracts/problem";
import type { Environment } from "../../environments/schema";
import { gvfxInvocation } from "../command/invocation";
import { readLocalStackOutput } from "../systems/operator/local-state";
import { orderStacks, type SynthesizedStack } from "../systems/terraform/manifest";
import { chooseNomadToken, grantsVariable } from "../systems/terraform/nomad-role";
import type { Terraform } from "../systems/terraform/terraform";
import { readPlan } from "./diff/plan";
import { isDisposableEnvironment } from "../../environments/sandbox";

const resourceSchema = z.object({ type: z.string(), mode: z.string(), values: z.record(z.string(), z.unknown()) });
const stateSchema = z.object({
  values: z.object({ root_module: z.object({ resources: z.array(resourceSchema).default([]) }) }).optional(),
});

/**
 * @param plan foundation's plan, as printed by `terraform show -json`
 * @throws ProblemError "variable-revoked"
 */
export async function requireRevokedVariablesDeleted(
  env: Environment,
  plan: unknown,
  stacks: Readonly<Record<string, SynthesizedStack>>,
  terraform: Pick<Terraform, "runReadOnly">,
): Promise<void> {
  const deployer = formatNomadAclRoleName(env.nomad.namespace, "deployer");
  const change = readPlan("foundation", plan).changes.find(
    ({ type, action, after }) => type === "nomad_acl_policy" && action === "update" && after.name === deployer,
  );
  if (!change || canUseManagementToken(env)) return;
  const [before, after] = [String(change.before.rules_hcl), String(change.after.rules_hcl)];
  const countOf = (rules: string, rule: string): number => rules.split(rule).length;
  if ((before.match(/path ".*"/g) ?? []).every((rule) => countOf(after, rule) >= countOf(before, rule))) return;
  for (const stack of orderStacks(stacks)) {
    if (chooseNomadToken(env, stack, stacks[stack].terraform) !== "deployer-token") continue;
    const state = stateSchema.parse(JSON.parse((await terraform.runReadOnly(stack, ["show", "-json"])).output));
    const paths = (state.values?.root_module.resources ?? [])
      .filter(({ type, mode }) => type === "nomad_variable" && mode === "managed")
      .filter(({ values }) => grantsVariable(before, values) && !grantsVariable(after, values))
      .map(({ values }) => String(values.path));
    if (paths.length === 0) continue;
    throw new ProblemError(
      "variable-revoked",
      { stack, paths },
      `foundation was not deployed: it would revoke the deployer's access to ${paths.join(", ")}, which ${stack} has yet to delete.\n` +
        `Fix: ${gvfxInvocation(env.name)} deploy ${stack} --alone, and then repeat this command`,
    );
  }
}

function canUseManagementToken(env: Environment): boolean {
  const management = readLocalStackOutput(env, "foundation", "management-token");
  // A sandbox ignores the shell's token.
  return (
    management !== undefined &&
    (isDisposableEnvironment(env) || [undefined, "", management].includes(process.env.NOMAD_TOKEN))
  );
}
