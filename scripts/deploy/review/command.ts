/**
 * `gvfx review`: CI commands that list the stacks that a change affects, and write the plan comment on its pull
 * request.
 */
import { existsSync, readFileSync } from "node:fs";
import { Command } from "commander";
import { STACK_IDS } from "../../../contracts/stacks";
import { otherEnvironmentsTerraformBackends } from "../../../environments/load";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { pullRequestCommentMarker, formatDiffComment } from "../diff/report";
import { createCommandActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { parseList } from "../../command/options";
import { parseStackNames } from "../stack-names";
import { decoded } from "../../../contracts/text-file";
import { upsertPullRequestComment } from "../../systems/github";
import { mergeDiffs, parseDiffJson } from "./merge";
import { findChangedStacks } from "./changed-stacks";
import { declareExitCodes, EXIT_CODE } from "../../command/exit-codes";

const DEFAULT_GITHUB_API_URL = "https://api.github.com";

interface CommentFlags {
  readonly number: string;
  readonly revision?: string;
  readonly stacks: string;
  readonly absent: string;
}

export function reviewCommand(environment: () => Environment, io: CommandIo = {}): Command {
  const run = createCommandActionFactory(environment, io);
  const command = declareExitCodes(new Command("review"), { onError: EXIT_CODE.failed }).description(
    "for CI: list changed stacks and comment on a pull request",
  );

  command
    .command("touched")
    .description("print the stacks whose synthesized output differs, as a JSON list")
    .argument("<before>", "synth output before the change")
    .argument("[after]", "synth output after the change (default: the environment's)")
    .option("--of <stacks>", "only these stacks, comma-separated", STACK_IDS.join(","))
    .action(
      run(({ env: { name }, write }, before: string, after: string | undefined, { of }: { readonly of: string }) => {
        const asked: readonly string[] = parseStackList(of);
        write(
          JSON.stringify(
            findChangedStacks(before, after ?? outputFolder(name), otherEnvironmentsTerraformBackends(name)).filter(
              (stack) => asked.includes(stack),
            ),
          ),
        );
      }),
    );

  command
    .command("comment")
    .description("create or update the plan comment on a pull request")
    .argument("[diffs...]", "output files of `gvfx diff --json`; missing and empty files are skipped")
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
        const { number, revision, stacks, absent } = flags;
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
          throw new Error(`nothing was written; needed: ${missing.join("; ")}`);
        // Skip missing and empty files: a `gvfx diff` that was killed prints nothing.
        const printed = files
          .filter((file) => existsSync(file))
          .map((file) => ({ file, text: decoded(readFileSync(file)) }))
          .filter(({ text }) => text.trim() !== "");
        const diff = mergeDiffs(
          printed.map(({ file, text }) => parseDiffJson(text, file)),
          { environment: name, expected, absent },
        );
        const none = diff.stacks.length === 0 && "held" in diff.guardrails;
        const text = none
          ? `${pullRequestCommentMarker(name)}\n## Plan of ${name}\n\nThis change touches no stack.\n`
          : formatDiffComment(diff, { revision });
        const url = await upsertPullRequestComment(
          { api, repository, number: Number(number), token },
          pullRequestCommentMarker(name),
          text,
          !none,
        );
        write(url ?? "no stack changed, and there is no comment to update");
      }),
    );
  return command;
}

/**
 * Parses and validates stack names, given as a JSON list or comma-separated. An empty list means no stacks, not all.
 */
function parseStackList(text: string): string[] {
  const names = text.trim().startsWith("[") ? (JSON.parse(text) as string[]) : parseList(text);
  parseStackNames(names);
  return names;
}
