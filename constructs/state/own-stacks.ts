/** Gives the stacks that the operator adds in main.ts a state of their own in each environment. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Annotations, type App, TerraformBackend, TerraformStack } from "cdktf";
import { ProblemError } from "../../contracts/problem";
import { findReviewContext } from "../../contracts/review-context";
import { CDKTF_FOLDER, outputFolder } from "../../environments/output";
import type { Environment } from "../../environments/schema";
import { configureBackend } from "./backend";
import { readCachedBackend } from "./initialization";
import { isStateEmpty } from "./missing-state";
import { defaultStateFile } from "./privacy";
import { findSandbox, SANDBOX } from "../../environments/sandbox";

/** A stack's ID becomes part of file names, commands and the name of an HCP Terraform workspace. */
const STACK_ID = /^\w[\w.-]*$/;

/**
 * Makes the app's synth check each stack's ID, and configure the environment's backend where a stack has none. With
 * cdktf's default, all environments would share one state file. cdktf has no hook that runs before it adds that default.
 */
export function adoptOwnStacks(app: App, environment: Environment): void {
  const synth = app.synth.bind(app);
  app.synth = (): void => {
    const stacks = app.node.findAll().filter((node) => TerraformStack.isStack(node));
    requireUsableIds(stacks, environment);
    for (const stack of stacks)
      if (!stack.node.findAll().some((node) => TerraformBackend.isBackend(node))) addBackend(stack, environment);
    synth();
  };
}

function requireUsableIds(stacks: readonly TerraformStack[], environment: Environment): void {
  // File names may be case-insensitive.
  const taken = new Set<string>(SANDBOX && !findSandbox(environment) ? [SANDBOX.name] : []);
  for (const { node } of stacks) {
    if (!STACK_ID.test(node.id) || taken.has(node.id.toLowerCase()))
      throw new ProblemError(
        "stack-id",
        { stack: node.path },
        `${JSON.stringify(node.id)} cannot be the ID of the stack ${JSON.stringify(node.path)}, because the ID names its folder and its state.\n` +
          `Fix: in main.ts, choose an ID of letters, digits, "_" and "-" that no other stack has${SANDBOX ? `, and that is not "${SANDBOX.name}"` : ""}`,
      );
    taken.add(node.id.toLowerCase());
  }
}

/** Configures the environment's backend, unless the stack was already deployed with cdktf's default state file. */
function addBackend(stack: TerraformStack, { name, backend }: Environment): void {
  const { id } = stack.node;
  const existing = defaultStateFile(id);
  const target = join(backend.kind === "local" ? backend.folder : join(".gvfx", "state", name), `${id}.tfstate`);
  if (findReviewContext(stack) || isStateEmpty(existing) || !isStateEmpty(target) || isOfOtherEnvironment(id, name))
    return configureBackend(stack, backend);
  Annotations.of(stack).addWarning(
    `The state of ${id} is ${existing}, outside the backend of "${name}". Fix: move it to ${target}, ` +
      `delete ${join(outputFolder(name), "stacks", id, ".terraform")}` +
      (backend.kind === "hcp" ? ", and run: gvfx hcp move-state" : ""),
  );
}

/** Returns whether Terraform was initialized with a stack's default state file only for other environments. */
function isOfOtherEnvironment(stack: string, environment: string): boolean {
  const users = readdirSync(".").filter(
    (folder) =>
      folder.startsWith(CDKTF_FOLDER) &&
      JSON.stringify(readCachedBackend(folder, stack) ?? null).includes(`/${defaultStateFile(stack)}"`),
  );
  return users.length > 0 && !users.includes(outputFolder(environment));
}
