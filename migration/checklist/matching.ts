/** Decides whether a command that has just run is the one that a line of the checklist names. */
import type { Command } from "commander";
import { fullSubcommandName } from "../../scripts/command/invocation";
import { extractCommandName, type ChecklistCommand } from "./steps";

/**
 * The options that change neither what a command does nor what it proves: output, pacing, confirmations, and the
 * operator's own paths. Any other option, including a new one, makes a run differ from the checklist's.
 */
const NEUTRAL_OPTIONS: ReadonlySet<string> = new Set([
  "--json",
  "--all",
  "--wait",
  "--fresh",
  "--max-batches",
  "--max-calls",
  "--yes",
  "--confirm",
  "--source",
  "--allow-dirty",
  "--ca-file",
  "--build-arg",
]);

/** Returns whether each option of the run has the value that the line gives it, and otherwise its default. */
export function isRunOf(expected: ChecklistCommand, run: Command): boolean {
  if (fullSubcommandName(run) !== extractCommandName(expected)) return false;
  const words = expected.line.split(" ");
  return run.options.every((option) => {
    const [flag, key] = [option.long ?? "", option.attributeName()];
    if (NEUTRAL_OPTIONS.has(flag)) return true;
    const value: unknown = run.getOptionValue(key);
    const index = words.indexOf(flag);
    if (index >= 0) return String(value) === (option.required ? words[index + 1] : String(!option.negate));
    return run.getOptionValueSource(key) === "default" || value === option.defaultValue;
  });
}
