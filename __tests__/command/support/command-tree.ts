/** Walks a command tree, and builds a valid command line for each mode and flag, so that new commands are covered. */
import type { Argument, Command, Option } from "commander";
import { hasActionHandler } from "../../../lab/docs/reference-commands";
import { fullSubcommandName } from "../../../scripts/command/invocation";
import { DryRunOption, listModes, listOwnInputs, listPrerequisites, type Mode } from "../../../scripts/command/modes";

export const listCommands = (command: Command): Command[] => [
  ...(hasActionHandler(command) ? [command] : []),
  ...command.commands.flatMap(listCommands),
];

/** Returns the options that Commander accepts for a command, which include its ancestors'. */
const listOptions = ({ options, parent }: Command): Option[] => [...options, ...(parent ? listOptions(parent) : [])];

export const listInputs = (command: Command): string[] =>
  [...new Set([...listOwnInputs(command), ...listOptions(command).map(({ long }) => long!)])].filter(
    (input) => input !== "--version",
  );

/** Values for inputs whose handler checks them, by input. */
const VALUES: Readonly<Record<string, string>> = {
  "<stack>": "app",
  "<field>": "API_TOKEN",
  "<file>": "snapshot.zip",
  "<job>": "gvfx-api",
  "--confirm": "tree",
  "--node": "server-1",
  "--from": "local",
  "--at": "2h",
  "--time": "2026-01-01T00:00:00Z",
  "--snapshot": "01234567",
  "--accept-damage": "unmarked-wal",
  "--agent-pool": "on-the-tailnet",
  "--save": "requested/plan",
  "--comment": "requested/comment.md",
  "--app-source": ".",
  "--plan": "reviewed.tfplan",
  "--file": "secret.txt",
};
/** Values for the other inputs. The first that the input's parser accepts is used. */
const CANDIDATES = ["1", "30s", "a=b", "consul", "https://mirror.invalid"];

function findValue(name: string, { argChoices, parseArg, defaultValue }: Option | Argument): string {
  const defaults = Array.isArray(defaultValue) ? defaultValue.map(String) : [];
  const value = (argChoices ?? [VALUES[name] ?? [], CANDIDATES, defaults].flat()).find((text) => {
    try {
      parseArg?.(text, defaultValue);
      return true;
    } catch {
      return false;
    }
  });
  if (value === undefined) throw new Error(`no value for ${name}: add one to VALUES in ${__filename}`);
  return value;
}

/** Returns the arguments that give `inputs`, and everything that the command requires. */
export function buildLine(command: Command, inputs: readonly string[]): string[] {
  const options = listOptions(command);
  const mandatory = command.options.flatMap(({ mandatory, long }) => (mandatory ? long! : []));
  const flags = [...inputs, ...mandatory, ...inputs.flatMap((input) => listPrerequisites(command)[input] ?? [])];
  return [
    ...fullSubcommandName(command).split(" "),
    ...command.registeredArguments.flatMap((argument) => {
      const name = `<${argument.name()}>`;
      return argument.required || inputs.includes(name) ? findValue(name, argument) : [];
    }),
    ...[...new Set(flags)].flatMap((flag) => {
      const option = options.find(({ long }) => long === flag);
      return option ? [flag, ...(option.required ? [findValue(flag, option)] : [])] : [];
    }),
  ];
}

/** Returns the inputs that select a mode: alone, and with each optional input. */
const listVariants = ({ selectors, optional }: Mode, extra: readonly string[]): string[][] =>
  [[], ...optional.filter((input) => !extra.includes(input))].map((input) => [...selectors, ...extra].concat(input));

/** Returns each dry run of a command: alone, and with each other input of its mode. */
export function listDryRunLines(command: Command): string[][] {
  const flags = command.options.flatMap((option) => (option instanceof DryRunOption ? option.long! : []));
  const lines = listModes(command)
    .flatMap((mode) =>
      mode.effect === "dry-run"
        ? listVariants(mode, [])
        : flags.filter((flag) => mode.optional.includes(flag)).flatMap((flag) => listVariants(mode, [flag])),
    )
    .map((inputs) => buildLine(command, inputs));
  return [...new Map(lines.map((line) => [line.join(" "), line])).values()];
}

/** Returns what is wrong with the declarations of a tree's commands. */
export function findDeclarationProblems(program: Command): string[] {
  return listCommands(program).flatMap((command) => {
    const modes = listModes(command);
    const declared = modes.flatMap(({ selectors, optional }) => [...selectors, ...optional]);
    const promisesNoChange = (name: string, description: string): boolean =>
      /^(--)?(dry-?run|plan|preview|what-if|no-?op|simulate)$|^--check$/.test(name) ||
      /\b(changes?|writes?) nothing\b/.test(description);
    const problems =
      modes.length === 0
        ? ["declares no modes"]
        : [
            ...(modes.at(-1)!.selectors.length > 0 ? ["has no default mode"] : []),
            ...declared.filter((it) => !listInputs(command).includes(it)).map((it) => `has no ${it}`),
            ...listOwnInputs(command)
              .filter((it) => !declared.includes(it))
              .map((it) => `reads ${it} in no mode`),
            ...command.options
              .filter((it) => it.isBoolean() && promisesNoChange(it.long!, it.description))
              .flatMap((it) => (it instanceof DryRunOption ? [] : `${it.long} is not a DryRunOption`)),
            ...(promisesNoChange(command.name(), command.description()) && modes.some((it) => it.effect !== "dry-run")
              ? ["is not a dry run"]
              : []),
          ];
    return problems.map((problem) => `${fullSubcommandName(command)}: ${problem}`);
  });
}
