/** Runs `terraform plan` on each stack to find undeployed changes. */
import { STACK_IDS } from "../../../contracts/stacks";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { RunFailed } from "../../../scripts/systems/run";
import { orderStacks, readManifest } from "../../../scripts/systems/terraform/manifest";
import { synthesizeInChildProcess } from "../../../scripts/systems/terraform/synth-process";
import type { Terraform } from "../../../scripts/systems/terraform/terraform";
import type { CutoverClients } from "../clients";
import { isOwnStack } from "../../../environments/sandbox";

type StackPlanResults = Awaited<ReturnType<CutoverClients["plans"]>>;

interface StackChangeCheckOptions {
  /** Stack ids, in dependency order. */
  readonly stacks: Iterable<string>;
  /**
   * Returns whether deploying a stack would change anything.
   * @throws Error if planning fails
   */
  readonly hasChanges: (stack: string) => Promise<boolean>;
  readonly signal: AbortSignal;
}

/** Yields the platform's stacks, and then those of main.ts, which the synth for the first plan has listed by then. */
export function* listStacksToCheck({ name }: Environment): Generator<string> {
  yield* STACK_IDS;
  yield* orderStacks(readManifest(outputFolder(name)) ?? {}).filter(isOwnStack);
}

/** Plans every stack, continuing after a failure, so that all pending changes are reported together. */
export async function checkStacksForChanges({
  stacks,
  hasChanges,
  signal,
}: StackChangeCheckOptions): Promise<StackPlanResults> {
  const plans = new Map<string, "empty" | "changes" | { readonly problem: string }>();
  for (const stack of stacks) {
    signal.throwIfAborted();
    try {
      plans.set(stack, (await hasChanges(stack)) ? "changes" : "empty");
    } catch (error) {
      plans.set(stack, { problem: terraformErrorMessage(error) });
    }
  }
  return plans;
}

/** Extracts the "Error:" line from a failed Terraform run, falling back to its last line of output. */
function terraformErrorMessage(error: unknown): string {
  if (!(error instanceof RunFailed)) return error instanceof Error ? error.message : String(error);
  const lines = error.transcript
    .split("\n")
    .map((line) => line.replace(/^[╷│╵\s]+/, "").trim())
    .filter(Boolean);
  return (
    lines.find((line) => line.startsWith("Error: "))?.slice("Error: ".length) ??
    lines.at(-1) ??
    `terraform exited with ${error.status}`
  );
}

/**
 * Returns a function that plans a stack with Terraform, as a deploy would. It synthesizes once beforehand, so that the
 * plans reflect the current checkout.
 */
export function createStackChangeDetector(
  environment: Environment,
  terraform: Pick<Terraform, "hasChanges">,
): StackChangeCheckOptions["hasChanges"] {
  let synthesized: Promise<unknown> | undefined;
  return async (stack) => {
    // In a child process, because a synth would keep this one from renewing its locks.
    await (synthesized ??= synthesizeInChildProcess(environment));
    return terraform.hasChanges(stack);
  };
}
