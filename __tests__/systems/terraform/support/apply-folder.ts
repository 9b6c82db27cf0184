/** Applies whatever a test has put into a stack's folder, as `gvfx deploy --yes` would. */
import { planFilePath, withTemporaryPlanFolder } from "../../../../scripts/systems/terraform/plan-files";
import type { StackId, Terraform } from "../../../../scripts/systems/terraform/terraform";

export function applyFolder(terraform: Terraform, stack: StackId): Promise<void> {
  return withTemporaryPlanFolder({ name: "tests" }, async (folder) => {
    const file = planFilePath(folder, stack);
    if ((await terraform.plan(stack, file)) !== undefined) await terraform.applyPlan(stack, file);
  });
}
