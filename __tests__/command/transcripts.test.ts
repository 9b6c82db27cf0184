/** Every command has a transcript, or a reason for none. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { hasActionHandler } from "../../lab/docs/reference-commands";
import { createProgram } from "../../scripts/registry";
import { fullSubcommandName } from "../../scripts/command/invocation";
import { environment } from "../jobs/support/example-environment";
import { scenesOf, transcriptOf, TRANSCRIPTS } from "./support/transcript";

/** Commands whose output depends on real machines. End-to-end tests cover them. */
const OF_REAL_MACHINES: readonly string[] = [
  // These create and remove containers, and heal a running lab.
  "lab up",
  "lab down",
  "drill clean",
];

const names: string[] = [];
const walk = (command: Command): void => {
  if (command.parent && (command.commands.length === 0 || hasActionHandler(command)))
    names.push(fullSubcommandName(command));
  command.createHelp().visibleCommands(command).forEach(walk);
};
walk(createProgram(() => environment));

test.each(names.filter((name) => !OF_REAL_MACHINES.includes(name)))(
  "gvfx %s has a golden transcript file of its output",
  (name) => {
    expect(existsSync(transcriptOf(name))).toBe(true);
  },
);

test("every command that is exempt from having a golden transcript still exists in the CLI", () => {
  expect(names).toEqual(expect.arrayContaining([...OF_REAL_MACHINES]));
});

test("the title of every scenario in the golden transcript files appears in a test file", () => {
  const root = join(__dirname, "..");
  const tests = readdirSync(root, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".test.ts"))
    .map((file) => readFileSync(join(root, file), "utf8"))
    .join("\n");
  const titles = readdirSync(TRANSCRIPTS).flatMap((file) => [...scenesOf(join(TRANSCRIPTS, file)).keys()]);
  expect(titles.filter((title) => !tests.includes(title))).toEqual([]);
});
