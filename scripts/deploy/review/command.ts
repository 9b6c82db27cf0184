/** `gvfx review`: what a pipeline needs besides the plans, which stacks are touched and the one comment. */
import { existsSync, readFileSync } from "node:fs";
import { Command } from "commander";
import { STACK_IDS } from "../../../contracts/stacks";
import { otherBackends } from "../../../environments/load";
import { outputFolder } from "../../../environments/output";
import type { Environment } from "../../../environments/schema";
import { commentMarker, diffComment } from "../diff/report";
import { createActionFactory } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { parseList } from "../../command/options";
import { stacksNamed } from "../stack-names";
import { decoded } from "../../../contracts/text-file";
import { writeComment } from "../../systems/github";
import { mergeDiffs, readDiff } from "./merge";
import { touchedStacks } from "./touched";
import { declareExitCodes, EXIT } from "../../command/exit-codes";

const GITHUB = "https://api.github.com";

interface CommentFlags {
  readonly number: string;
  readonly revision?: string;
  readonly stacks: string;
  readonly absent: string;
}

export function reviewCommand(environment: () => Environment, io: CommandIo = {}): Command {
  const run = createActionFactory(environment, io);
  const command = declareExitCodes(new Command("review"), { onError: EXIT.failed }).description(
    "for a pipeline: which stacks a change touches, and the one comment of its pull request",
  );

  command
    .command("touched")
    .description("print the stacks whose synthesized text differs, as a JSON list")
    .argument("<before>", "folder that a synth wrote before the change")
    .argument("[after]", "and after it; the environment's own folder when none is named")
    .option("--of <stacks>", "only these of them, separated by commas", STACK_IDS.join(","))
    .action(
      run(({ env: { name }, write }, before: string, after: string | undefined, { of }: { readonly of: string }) => {
        const asked: readonly string[] = listOf(of);
        write(
          JSON.stringify(
            touchedStacks(before, after ?? outputFolder(name), otherBackends(name)).filter((stack) =>
              asked.includes(stack),
            ),
          ),
        );
      }),
    );

  command
    .command("comment")
    .description("write the comment of a pull request, over the one that is there")
    .argument("[diffs...]", "files with what gvfx diff --json printed; one that is not there, or empty, is left out")
    .requiredOption("--number <n>", "number of the pull request")
    .option("--revision <text>", "what was planned: a commit")
    .option(
      "--stacks <ids>",
      "stacks that the change touches, as a JSON list or separated by commas; without any, only a comment that is there is changed",
      "[]",
    )
    .option(
      "--absent <text>",
      "what is said of a touched stack that no file tells of",
      "its plan was not made: see the run of this workflow",
    )
    .addHelpText("after", "\nReads GITHUB_TOKEN and GITHUB_REPOSITORY, and GITHUB_API_URL for an Enterprise server.")
    .action(
      run(async ({ env: { name }, variables, write }, files: readonly string[], flags: CommentFlags) => {
        const { number, revision, stacks, absent } = flags;
        const expected = listOf(stacks);
        const [token, repository, api] = [
          variables.GITHUB_TOKEN?.trim(),
          variables.GITHUB_REPOSITORY?.trim(),
          variables.GITHUB_API_URL?.trim() || GITHUB,
        ];
        const missing = [
          ...(token ? [] : ["GITHUB_TOKEN (a token that may write comments)"]),
          ...(repository ? [] : ["GITHUB_REPOSITORY (owner/name)"]),
          ...(/^[1-9]\d*$/.test(number) ? [] : [`--number as a number, not "${number}"`]),
        ];
        if (!token || !repository || missing.length > 0)
          throw new Error(`nothing was written; needed: ${missing.join("; ")}`);
        // A diff that was ended from outside has printed nothing.
        const printed = files
          .filter((file) => existsSync(file))
          .map((file) => ({ file, text: decoded(readFileSync(file)) }))
          .filter(({ text }) => text.trim() !== "");
        const diff = mergeDiffs(
          printed.map(({ file, text }) => readDiff(text, file)),
          { environment: name, expected, absent },
        );
        const none = diff.stacks.length === 0 && "held" in diff.guardrails;
        const text = none
          ? `${commentMarker(name)}\n## Plan of ${name}\n\nThis change touches no stack.\n`
          : diffComment(diff, { revision });
        const url = await writeComment(
          { api, repository, number: Number(number), token },
          commentMarker(name),
          text,
          !none,
        );
        write(url ?? "no stack is touched, and there is no comment to change");
      }),
    );
  return command;
}

/** As a JSON list, or with commas between; none is none. */
function listOf(text: string): string[] {
  const names = text.trim().startsWith("[") ? (JSON.parse(text) as string[]) : parseList(text);
  stacksNamed(names);
  return names;
}
