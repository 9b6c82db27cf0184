/** Checks that the stacks that a stack depends on are deployed and up to date. */
import type { Environment } from "../../environments/schema";
import { failedPlan } from "./diff/failed-plan";
import { readPlan, type PlannedChange } from "./diff/plan";
import { planFile, withPlans } from "./diff/planned";
import type { StackId, Terraform } from "../systems/terraform/terraform";

export interface Dependencies {
  /** Reasons why the stack cannot be deployed now, one sentence each. */
  readonly refused: readonly string[];
  /** Warnings that do not block the deploy. */
  readonly notes: readonly string[];
}

/**
 * Plans the prerequisite stacks, and reports those that are not deployed or have pending changes.
 * @param before the prerequisite stacks that this command does not deploy first
 */
export async function lookAtDependencies(
  env: Environment,
  before: readonly StackId[],
  terraform: Pick<Terraform, "deployed" | "plan">,
): Promise<Dependencies> {
  if (before.length === 0) return { refused: [], notes: [] };
  const looks = await withPlans(env, (folder) =>
    Promise.all(before.map((stack) => lookAt(stack, planFile(folder, stack), terraform))),
  );
  return { refused: looks.flatMap(({ refused }) => refused), notes: looks.flatMap(({ notes }) => notes) };
}

async function lookAt(
  stack: StackId,
  file: string,
  terraform: Pick<Terraform, "deployed" | "plan">,
): Promise<Dependencies> {
  try {
    if ((await terraform.deployed(stack)).length === 0) return { refused: [`${stack} is not deployed`], notes: [] };
    const plan = await terraform.plan(stack, file, { refresh: false });
    const changes = plan === undefined ? [] : readPlan(stack, plan).changes;
    const first = changes.filter((change) => !isRollout(change));
    if (first.length > 0)
      return { refused: [`${stack} has changes that must be deployed first: ${addresses(first)}`], notes: [] };
    return {
      refused: [],
      notes:
        changes.length > 0
          ? [`${stack} also has changes to existing resources, which can be deployed later: ${addresses(changes)}`]
          : [],
    };
  } catch (error) {
    const outcome = failedPlan(stack, error, new Map());
    return {
      refused: [],
      notes: [
        `${stack} cannot be checked for changes with these credentials${"problem" in outcome ? `: ${outcome.problem.split("\n")[0]}` : ""}`,
      ],
    };
  }
}

/**
 * Returns whether a change only updates an existing job or variable. Later stacks work with either version, whereas
 * they need the identities, policies and switches that they reference by name.
 */
function isRollout({ type, action }: PlannedChange): boolean {
  return action === "update" && (type === "nomad_job" || type === "nomad_variable");
}

/** Maximum number of resource addresses in a message. A first deploy has hundreds. */
const SHOWN = 5;

function addresses(changes: readonly PlannedChange[]): string {
  const more = changes.length - SHOWN;
  return [...changes.slice(0, SHOWN).map(({ address }) => address), ...(more > 0 ? [`${more} more`] : [])].join(", ");
}
