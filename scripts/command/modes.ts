/**
 * Declares the modes of a command: which flags and arguments each reads, and whether it may change anything. Any other
 * flag is refused before the handler runs, and a dry run's handler and hooks run with clients that refuse to write.
 *
 * A list of what a mode reads refuses a new flag by default, which Commander's `conflicts` does not.
 */
import { Option, type Command } from "commander";
import { ProblemError } from "../../contracts/problem";
import { ExitError, UserError } from "./errors";
import { EXIT_CODE } from "./exit-codes";
import { fullSubcommandName } from "./invocation";
import { withDryRun } from "./write-guard";

/**
 * What a mode may do.
 * - `dry-run`: shows what another mode or command would do; its clients refuse to write.
 * - `reads`: changes no machine or service, but may write reports and other local files.
 * - `writes`: may change anything.
 */
export type Effect = "dry-run" | "reads" | "writes";

export interface Mode {
  /** The flags and `<arguments>` that together select the mode. Empty for the default mode. */
  readonly selectors: readonly string[];
  /** The other flags and optional `<arguments>` that the mode reads. */
  readonly optional: readonly string[];
  readonly effect: Effect;
}

/**
 * The effect of each mode, by its usage: the selectors, then the other inputs in brackets, as in
 * `"--undo [--confirm --plan]"`. The first mode whose selectors are all given applies, so the default mode comes last.
 */
type EffectsByUsage = Readonly<Record<string, Effect>>;

/** Flags that are read only together with another, by flag. */
type Prerequisites = Readonly<Record<string, string>>;

const declarations = new WeakMap<Command, { modes: Effect | EffectsByUsage; needs: Prerequisites }>();

/** A flag that turns whichever mode reads it into a dry run. */
export class DryRunOption extends Option {
  constructor(flag: string, description: string) {
    super(flag, description);
    this.default(false);
  }
}

/**
 * Declares a command's modes, and returns the command.
 * @param modes for a command with one mode, just its effect: that mode reads all of the command's own options
 */
export function declareModes(command: Command, modes: Effect | EffectsByUsage, needs: Prerequisites = {}): Command {
  declarations.set(command, { modes, needs });
  return command
    .addHelpText("after", () => formatModesHelp(command))
    .hook("preAction", (_, running) => {
      const problem = running === command ? findUnreadInputs(command) : undefined;
      if (problem) throw new ExitError(problem.message, EXIT_CODE.failed, problem);
    });
}

/** Returns a command's modes, or none if it has not declared them. */
export function listModes(command: Command): Mode[] {
  const { modes = {} } = declarations.get(command) ?? {};
  if (typeof modes === "string") return [{ selectors: [], optional: listOwnInputs(command), effect: modes }];
  return Object.entries(modes).map(([usage, effect]) => {
    const [selectors, optional = []] = usage.split("[").map((part): string[] => part.match(/[^\s\]]+/g) ?? []);
    return { selectors, optional, effect };
  });
}

export const listPrerequisites = (command: Command): Prerequisites => declarations.get(command)?.needs ?? {};

/** Returns a command's long flags and optional `<arguments>`. Every mode reads the required arguments. */
export function listOwnInputs({ registeredArguments, options }: Command): string[] {
  return [
    ...registeredArguments.flatMap((argument) => (argument.required ? [] : `<${argument.name()}>`)),
    ...options.map(({ long }) => long!),
  ];
}

/** Runs `work` for a parsed command: as a dry run, if the command line asks for one. */
export function runInMode<T>(command: Command, work: () => T): T {
  return isDryRunRequested(command) ? withDryRun(work) : work();
}

export function isDryRunRequested(command: Command): boolean {
  return (
    listGivenOptions(command).some((it) => it instanceof DryRunOption) || selectMode(command)?.effect === "dry-run"
  );
}

/** Runs `hook` after each command of `program`. After a dry run, the hook cannot write either. */
export function addPostActionHook(program: Command, hook: (command: Command) => Promise<void>): void {
  program.hook("postAction", (_, command) => runInMode(command, () => hook(command)));
}

/**
 * Refuses flags in a mode that only the handler can recognize, because it depends on a value or on the environment.
 * @param mode completes "cannot be used with", for example "a job"
 * @throws UserError if the operator gave one of `flags`
 */
export function refuseFlags(command: Command, flags: readonly string[], mode: string): void {
  const unread = listGivenInputs(command).filter((input) => flags.includes(input));
  if (unread.length === 0) return;
  const problem = createUnreadInputsError(unread, mode);
  throw new UserError(problem.message, { cause: problem });
}

/** Includes the ancestors' options, because Commander gives a flag to the first command that has it. */
function listGivenOptions(command: Command): Option[] {
  return [
    ...(command.parent ? listGivenOptions(command.parent) : []),
    ...command.options.filter((option) => command.getOptionValueSource(option.attributeName()) === "cli"),
  ];
}

function listGivenInputs(command: Command): string[] {
  const names = command.registeredArguments.flatMap((argument, index) =>
    !argument.required && index < command.args.length ? `<${argument.name()}>` : [],
  );
  return [...new Set([...names, ...listGivenOptions(command).map(({ long }) => long!)])];
}

function selectMode(command: Command): Mode | undefined {
  const given = listGivenInputs(command);
  return listModes(command).find(({ selectors }) => selectors.every((input) => given.includes(input)));
}

const reads = ({ selectors, optional }: Mode, input: string): boolean => [...selectors, ...optional].includes(input);

function findUnreadInputs(command: Command): ProblemError | undefined {
  const given = listGivenInputs(command);
  const mode = selectMode(command)!;
  const name = ({ selectors }: Mode): string => `"${[fullSubcommandName(command), ...selectors].join(" ")}"`;
  const unread = given.filter((input) => !reads(mode, input));
  if (unread.length > 0) {
    const others = listModes(command).filter((other) => unread.every((input) => reads(other, input)));
    return createUnreadInputsError(unread, name(mode), others.map(name));
  }
  const [flag, needed] =
    Object.entries(listPrerequisites(command)).find(([it, other]) => given.includes(it) && !given.includes(other)) ??
    [];
  if (flag === undefined) return undefined;
  return new ProblemError(
    "unread-flag",
    { unread: [flag], needed },
    `${flag} has no effect without ${needed}, so nothing was done.\nFix: add ${needed}, or remove ${flag}`,
  );
}

function createUnreadInputsError(
  unread: readonly string[],
  mode: string,
  others: readonly string[] = [],
): ProblemError {
  const [list, them] = [unread.join(" and "), unread.length > 1 ? "them" : "it"];
  return new ProblemError(
    "unread-flag",
    { unread, mode },
    `${list} cannot be used with ${mode}, which would ignore ${them}. Nothing was done.\n` +
      `Fix: remove ${list}${others.length > 0 ? `, or use ${them} with ${others.join(" or ")}` : ""}`,
  );
}

/** Formats a mode as a usage line, without the command's name and hidden options. */
export function formatUsage(command: Command, { selectors, optional }: Mode): string {
  const shown = optional.filter((input) => !command.options.some(({ long, hidden }) => hidden && long === input));
  return [...selectors, ...(shown.length > 0 ? [`[${shown.join(" ")}]`] : [])].join(" ");
}

function formatModesHelp(command: Command): string {
  const modes = listModes(command);
  if (modes.length < 2) return "";
  const lines = modes.map((mode) => `  ${fullSubcommandName(command)} ${formatUsage(command, mode)}`.trimEnd());
  return ["", "Modes (each refuses the other options):", ...lines].join("\n");
}
