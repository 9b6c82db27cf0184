/** Checks that a stack's prerequisite stacks are deployed and up to date. */
import type { Environment } from "../../environments/schema";
import { describeFailedPlan } from "./diff/failed-plan";
import { readPlan, type PlannedChange } from "./diff/plan";
import { joinWithAnd } from "./preview/descriptions";
import { gvfxInvocation } from "../command/invocation";
import { planFilePath, withTemporaryPlanFolder } from "../systems/terraform/plan-files";
import { isOnlyCertificateRenewal } from "../systems/terraform/certificate-renewal";
import type { StackId, Terraform } from "../systems/terraform/terraform";
import { isOwnStack } from "../../environments/sandbox";

interface DependencyCheckResult {
  /** Reasons why the stack cannot be deployed now, one sentence each. */
  readonly refused: readonly string[];
  /** Warnings that do not block the deploy. */
  readonly notes: readonly string[];
}

/**
 * Plans the prerequisite stacks, and reports those that are not deployed or have pending changes.
 * @param before the prerequisite stacks that this command does not deploy first
 */
export async function checkStackDependencies(
  env: Environment,
  before: readonly StackId[],
  terraform: Pick<Terraform, "deployed" | "plan">,
): Promise<DependencyCheckResult> {
  if (before.length === 0) return { refused: [], notes: [] };
  const results = await withTemporaryPlanFolder(env, (folder) =>
    Promise.all(before.map((stack) => checkPrerequisiteStack(stack, planFilePath(folder, stack), terraform))),
  );
  return { refused: results.flatMap(({ refused }) => refused), notes: results.flatMap(({ notes }) => notes) };
}

/** Refuses `stack` if a prerequisite stack is not deployed or has changes that must come first. Prints the warnings. */
export async function requireStackDependencies(
  env: Environment,
  stack: StackId,
  before: readonly StackId[],
  { terraform, write }: { readonly terraform: Terraform; readonly write: (text: string) => void },
): Promise<void> {
  const { refused, notes } = await checkStackDependencies(env, before, terraform);
  if (refused.length > 0)
    throw new Error(
      `${stack} was not deployed: ${joinWithAnd(refused)}.\n` +
        `Fix: ${gvfxInvocation(env.name)} deploy ${[...before, stack].join(" ")}; or add --alone, if ${stack} does not need those changes`,
    );
  for (const note of notes) write(note);
}

async function checkPrerequisiteStack(
  stack: StackId,
  file: string,
  terraform: Pick<Terraform, "deployed" | "plan">,
): Promise<DependencyCheckResult> {
  try {
    // A stack of main.ts may consist of outputs alone, so only its plan shows whether it is deployed.
    if (!isOwnStack(stack) && (await terraform.deployed(stack)).length === 0)
      return { refused: [`${stack} is not deployed`], notes: [] };
    const plan = await terraform.plan(stack, file, { refresh: false });
    if (plan !== undefined && isOnlyCertificateRenewal(plan))
      return { refused: [], notes: ["Nomad's certificates are due for renewal. Fix: gvfx deploy foundation"] };
    const changes = plan === undefined ? [] : readPlan(stack, plan).changes;
    const first = changes.filter((change) => !isJobOrVariableUpdate(change));
    if (first.length > 0)
      return { refused: [`${stack} has changes that must be deployed first: ${formatAddresses(first)}`], notes: [] };
    if (changesCrossStackValue(plan))
      return { refused: [`${stack} has not yet published a value that another stack reads`], notes: [] };
    return {
      refused: [],
      notes:
        changes.length > 0
          ? [
              `${stack} also has changes to existing resources, which can be deployed later: ${formatAddresses(changes)}`,
            ]
          : [],
    };
  } catch (error) {
    const outcome = describeFailedPlan(stack, error, new Map());
    return {
      refused: [],
      notes: [
        `${stack} cannot be checked for changes with these credentials${"problem" in outcome ? `: ${outcome.problem.split("\n")[0]}` : ""}`,
      ],
    };
  }
}

/**
 * Returns whether a change only updates an existing Nomad job or variable. Such a pending change does not block later
 * stacks, which work with the old or the new version. Other changes do, because later stacks reference resources such
 * as identities and policies by name.
 */
function isJobOrVariableUpdate({ type, action }: PlannedChange): boolean {
  return action === "update" && (type === "nomad_job" || type === "nomad_variable");
}

/** Returns whether a plan adds or changes an output that cdktf created for a reference from another stack. */
function changesCrossStackValue(plan: unknown): boolean {
  const { output_changes: outputs = {} } = (plan ?? {}) as {
    readonly output_changes?: Readonly<Record<string, { readonly actions: readonly string[] }>>;
  };
  return Object.entries(outputs).some(
    ([name, { actions }]) => name.startsWith("cross-stack-output-") && ["create", "update"].includes(actions.join()),
  );
}

/** Maximum number of resource addresses in a message. A first deploy has hundreds. */
const MAX_LISTED_ADDRESSES = 5;

function formatAddresses(changes: readonly PlannedChange[]): string {
  const more = changes.length - MAX_LISTED_ADDRESSES;
  return [
    ...changes.slice(0, MAX_LISTED_ADDRESSES).map(({ address }) => address),
    ...(more > 0 ? [`${more} more`] : []),
  ].join(", ");
}
