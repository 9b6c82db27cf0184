/** Ends `status` and the migration's commands with the checklist's next step, until legacy is retired. */
import type { Command } from "commander";
import type { Environment } from "../../../environments/schema";
import { errorMessage } from "../../command/format";
import { fullSubcommandName } from "../../command/invocation";
import { writeStdout } from "../../command/output";
import { connect } from "../../systems/connect";
import { formatCommand, listRemaining, readProgress, savePassed, type MigrationProgress } from "./progress";
import { CHECKLIST, nameCommand } from "./steps";

const COMMANDS = CHECKLIST.flatMap((step) => step.commands.map((command) => ({ ...command, step })));
/** `init` names its own next step, because it has no environment until it ends. */
const FOLLOWED = new Set(
  [...COMMANDS.map(nameCommand), "data move undo", "cutover roll-back"].filter((name) => name !== "init"),
);

export interface CommandResult {
  readonly name: string;
  readonly options: Readonly<Record<string, unknown>>;
  readonly exitCode: number;
}

/** Adds a command's pass, and drops those that a rollback has outdated. */
export function recordResult(
  progress: MigrationProgress,
  { name, options, exitCode }: CommandResult,
): MigrationProgress {
  const passed = COMMANDS.filter((command) => {
    const { step, line, counts = () => true, passes = [0] } = command;
    if (step.provenBy || (step.requires && !progress.milestones.has(step.requires))) return false;
    // A later failure is for `status` to report.
    return (
      progress.passed.includes(line) || (nameCommand(command) === name && counts(options) && passes.includes(exitCode))
    );
  });
  return { ...progress, passed: passed.map(({ line }) => line) };
}

/** Returns undefined once every step is done. */
export function formatNextStep(env: Environment, progress: MigrationProgress): string | undefined {
  const step = CHECKLIST.find((it) => listRemaining(it, progress).length > 0);
  if (!step) return undefined;
  const needsBucket = step.id === "off-site" && !env.dataPlane.backup.s3;
  const instructions = needsBucket
    ? "First set dataPlane.backup.s3: docs/guides/backup.md#protect-the-off-site-backup"
    : step.instructions;
  return [
    `Next: step ${CHECKLIST.indexOf(step) + 1} of docs/migrate.md, "${step.title}".`,
    ...(instructions ? [`  ${instructions}`] : []),
    ...listRemaining(step, progress).map((command) => `  ${formatCommand(env, command)}`),
  ].join("\n");
}

/** Records the result of a command that has just ended, and prints the next step. */
export async function printNextStep(
  command: Command,
  env: Environment,
  { read = (env: Environment) => readProgress(connect(env)), write = writeStdout } = {},
): Promise<void> {
  const result = {
    name: fullSubcommandName(command),
    options: command.opts(),
    exitCode: Number(process.exitCode ?? 0),
  };
  if (!FOLLOWED.has(result.name) || result.options.watch || result.options.since || result.exitCode === 130) return;
  const text = await read(env)
    .then((before) => {
      const progress = recordResult(before, result);
      if (`${progress.passed}` !== `${before.passed}`) savePassed(env, progress.passed);
      return formatNextStep(env, progress);
    })
    .catch((error: unknown) => `The next step of docs/migrate.md is unknown: ${errorMessage(error).split("\n")[0]}`);
  if (text && !result.options.json) write(`\n${text}`);
}
