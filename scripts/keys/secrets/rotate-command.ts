/** Defines `gvfx secrets rotate` and `gvfx secrets restart`. */
import type { Command } from "commander";
import type { Secret, SecretDeclarations } from "../../../contracts/secrets";
import { JOB_RECORDS, type JobName, listDeclaredJobs } from "../../../contracts/services";
import type { CommandActionFactory } from "../../systems/command-context";
import { EXIT_CODE } from "../../command/exit-codes";
import { takeClaimOrConfirmSkip, continueWithoutClaimOption } from "../../procedure/open-claims";
import type { Connection } from "../../systems/connection";
import type { SecretStore } from "../../systems/secret-store";
import { kitCreateCommandLine } from "../kit/status";
import { parseDotenv } from "../../systems/dotenv";
import { isImportableFromDotenv, extractSecrets } from "./dotenv";
import { formatInputFileName, type SecretValueSource } from "./value-source";
import { restartJobs, requireRotatableSecrets, rotateSecrets, type JobRestarter } from "./rotate";

interface RotateDependencies {
  readonly given: SecretValueSource;
  readonly store: (connection: Connection) => SecretStore;
  readonly restarter: (connection: Connection) => JobRestarter;
}

export function addRotateCommand(
  secrets: Command,
  run: CommandActionFactory,
  { given, store, restarter }: RotateDependencies,
): void {
  secrets
    .command("rotate")
    .description("replace secrets, and restart the jobs that read them, one allocation at a time")
    .argument("<field...>", "for example API_TOKEN, or BINGX_API_KEY BINGX_SECRET_KEY together")
    .option("--file <path>", "read the new value of a single secret from a file; - is standard input")
    .option("--dotenv <path>", "read the new values from a file of KEY=value lines; - is standard input")
    .addOption(continueWithoutClaimOption())
    .addHelpText(
      "after",
      `\nGenerates what it can, and prompts without echo for the rest. The worker is restarted with a handover.
Needs NOMAD_TOKEN (the operator's), CONSUL_HTTP_TOKEN (the cutover operator's) and, with Vault, VAULT_TOKEN.
While old and new replicas overlap, each rejects the other's API_TOKEN. A new Postgres or object store password interrupts
the data plane for a restart. Ctrl-C stops after the current restart, and prints the command to resume.
Exit status: 0 done, 2 refused or failed, ${EXIT_CODE.interrupted} interrupted.`,
    )
    .action(
      run(async (task, fields: readonly string[], flags: RotateFlags) => {
        const { env, connection, logError } = task;
        const values = await createNewValueReader(env, fields, flags, given, logError);
        const { restarted, scheduled } = await rotateSecrets(fields, {
          env,
          store: store(connection),
          restarter: restarter(connection),
          given: values,
          say: logError,
          claim: () => takeClaimOrConfirmSkip({ ...task, yes: flags.yes }, "restart"),
        });
        logError(
          `done: ${restarted.length === 0 ? "no running job reads it" : `restarted ${restarted.join(", ")}`}` +
            `${scheduled.length === 0 ? "" : `; ${scheduled.join(", ")} reads it at its next run`}`,
        );
        logError(`create a new recovery kit: ${kitCreateCommandLine(env)}`);
        return EXIT_CODE.ok;
      }),
    );
}

interface RotateFlags {
  readonly file?: string;
  readonly dotenv?: string;
  readonly yes: boolean;
}

/**
 * Validates the input options of `secrets rotate`, and returns a function that supplies each secret's new value, or
 * undefined if it is to be generated.
 * @throws Error for invalid input, before anything is changed
 */
async function createNewValueReader(
  env: SecretDeclarations,
  fields: readonly string[],
  { file, dotenv }: RotateFlags,
  given: SecretValueSource,
  logError: (line: string) => void,
): Promise<(secret: Secret) => Promise<string | undefined>> {
  const named = requireRotatableSecrets(fields, env);
  if (file !== undefined && dotenv !== undefined) throw new Error("--file cannot be used with --dotenv");
  if (file !== undefined && fields.length > 1)
    throw new Error("--file holds a single secret.\nFix: name one secret; for several, use --dotenv or the prompts");
  const read = dotenv === undefined ? undefined : parseDotenv(given.readText(dotenv));
  const madeHere = named.filter(
    (secret) =>
      !isImportableFromDotenv(secret) &&
      (file !== undefined || read?.assignments.some(({ key }) => key === secret.field)),
  );
  if (madeHere.length > 0)
    throw new Error(
      `${madeHere.map(({ field }) => field).join(", ")} ${madeHere.length === 1 ? "is" : "are"} generated, ` +
        `so the value in ${formatInputFileName(file ?? dotenv!)} would be ignored. Nothing was changed.\n` +
        "Fix: remove it from the input",
    );
  const inFile = read && extractSecrets(read, formatInputFileName(dotenv!), logError, env);
  // Read the new secret before the rotation installs its signal handlers, so that Ctrl-C still exits the command while
  // it waits for input.
  const fromFile = file === undefined ? undefined : await given.value(fields[0], { file });
  if (inFile) {
    const lacking = named.filter(({ field, origin }) => origin === "operator" && !inFile.has(field));
    if (lacking.length > 0)
      throw new Error(
        `${lacking.map(({ field }) => field).join(", ")} ${lacking.length === 1 ? "is" : "are"} missing or empty ` +
          `in ${formatInputFileName(dotenv!)}, so nothing was changed; ` +
          `it contains ${[...inFile.keys()].join(", ") || "no app or operator secret"}`,
      );
  }
  return async ({ field, origin }) =>
    inFile?.get(field) ?? fromFile ?? (origin === "generated" ? undefined : given.value(field));
}

export function addRestartCommand(
  secrets: Command,
  run: CommandActionFactory,
  restarter: (connection: Connection) => JobRestarter,
): void {
  secrets
    .command("restart")
    .description("restart jobs to reload their secrets, after a put or an interrupted rotation")
    .argument("<job...>", "for example gvfx-api; the worker is restarted with a handover")
    .addOption(continueWithoutClaimOption())
    .action(
      run(async (task, jobs: readonly string[], { yes }: { readonly yes: boolean }) => {
        const { connection, logError } = task;
        const known: string[] = [...JOB_RECORDS, ...listDeclaredJobs(task.env)].map(({ job }) => job);
        const unknown = jobs.filter((job) => !known.includes(job));
        if (unknown.length > 0)
          throw new Error(
            `${unknown.join(", ")} ${unknown.length === 1 ? "is not a job" : "are not jobs"} of the platform; choose from ${known.join(", ")}`,
          );
        const restarted = await restartJobs(jobs as readonly JobName[], {
          restarter: restarter(connection),
          say: logError,
          claim: () => takeClaimOrConfirmSkip({ ...task, yes }, "restart"),
        });
        logError(
          restarted.length === 0
            ? "nothing was restarted: the named jobs are not running, or they read their secrets at every run"
            : `done: restarted ${restarted.join(", ")}`,
        );
        return EXIT_CODE.ok;
      }),
    );
}
