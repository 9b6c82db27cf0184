/** What has to be deployed before a stack. */
import type { Environment } from "../../environments/schema";
import { failedPlan } from "./diff/failed-plan";
import { readPlan, type PlannedChange } from "./diff/plan";
import { planFile, withPlans } from "./diff/planned";
import type { StackId, Terraform } from "../systems/terraform/terraform";

export interface Dependencies {
  /** Why the stack cannot be deployed now, a sentence each. */
  readonly refused: readonly string[];
  /** What an operator should know, and may go on with. */
  readonly notes: readonly string[];
}

/** @param before stacks that the stack depends on, and that this command does not deploy first */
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

/** A job that runs gets another version: what comes after it works with either. Identities, policies and switches it looks up by name. */
function isRollout({ type, action }: PlannedChange): boolean {
  return action === "update" && (type === "nomad_job" || type === "nomad_variable");
}

/** Enough to know them by; a first deploy has hundreds. */
const SHOWN = 5;

function addresses(changes: readonly PlannedChange[]): string {
  const more = changes.length - SHOWN;
  return [...changes.slice(0, SHOWN).map(({ address }) => address), ...(more > 0 ? [`${more} more`] : [])].join(", ");
}
