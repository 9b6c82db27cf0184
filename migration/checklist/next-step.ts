/**
 * Prints the migration checklist's next step after `gvfx status` and each migration command, until legacy is retired.
 */
import type { Command } from "commander";
import { listUndecidedSafeguards } from "../../environments/safeguards";
import type { Environment } from "../../environments/schema";
import { isWorkComplete } from "../../scripts/command/completion";
import { errorMessage } from "../../scripts/command/format";
import { fullSubcommandName } from "../../scripts/command/invocation";
import { writeStdout } from "../../scripts/command/output";
import { isDryRun } from "../../scripts/command/write-guard";
import { connect } from "../../scripts/systems/connect";
import { isRunOf } from "./matching";
import {
  formatChecklistCommand,
  listRemainingStepCommands,
  readMigrationProgress,
  savePassedChecklistCommands,
  type MigrationProgress,
} from "./progress";
import { CHECKLIST, extractCommandName } from "./steps";

/** A link in a step's instructions, relative to docs/. */
const MARKDOWN_LINK = /\[(.+?)\]\((.+?)\)/g;
const COMMANDS = CHECKLIST.flatMap((step) => step.commands.map((command) => ({ ...command, step })));
/**
 * The commands after which the checklist's next step is printed. `gvfx init` prints its own, because no environment
 * exists until it ends.
 */
const FOLLOWED = new Set(
  [...COMMANDS.map(extractCommandName), "data move undo", "cutover roll-back"].filter((name) => name !== "init"),
);

/**
 * Returns the migration's progress after a checklist command has run, recording the command as passed if it succeeded.
 * The latest run counts, so a failure removes an earlier pass.
 * Removes the passed commands of any step whose prerequisite (`requires`) is not met, as after a rollback.
 */
export function recordChecklistCommandResult(
  progress: MigrationProgress,
  run: Command,
  exitCode: number,
): MigrationProgress {
  const passed = COMMANDS.filter((command) => {
    const { step, line, passes = [0] } = command;
    if (step.provenBy || (step.requires && !progress.milestones.has(step.requires))) return false;
    return isRunOf(command, run) ? passes.includes(exitCode) || isWorkComplete(run) : progress.passed.includes(line);
  });
  return { ...progress, passed: passed.map(({ line }) => line) };
}

/**
 * Formats the migration checklist's next step and its remaining commands. Returns undefined if every step is done.
 * @param hasFailed whether the command that has just run failed. Legacy's retirement is then not suggested, because it
 * ends the rollback.
 */
export function formatNextStep(env: Environment, progress: MigrationProgress, hasFailed = false): string | undefined {
  const step = CHECKLIST.find((it) => listRemainingStepCommands(env, it, progress).length > 0);
  if (!step || (hasFailed && step.provenBy === "retired")) return undefined;
  const undecided = listUndecidedSafeguards(env).find(({ id }) => id === step.safeguard);
  const instructions = undecided ? `First ${undecided.fix}` : step.instructions?.replace(MARKDOWN_LINK, "$1 (docs/$2)");
  return [
    `Next: step ${CHECKLIST.indexOf(step) + 1} of docs/migrate.md, "${step.title}".`,
    ...(instructions ? [instructions.replace(/^/gm, "  ")] : []),
    ...listRemainingStepCommands(env, step, progress).map((command) => `  ${formatChecklistCommand(env, command)}`),
  ].join("\n");
}

/** Records the result of a command that has just ended, and prints the next step. */
export async function printNextStep(
  command: Command,
  env: Environment,
  { read = (env: Environment) => readMigrationProgress(connect(env)), write = writeStdout } = {},
): Promise<void> {
  const { watch, since, json } = command.opts();
  const exitCode = Number(process.exitCode ?? 0);
  if (!FOLLOWED.has(fullSubcommandName(command)) || watch || since || exitCode === 130) return;
  const text = await read(env)
    .then((before) => {
      const progress = recordChecklistCommandResult(before, command, exitCode);
      if (!isDryRun() && `${progress.passed}` !== `${before.passed}`) savePassedChecklistCommands(env, progress.passed);
      return formatNextStep(env, progress, exitCode !== 0);
    })
    .catch((error: unknown) => `The next step of docs/migrate.md is unknown: ${errorMessage(error).split("\n")[0]}`);
  if (text && !json) write(`\n${text}`);
}
