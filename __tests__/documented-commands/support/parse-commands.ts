/** Checks written commands by parsing them with gvfx's own CLI, with all actions disabled. */
import type { Command, CommanderError } from "commander";
import { ProblemError } from "../../../contracts/problem";
import { loadEnvironment } from "../../../environments/load";
import { scripts } from "../../../package.json";
import { createProgram } from "../../../scripts/registry";
import { wordsOf, type WrittenCommand } from "./extract-commands";

/** Candidate values for a <…> or ‹…› placeholder. The first that the CLI accepts is used. */
const VALUES = ["gvfx-api", "nomad", "app", "production", "30s", "7", "certificates", "open", "1@2", ""];
/** Prefix of the errors for missing arguments, which a sentence may omit when it only names a command. */
const INCOMPLETE = "incomplete: ";
const OPEN = /‹([^›]*)›|<([^<>]*)>/;

const program = createProgram(() => loadEnvironment());
doNothing(program);

function doNothing(command: Command): void {
  command.exitOverride().configureOutput({ writeOut: () => undefined, writeErr: () => undefined });
  if ((command as unknown as { _actionHandler: unknown })._actionHandler) command.action(() => undefined);
  command.commands.forEach(doNothing);
}

/** @returns why the command cannot be typed as it is written */
export function refusal({
  words,
  instruction,
  environment,
}: Omit<WrittenCommand, "place" | "written">): string | undefined {
  const [name, ...args] = words.filter((word) => word !== "npx" && word !== "--no-install");
  const refused =
    unknownEnvironment(environment) ?? (name === "npm" ? npm(args) : name === "cdktf" ? cdktf(args) : gvfx(args));
  return !instruction && refused?.startsWith(INCOMPLETE) ? undefined : refused;
}

function unknownEnvironment(name?: string): string | undefined {
  if (name === undefined || !/^[\w-]+$/.test(name)) return undefined;
  try {
    loadEnvironment(name);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

function npm([verb, ...args]: readonly string[]): string | undefined {
  if (verb === "ci") return undefined;
  const [script, ...rest] = verb === "run" ? args.filter((arg) => arg !== "-s" && arg !== "--silent") : [verb, ...args];
  const runs = (scripts as Record<string, string>)[script.replace(/‹.*/, "")];
  if (runs === undefined) return `package.json has no script ${script}`;
  if (rest.length > 0 && rest[0] !== "--") return `npm keeps ${rest[0]} to itself: a script's arguments come after --`;
  return runs.startsWith("node scripts/gvfx.mjs") ? gvfx([...runs.split(" ").slice(2), ...rest.slice(1)]) : undefined;
}

/**
 * Checks a cdktf command. Loading cdktf's CLI would run it, so this reproduces the refusal that affects us: a stack
 * without its dependencies.
 */
function cdktf([verb, ...args]: readonly string[]): string | undefined {
  if (!["deploy", "destroy", "diff", "get", "init", "list", "synth"].includes(verb))
    return `cdktf has no command ${verb}`;
  const stacks = args.filter((arg) => !arg.startsWith("-"));
  const alone =
    stacks.some((stack) => stack !== "*" && stack !== "foundation") &&
    !args.includes("--ignore-missing-stack-dependencies");
  return verb === "deploy" && alone
    ? `cdktf deploys no stack without those that it depends on; name: gvfx deploy ${stacks.join(" ")}`
    : undefined;
}

function gvfx(args: readonly string[]): string | undefined {
  // As in a synopsis: […] may be left out, and … stands for more of the same.
  const words = args.map((arg) => arg.replace(/^\[|\]$/g, "")).filter((arg) => arg !== "…");
  const index = words.findIndex((word) => OPEN.test(word));
  if (index < 0) return parsed(words);
  const [, ours, theirs] = OPEN.exec(words[index])!;
  const refusals: string[] = [];
  for (const value of [...(ours ?? theirs).split("|").filter(Boolean), ...VALUES]) {
    const filled = words[index].replace(OPEN, () => value);
    const refused = gvfx([...words.slice(0, index), ...wordsOf(filled), ...words.slice(index + 1)]);
    if (refused === undefined) return undefined;
    refusals.push(refused);
  }
  return refusals[0];
}

function parsed(words: readonly string[]): string | undefined {
  try {
    program.parse(words, { from: "user" });
  } catch (error) {
    const { code, message } = error as CommanderError;
    // A command group without a subcommand prints its help.
    if (/^commander\.(help|helpDisplayed|version)$/.test(code)) return undefined;
    return /^commander\.(missing|optionMissing)/.test(code) ? INCOMPLETE + message : message;
  }
}

/**
 * Returns why a mode refuses the words, if they are a gvfx command at all.
 */
export function modeRefusal(words: readonly string[]): string | undefined {
  try {
    program.parse(words, { from: "user" });
  } catch (error) {
    const { cause } = error as Error;
    if (cause instanceof ProblemError && cause.id === "unread-flag") return cause.message;
  }
}
