/** docs/reference/commands.md: what can be typed after gvfx, and with what it ends. */
import type { Command } from "commander";
import { EXIT, readExitCodes } from "../../command/exit-codes";
import { commandPath } from "../../command/invocation";

export const COMMANDS_PAGE = "docs/reference/commands.md";

export function commandsPage(program: Command): string {
  const commands = leaves(program);
  return `# Reference: commands

Each is typed as \`npm run gvfx -- ‹command›\`; \`--help\` after it says more. \`GVFX_ENV\` selects the environment.

| ends with | |
|---|---|
| ${EXIT.ok} | it is well, or it is done |
| ${EXIT.failed} | it is not well, or it was refused; where marked ¹, also: it could not be done |
| ${EXIT.error} | it could not be asked or done |
| ${EXIT.inconclusive} | nothing is known to be amiss, and not all of it could be seen |
| ${EXIT.interrupted} | Ctrl-C, SIGTERM or SIGHUP |

| command | |
|---|---|
${commands.map(row).join("\n")}
`;
}

function leaves(command: Command): Command[] {
  const own = command.parent && (command.commands.length === 0 || answersItself(command)) ? [command] : [];
  return [...own, ...command.commands.flatMap(leaves)];
}

/** A group that does something without a command of its own after it. */
export function answersItself(command: Command): boolean {
  return Boolean((command as unknown as { _actionHandler: unknown })._actionHandler);
}

function row(command: Command): string {
  const name = commandPath(command);
  const given = command.registeredArguments.map((argument) =>
    argument.required ? `<${argument.name()}>` : `[${argument.name()}]`,
  );
  const { meanings, onError } = readExitCodes(command);
  const statuses = meanings && `Ends with ${meanings}.`;
  const mark = !statuses && onError === EXIT.failed ? " ¹" : "";
  const text = [command.description().replace(/\.?$/, "."), statuses].filter(Boolean).join(" ").replaceAll("|", "\\|");
  return `| \`${[name, ...given].join(" ").replaceAll("|", "\\|")}\`${mark} | ${text} |`;
}
