/** Generates docs/reference/commands.md: every gvfx command and its exit codes. */
import type { Command } from "commander";
import { EXIT_CODE, readExitCodes } from "../../scripts/command/exit-codes";
import { fullSubcommandName } from "../../scripts/command/invocation";
import { DryRunOption, formatUsage, listModes } from "../../scripts/command/modes";

export const COMMANDS_PAGE_PATH = "docs/reference/commands.md";

export function renderCommandsPage(program: Command): string {
  const commands = listRunnableCommands(program);
  return `# Reference: commands

Run each as \`npm run gvfx -- ‹command›\`; \`--help\` lists its options. \`GVFX_ENV\` selects the environment.

Without the \`--\`, npm keeps the flags. The CLI then prints the corrected line and exits with 1, except that a halt still halts.
npm 12 itself refuses a flag that it does not know, even a halt's \`--reason\`. If npm cannot write its log, a misspelled flag or \`--only\` goes unnoticed.
A near miss such as \`release rollback\` is refused too; release a branch of that name as \`heads/rollback\`.

| exit status | meaning |
|---|---|
| ${EXIT_CODE.ok} | healthy, or done |
| ${EXIT_CODE.failed} | unhealthy, or refused; for commands marked ¹, also any error |
| ${EXIT_CODE.error} | error: the command could not run or finish |
| ${EXIT_CODE.inconclusive} | inconclusive: no problem was found, but some checks could not run |
| ${EXIT_CODE.interrupted} | interrupted by Ctrl-C, SIGTERM or SIGHUP |

| command | purpose |
|---|---|
${commands.map(formatCommandRow).join("\n")}

## Modes

A flag that the selected mode would ignore is refused before anything runs. Only \`trading halt\` refuses none: it takes them as its reason.

| command | modes |
|---|---|
${commands.flatMap(formatModesRow).join("\n")}

A dry run's clients refuse to write, except for caches and the output files that you ask for. The dry runs: ${commands.flatMap(listDryRuns).join(", ")}.

## Confirmation

A command asks only if standard input and output are a terminal, and never with \`--json\`. Otherwise the answer is no, and the refusal names the flag that accepts the question.
`;
}

function listRunnableCommands(command: Command): Command[] {
  const own = command.parent && (command.commands.length === 0 || hasActionHandler(command)) ? [command] : [];
  return [
    ...own,
    ...command
      .createHelp()
      .visibleCommands(command)
      .filter((sub) => sub.parent)
      .flatMap(listRunnableCommands),
  ];
}

/** Returns whether a command has an action handler, which lets a command group run without a subcommand. */
export function hasActionHandler(command: Command): boolean {
  return Boolean((command as unknown as { _actionHandler: unknown })._actionHandler);
}

function formatModesRow(command: Command): string[] {
  const usages = listModes(command).map((mode) => formatUsage(command, mode));
  const modes = usages.map((usage) => (usage ? `\`${usage}\`` : "no argument"));
  return modes.length > 1 ? [`| \`${fullSubcommandName(command)}\` | ${modes.join("<br>")} |`] : [];
}

function listDryRuns(command: Command): string[] {
  const name = fullSubcommandName(command);
  if (listModes(command).some(({ effect }) => effect === "dry-run")) return [`\`${name}\``];
  return command.options.flatMap((option) => (option instanceof DryRunOption ? `\`${name} ${option.long}\`` : []));
}

function formatCommandRow(command: Command): string {
  const name = fullSubcommandName(command);
  const given = command.registeredArguments.map((argument) =>
    argument.required ? `<${argument.name()}>` : `[${argument.name()}]`,
  );
  const { meanings, onError } = readExitCodes(command);
  const statuses = meanings && `Exit status: ${meanings}.`;
  const mark = !statuses && onError === EXIT_CODE.failed ? " ¹" : "";
  const text = [command.description().replace(/\.?$/, "."), statuses].filter(Boolean).join(" ").replaceAll("|", "\\|");
  return `| \`${[name, ...given].join(" ").replaceAll("|", "\\|")}\`${mark} | ${text} |`;
}
