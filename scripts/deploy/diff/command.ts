/** `gvfx diff`: summarizes what a deploy would change, for the terminal or as a pull request comment. */
import { Command } from "commander";
import type { Environment } from "../../../environments/schema";
import { allowInDryRun } from "../../command/write-guard";
import { replaceFile } from "../../systems/replace-file";
import { synthesizeCached, type SynthResult } from "../../systems/terraform/synth-cache";
import { Terraform } from "../../systems/terraform/terraform";
import { errorMessage } from "../../command/format";
import { createSavedPlanReader } from "./folder-planner";
import { planFilePath, withTemporaryPlanFolder } from "../../systems/terraform/plan-files";
import { planAndDescribeStack, type StackPlanner } from "./planner";
import { formatDiffComment, formatDiffText, diffExitCode, type EnvironmentDiff, type StackPlanOutcome } from "./report";
import { createCommandActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { describeRemovedStacks } from "../removed-stacks";
import { parseStackNames, STACK_ARGUMENT_HELP } from "../stack-names";
import { declareExitCodes, EXIT_CODE } from "../../command/exit-codes";
import { declareModes } from "../../command/modes";

export interface DiffCommandDependencies extends CommandIo {
  /** Synthesizes the stacks. @default cached synthesis into the environment's output folder */
  readonly synthesize?: (env: Environment) => Promise<SynthResult>;
  /** Creates the function that plans a stack. @default runs `terraform plan` */
  readonly planner?: (env: Environment) => StackPlanner;
}

interface Flags {
  readonly comment?: string;
  readonly revision?: string;
  readonly save?: string;
  readonly from?: string;
}

export function diffCommand(environment: () => Environment, io: DiffCommandDependencies = {}): Command {
  const { synthesize = synthesizeCached, planner = terraformPlanner } = io;
  const run = createCommandActionFactory(environment, io);
  const command = declareExitCodes(new Command("diff"), {
    onError: EXIT_CODE.failed,
    meanings: "0 no changes, 2 changes, 1 guardrail violation or failed plan",
  });
  return declareModes(
    command,
    {
      "--from [<stack> --comment --revision --json]": "dry-run",
      "[<stack> --save --comment --revision --json]": "dry-run",
    },
    { "--revision": "--comment" },
  )
    .description("summarize what a deploy would change, destructive changes first")
    .argument("[stack...]", `${STACK_ARGUMENT_HELP} (default: all)`)
    .option("--comment <file>", "also write the summary as a pull request comment, in Markdown")
    .option("--revision <text>", "the planned commit, named in the comment")
    .option(
      "--save <folder>",
      "save each plan as <stack>.tfplan, to apply exactly what was reviewed. Plans can contain secrets: keep them private",
    )
    .option(
      "--from <folder>",
      "read <stack>.json (from `terraform show -json`) instead of planning; a stack without a file has no changes",
    )
    .option("--json", "print the result as JSON", false)
    .addHelpText(
      "after",
      "\nChanges nothing. Needs Terraform, and Nomad's reader token (NOMAD_TOKEN) for data-plane and app;\n" +
        "foundation and cutover write ACL objects, so their plans need deploy credentials.\n" +
        "Exit status: 0 no changes, 2 changes, 1 guardrail violation or failed plan.",
    )
    .action(
      run(
        async ({ env, printResult, logError }, names: readonly string[], { comment, revision, save, from }: Flags) => {
          const diff = await computeDiff(env, names, {
            synthesize,
            planner: (stacks) => (from === undefined ? planner(env) : createSavedPlanReader(from, stacks)),
            warn: logError,
            save,
          });
          if (comment !== undefined)
            allowInDryRun("requested", () => replaceFile(comment, formatDiffComment(diff, { revision })));
          printResult(diff, () => formatDiffText(diff));
          return diffExitCode(diff);
        },
      ),
    );
}

interface DiffOptions {
  readonly synthesize: (env: Environment) => Promise<SynthResult>;
  /** Creates the planner, given the ids of all stacks. */
  readonly planner: (stacks: readonly string[]) => StackPlanner;
  readonly warn: (text: string) => void;
  /** Folder in which to save the plan files. @default the plans are discarded */
  readonly save: string | undefined;
}

async function computeDiff(
  env: Environment,
  names: readonly string[],
  { synthesize, planner: createPlanner, warn, save }: DiffOptions,
): Promise<EnvironmentDiff> {
  let made: SynthResult;
  try {
    made = await synthesize(env);
  } catch (error) {
    return {
      environment: env.name,
      stacks: [],
      guardrails: { broken: errorMessage(error) },
    };
  }
  const ids = parseStackNames(names, made.stacks);
  const planner = createPlanner(parseStackNames([], made.stacks));
  for (const warning of describeRemovedStacks(env, made.stacks)) warn(warning);
  const all = (folder: string): Promise<StackPlanOutcome[]> =>
    Promise.all(
      ids.map((stack) => planAndDescribeStack(stack, made.stacks[stack], planner, planFilePath(folder, stack))),
    );
  const stacks = await (save === undefined ? withTemporaryPlanFolder(env, all) : all(save));
  return { environment: env.name, stacks, guardrails: { held: made.held } };
}

function terraformPlanner(env: Environment): StackPlanner {
  const terraform = new Terraform(env);
  return (stack, file) => terraform.plan(stack, file);
}
