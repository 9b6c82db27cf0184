/** Whether a deploy would change anything, stack by stack, as Terraform says it. */
import { RunFailed } from "../../../systems/run";
import { synthesizeInChild } from "../../../systems/terraform/synth-process";
import type { StackId, Terraform } from "../../../systems/terraform/terraform";
import type { CutoverWorld } from "../world";

type Plans = Awaited<ReturnType<CutoverWorld["plans"]>>;

export interface PlanOptions {
  /** In the order of their dependencies. */
  readonly stacks: readonly string[];
  /** Whether a deploy of a stack would change anything. @throws Error when there is no plan */
  readonly hasChanges: (stack: string) => Promise<boolean>;
  readonly signal: AbortSignal;
}

/** Every stack is planned, also after one that cannot be: all that is pending is said at once. */
export async function checkPlans({ stacks, hasChanges, signal }: PlanOptions): Promise<Plans> {
  const plans = new Map<string, "empty" | "changes" | { readonly problem: string }>();
  for (const stack of stacks) {
    signal.throwIfAborted();
    try {
      plans.set(stack, (await hasChanges(stack)) ? "changes" : "empty");
    } catch (error) {
      plans.set(stack, { problem: reason(error) });
    }
  }
  return plans;
}

/** Terraform's own word, which begins its last error. */
function reason(error: unknown): string {
  if (!(error instanceof RunFailed)) return error instanceof Error ? error.message : String(error);
  const said = error.transcript
    .split("\n")
    .map((line) => line.replace(/^[╷│╵\s]+/, "").trim())
    .filter(Boolean);
  return (
    said.find((line) => line.startsWith("Error: "))?.slice("Error: ".length) ??
    said.at(-1) ??
    `terraform exited with ${error.status}`
  );
}

/** As an operator or the lab deploys. Synthesizes once, so what is planned is what the checkout says. */
export function changesByTerraform(name: string, terraform: Pick<Terraform, "hasChanges">): PlanOptions["hasChanges"] {
  let synthesized: Promise<void> | undefined;
  return async (stack) => {
    await (synthesized ??= synthesizeInChild(name));
    return terraform.hasChanges(stack as StackId);
  };
}
