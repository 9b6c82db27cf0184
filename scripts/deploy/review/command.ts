/**
 * `gvfx review`: CI commands that compare the synthesized stacks of two revisions, and write the comments on a pull
 * request.
 */
import { existsSync } from "node:fs";
import { Command } from "commander";
import { otherEnvironmentsTerraformBackends } from "../../../environments/load";
import { outputFolder } from "../../../environments/output";
import { findPlaceholders, hasClusterPlaceholders } from "../../../environments/placeholders";
import type { Environment } from "../../../environments/schema";
import { allowInDryRun } from "../../command/write-guard";
import { replaceFile } from "../../systems/replace-file";
import type { StackPlanDescription } from "../diff/describe";
import { mapAddressesToConstructPaths } from "../diff/planner";
import { pullRequestCommentMarker, formatDiffComment } from "../diff/report";
import { createCommandActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { parseList } from "../../command/options";
import { REMOVED_STACK_ADVICE } from "../removed-stacks";
import { parseStackNames } from "../stack-names";
import { readText } from "../../../contracts/text-file";
import { upsertPullRequestComment } from "../../systems/github";
import { mergeDiffs, parseDiffJson, type DiffMergeOptions, type ParsedDiff } from "./merge";
import { compareStacks, findChangedStacks, isChanged, type ChangedStack } from "./changed-stacks";
import { describeConfigurationChanges } from "./configuration-changes";
import {
  formatOfflineDiffComment,
  formatOfflineDiffText,
  offlineDiffCommentMarker,
  type EnvironmentDiffWithoutPlan,
} from "./offline-report";
import { declareExitCodes, EXIT_CODE } from "../../command/exit-codes";
import { declareModes } from "../../command/modes";

const DEFAULT_GITHUB_API_URL = "https://api.github.com";

interface TouchedFlags {
  readonly of?: string;
}

interface DiffFlags {
  readonly comment?: string;
  readonly revision?: string;
}

interface CommentFlags {
  readonly number: string;
  readonly revision?: string;
  readonly stacks: string;
  readonly absent: string;
}

export function reviewCommand(environment: () => Environment, io: CommandIo = {}): Command {
  const run = createCommandActionFactory(environment, io);
  const command = declareExitCodes(new Command("review"), { onError: EXIT_CODE.failed }).description(
    "for CI: compare two revisions and comment on a pull request",
  );

  declareModes(command.command("touched"), "reads")
    .description("print the stacks whose synthesized output differs, as a JSON list")
    .argument("[before]", "synth output before the change; without it, every stack is printed, in deploy order")
    .argument("[after]", "synth output after the change (default: the environment's)")
    .option("--of <stacks>", "only these stacks, comma-separated (default: all)")
    .action(
      run(({ env: { name }, write }, before: string | undefined, after: string | undefined, { of }: TouchedFlags) => {
        const stacks = compareStacks(before, after ?? outputFolder(name), otherEnvironmentsTerraformBackends(name));
        const known = Object.fromEntries(stacks.map(({ stack }) => [stack, { dependencies: [] }]));
        const names = of === undefined ? undefined : parseStackList(of);
        const requested = names?.length === 0 ? [] : parseStackNames(names ?? [], known);
        const changed = stacks.filter(isChanged).map(({ stack }) => stack);
        write(JSON.stringify(changed.filter((stack) => requested.includes(stack))));
      }),
    );

  declareModes(command.command("diff"), "reads", { "--revision": "--comment" })
    .description("summarize the changes between two synth outputs, dangerous ones first; not a live plan")
    .argument("<before>", "synth output before the change")
    .argument("[after]", "synth output after the change (default: the environment's)")
    .option("--comment <file>", "also write the summary in Markdown, for a comment or a job summary")
    .option("--revision <text>", "the changed commit, named in the Markdown")
    .option("--json", "print the result as JSON", false)
    .addHelpText("after", "\nReads only the two folders: it needs no credentials, network or Terraform.")
    .action(
      run(({ env, printResult }, before: string, after: string | undefined, { comment, revision }: DiffFlags) => {
        const diff: EnvironmentDiffWithoutPlan = {
          environment: env.name,
          stacks: findChangedStacks(
            before,
            after ?? outputFolder(env.name),
            otherEnvironmentsTerraformBackends(env.name),
          ).map((changed) => ({
            outcome: "planned",
            ...describeStackChanges(changed),
          })),
          guardrails: { held: 0 },
          offline: { example: hasClusterPlaceholders(findPlaceholders(env)) },
        };
        if (comment !== undefined)
          allowInDryRun("requested", () => replaceFile(comment, formatOfflineDiffComment(diff, revision)));
        printResult(diff, () => formatOfflineDiffText(diff));
      }),
    );

  declareModes(command.command("comment"), "writes")
    .description("create or update the plan comment on a pull request")
    .argument(
      "[diffs...]",
      "output files of `gvfx diff --json`, or one of `gvfx review diff --json`; missing and empty files are skipped",
    )
    .requiredOption("--number <n>", "pull request number")
    .option("--revision <text>", "the planned commit")
    .option(
      "--stacks <ids>",
      "changed stacks, as a JSON list or comma-separated; if empty, only an existing comment is updated",
      "[]",
    )
    .option("--absent <text>", "text for a changed stack that has no diff file", "not planned: see the workflow run")
    .addHelpText("after", "\nReads GITHUB_TOKEN and GITHUB_REPOSITORY, and GITHUB_API_URL for an Enterprise server.")
    .action(
      run(async ({ env: { name }, variables, write }, files: readonly string[], flags: CommentFlags) => {
        const { number, stacks } = flags;
        const expected = parseStackList(stacks);
        const [token, repository, api] = [
          variables.GITHUB_TOKEN?.trim(),
          variables.GITHUB_REPOSITORY?.trim(),
          variables.GITHUB_API_URL?.trim() || DEFAULT_GITHUB_API_URL,
        ];
        const missing = [
          ...(token ? [] : ["GITHUB_TOKEN (a token that may write comments)"]),
          ...(repository ? [] : ["GITHUB_REPOSITORY (owner/name)"]),
          ...(/^[1-9]\d*$/.test(number) ? [] : [`--number as a number, not "${number}"`]),
        ];
        if (!token || !repository || missing.length > 0)
          throw new Error(`no pull request comment was written, because it needs: ${missing.join("; ")}`);
        // Skip missing and empty files: a `gvfx diff` that was killed prints nothing.
        const printed = files
          .filter((file) => existsSync(file))
          .map((file) => ({ file, text: readText(file) }))
          .filter(({ text }) => text.trim() !== "");
        const diffs = printed.map(({ file, text }) => parseDiffJson(text, file));
        const { marker, text, isEmpty } = composeComment(diffs, { ...flags, environment: name, expected });
        const url = await upsertPullRequestComment(
          { api, repository, number: Number(number), token },
          marker,
          text,
          !isEmpty,
        );
        write(url ?? "no stack changed, and there is no comment to update");
      }),
    );
  return command;
}

/** Describes a changed stack. Terraform never runs for a removed one, so its resources are not destroyed. */
function describeStackChanges(changed: ChangedStack): StackPlanDescription {
  const description = describeConfigurationChanges(changed);
  if (Object.keys(changed.after).length > 0) return description;
  const resources = mapAddressesToConstructPaths({ terraform: changed.before, dependencies: [] });
  const left = description.changes.filter(({ address }) => resources.has(address));
  const words = ["it stays, but no stack manages it"];
  return {
    stack: changed.stack,
    outputs: [],
    changes: left.map(({ address, what }) => ({ address, what, action: "forget", words })),
    notes: [`main.ts no longer declares this stack, but its resources stay. ${REMOVED_STACK_ADVICE}`],
  };
}

interface Comment {
  readonly marker: string;
  readonly text: string;
  /** True if no stack changed. The text then replaces an existing pull request comment, but creates no new one. */
  readonly isEmpty: boolean;
}

/**
 * Builds the pull request comment from the merged diffs. Diffs from Terraform plans and offline diffs (of synthesized
 * stacks) each have their own comment.
 */
function composeComment(
  diffs: readonly ParsedDiff[],
  { revision, ...options }: DiffMergeOptions & Pick<CommentFlags, "revision">,
): Comment {
  const diff = mergeDiffs(diffs, options);
  const isEmpty = diff.stacks.length === 0 && "held" in diff.guardrails;
  const offline = diffs[0]?.offline;
  if (offline)
    return {
      marker: offlineDiffCommentMarker(diff.environment),
      text: formatOfflineDiffComment({ ...diff, offline }, revision),
      isEmpty,
    };
  const marker = pullRequestCommentMarker(diff.environment);
  const text = isEmpty
    ? `${marker}\n## Plan of ${diff.environment}\n\nThis change touches no stack that is planned here.\n`
    : formatDiffComment(diff, { revision });
  return { marker, text, isEmpty };
}

/** Parses stack names, given as a JSON list or comma-separated. An empty list means no stacks, not all. */
function parseStackList(text: string): string[] {
  return text.trim().startsWith("[") ? (JSON.parse(text) as string[]) : parseList(text);
}
