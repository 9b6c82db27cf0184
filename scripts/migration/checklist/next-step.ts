/**
 * Prints the migration checklist's next step after `gvfx status` and each migration command, until legacy is retired.
 */
import type { Command } from "commander";
import type { Environment } from "../../../environments/schema";
import { errorMessage } from "../../command/format";
import { fullSubcommandName } from "../../command/invocation";
import { writeStdout } from "../../command/output";
import { connect } from "../../systems/connect";
import {
  formatChecklistCommand,
  listRemainingStepCommands,
  readMigrationProgress,
  savePassedChecklistCommands,
  type MigrationProgress,
} from "./progress";
import { CHECKLIST, extractCommandName } from "./steps";

const COMMANDS = CHECKLIST.flatMap((step) => step.commands.map((command) => ({ ...command, step })));
/**
 * The commands after which the checklist's next step is printed. `gvfx init` prints its own, because no environment
 * exists until it ends.
 */
const FOLLOWED = new Set(
  [...COMMANDS.map(extractCommandName), "data move undo", "cutover roll-back"].filter((name) => name !== "init"),
);

export interface ChecklistCommandResult {
  readonly name: string;
  readonly options: Readonly<Record<string, unknown>>;
  readonly exitCode: number;
}

/**
 * Returns the migration's progress after a checklist command has run, recording the command as passed if it succeeded.
 * Removes the passed commands of any step whose prerequisite (`requires`) is not met, as after a rollback.
 */
export function recordChecklistCommandResult(
  progress: MigrationProgress,
  { name, options, exitCode }: ChecklistCommandResult,
): MigrationProgress {
  const passed = COMMANDS.filter((command) => {
    const { step, line, counts = () => true, passes = [0] } = command;
    if (step.provenBy || (step.requires && !progress.milestones.has(step.requires))) return false;
    // A command stays recorded as passed even if a later run fails. `gvfx status` reports such failures.
    return (
      progress.passed.includes(line) ||
      (extractCommandName(command) === name && counts(options) && passes.includes(exitCode))
    );
  });
  return { ...progress, passed: passed.map(({ line }) => line) };
}

/** Formats the migration checklist's next step and its remaining commands. Returns undefined if every step is done. */
export function formatNextStep(env: Environment, progress: MigrationProgress): string | undefined {
  const step = CHECKLIST.find((it) => listRemainingStepCommands(it, progress).length > 0);
  if (!step) return undefined;
  const needsBucket = step.id === "off-site" && !env.dataPlane.backup.s3;
  const instructions = needsBucket
    ? "First set dataPlane.backup.s3: docs/guides/backup.md#protect-the-off-site-backup"
    : step.instructions;
  return [
    `Next: step ${CHECKLIST.indexOf(step) + 1} of docs/migrate.md, "${step.title}".`,
    ...(instructions ? [`  ${instructions}`] : []),
    ...listRemainingStepCommands(step, progress).map((command) => `  ${formatChecklistCommand(env, command)}`),
  ].join("\n");
}

/** Records the result of a command that has just ended, and prints the next step. */
export async function printNextStep(
  command: Command,
  env: Environment,
  { read = (env: Environment) => readMigrationProgress(connect(env)), write = writeStdout } = {},
): Promise<void> {
  const result = {
    name: fullSubcommandName(command),
    options: command.opts(),
    exitCode: Number(process.exitCode ?? 0),
  };
  if (!FOLLOWED.has(result.name) || result.options.watch || result.options.since || result.exitCode === 130) return;
  const text = await read(env)
    .then((before) => {
      const progress = recordChecklistCommandResult(before, result);
      if (`${progress.passed}` !== `${before.passed}`) savePassedChecklistCommands(env, progress.passed);
      return formatNextStep(env, progress);
    })
    .catch((error: unknown) => `The next step of docs/migrate.md is unknown: ${errorMessage(error).split("\n")[0]}`);
  if (text && !result.options.json) write(`\n${text}`);
}
