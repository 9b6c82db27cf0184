/** Rejects a mistyped subcommand or a flag that npm consumed, and suggests the corrected command line. */
import type { Command, Option } from "commander";
import { quoteIfNeeded } from "../../contracts/shell";
import { DEFAULT_ENVIRONMENT } from "../../environments/output";
import { UserError } from "./errors";
import { fullSubcommandName, gvfxInvocation } from "./invocation";
import type { ProcessEnvVariables } from "./io";
import { recoverFlagsConsumedByNpm } from "./npm-flags.mjs";

/** Groups of command names that operators confuse, written without hyphens. */
const SYNONYMS: readonly (readonly string[])[] = [
  ["halt", "stop", "pause", "kill", "killswitch", "disable", "off"],
  ["resume", "unhalt", "unpause", "start", "enable", "on"],
  ["rollback", "roll", "revert", "undo"],
  ["list", "ls", "history"],
];

/** @throws UserError if npm consumed a flag meant for the CLI, or an argument looks like a mistyped subcommand */
export function refuseMistypedCommandLine(
  program: Command,
  args: readonly string[],
  variables: ProcessEnvVariables,
): void {
  const gvfx = gvfxInvocation(variables.GVFX_ENV || DEFAULT_ENVIRONMENT);
  const { command, flags, word } = findCommand(program, args);
  const meant = word === undefined ? [] : findNearMisses(command, word);
  if (meant.length > 0)
    throw new UserError(
      `"${`${fullSubcommandName(command)} ${word}`.trim()}" is not a command, so nothing was done.\n` +
        `Fix: ${meant.map((other) => `${gvfx} ${fullSubcommandName(other)}`).join("\n or: ")}`,
    );
  const typed = recoverFlagsConsumedByNpm("gvfx", args, flags, variables);
  if (typed) throw createFlagConsumedByNpmError(gvfx, typed);
}

export function createFlagConsumedByNpmError(invocation: string, typed: readonly string[]): UserError {
  return new UserError(
    'npm consumed a flag instead of passing it on, because no "--" preceded it.\n' +
      "The command would have run without that flag, so nothing was done.\n" +
      `Fix: ${invocation} ${typed.map(quoteIfNeeded).join(" ")}`,
  );
}

/** Returns the subcommand that the arguments select, its long flags, and its first operand. */
function findCommand(program: Command, args: readonly string[]): { command: Command; flags: string[]; word?: string } {
  let command = program;
  const options: Option[] = [];
  const word = args.find((text, index) => {
    const isValue = options.some(({ long, required }) => required && long === args[index - 1]);
    if (text.startsWith("-") || isValue) return false;
    const next = command.commands.find((other) => [other.name(), ...other.aliases()].includes(text));
    command = next ?? command;
    options.push(...(next?.options ?? []));
    return !next;
  });
  return { command, flags: options.flatMap(({ long }) => long ?? []), word };
}

/** Returns the commands below `parent` that are named `word` or, failing that, one of its synonyms. */
function findNearMisses(parent: Command, word: string): Command[] {
  const normalize = (text: string): string => text.toLowerCase().replace(/[-_]/g, "");
  const listBelow = ({ commands }: Command): Command[] => commands.flatMap((child) => [child, ...listBelow(child)]);
  const named = (names: readonly string[]): Command[] =>
    listBelow(parent).filter((other) => names.includes(normalize(other.name())));
  const exact = named([normalize(word)]);
  return exact.length > 0 ? exact : named(SYNONYMS.find((words) => words.includes(normalize(word))) ?? []);
}
