/** `gvfx secrets rotate` and `restart`. */
import type { Command } from "commander";
import type { Secret } from "../../../contracts/secrets";
import { JOBS, type JobName } from "../../../contracts/services";
import type { ActionFactory } from "../../systems/command-context";
import { EXIT } from "../../command/exit-codes";
import { claimOrConfirm, yesOption } from "../../procedure/open-claims";
import type { Connection } from "../../systems/connection";
import type { SecretStore } from "../../systems/secret-store";
import { createKitCommand } from "../kit/status";
import { isGivenByFile, readDotenv, secretsIn } from "./dotenv";
import { nameOfFile, type GivenValues } from "./given";
import { restartJobs, rotatable, rotateSecrets, type Restarter } from "./rotate";

export interface RotateSources {
  readonly given: GivenValues;
  readonly store: (connection: Connection) => SecretStore;
  readonly restarter: (connection: Connection) => Restarter;
}

export function registerRotate(secrets: Command, run: ActionFactory, { given, store, restarter }: RotateSources): void {
  secrets
    .command("rotate")
    .description(
      "put new values in the place of secrets, and restart exactly the jobs that read them, one copy at a time; the worker is handed over",
    )
    .argument("<field...>", "for example API_TOKEN, or BINGX_API_KEY BINGX_SECRET_KEY together")
    .option("--file <path>", "content of the one secret that is named; - is standard input")
    .option("--dotenv <path>", "a file of KEY=value lines that has the new values; - is standard input")
    .addOption(yesOption())
    .addHelpText(
      "after",
      `\nWhat a program can make, it makes; the rest it asks for, unseen. It needs NOMAD_TOKEN (the operator's), CONSUL_HTTP_TOKEN\n(the cutover operator's) and, with Vault, VAULT_TOKEN. While copies with the old and the new value run side by side, callers of the API with\nthe other API_TOKEN are refused; a password of Postgres or MinIO interrupts the data plane for its restart.
An interrupt (Ctrl-C) ends it when the restart under way is done; the command that goes on is said.
Exit status: 0 when it is done, 2 when it was refused or failed, ${EXIT.interrupted} when interrupted.`,
    )
    .action(
      run(async (task, fields: readonly string[], flags: RotateFlags) => {
        const { env, connection, logError } = task;
        const values = await givenValues(fields, flags, given, logError);
        const { restarted, scheduled } = await rotateSecrets(fields, {
          env,
          store: store(connection),
          restarter: restarter(connection),
          given: values,
          say: logError,
          claim: () => claimOrConfirm({ ...task, yes: flags.yes }, "restart"),
        });
        logError(
          `done: ${restarted.length === 0 ? "no running job reads it" : `restarted ${restarted.join(", ")}`}${scheduled.length === 0 ? "" : `; ${scheduled.join(", ")} reads it at its next run`}`,
        );
        logError(`create a new recovery kit: ${createKitCommand(env)}`);
        return EXIT.ok;
      }),
    );
}

interface RotateFlags {
  readonly file?: string;
  readonly dotenv?: string;
  readonly yes: boolean;
}

/** @returns what gives a secret's new value, undefined for one that is made here. @throws Error before anything is done */
async function givenValues(
  fields: readonly string[],
  { file, dotenv }: RotateFlags,
  given: GivenValues,
  logError: (line: string) => void,
): Promise<(secret: Secret) => Promise<string | undefined>> {
  const named = rotatable(fields);
  if (file !== undefined && dotenv !== undefined) throw new Error("--file and --dotenv exclude each other");
  if (file !== undefined && fields.length > 1)
    throw new Error("--file is the content of one secret; name one, or give several by --dotenv, or be asked for each");
  const read = dotenv === undefined ? undefined : readDotenv(given.textOf(dotenv));
  const madeHere = named.filter(
    (secret) =>
      !isGivenByFile(secret) && (file !== undefined || read?.assignments.some(({ key }) => key === secret.field)),
  );
  if (madeHere.length > 0)
    throw new Error(
      `${madeHere.map(({ field }) => field).join(", ")} ${madeHere.length === 1 ? "is" : "are"} made here, in the form that its users take, and the value in ${nameOfFile(file ?? dotenv!)} would not be used; nothing was done. Leave it out there`,
    );
  const inFile = read && secretsIn(read, nameOfFile(dotenv!), logError);
  // Read before an interrupt is waited with: until the value is there, it ends the command.
  const fromFile = file === undefined ? undefined : await given.value(fields[0], { file });
  if (inFile) {
    const lacking = named.filter(({ field, origin }) => origin === "operator" && !inFile.has(field));
    if (lacking.length > 0)
      throw new Error(
        `${lacking.map(({ field }) => field).join(", ")} ${lacking.length === 1 ? "is" : "are"} not in ${nameOfFile(dotenv!)}, or empty there, and nothing was done; it has ${[...inFile.keys()].join(", ") || "no secret of the app or an operator"}`,
      );
  }
  return async ({ field, origin }) =>
    inFile?.get(field) ?? fromFile ?? (origin === "generated" ? undefined : given.value(field));
}

export function registerRestart(
  secrets: Command,
  run: ActionFactory,
  restarter: (connection: Connection) => Restarter,
): void {
  secrets
    .command("restart")
    .description(
      "restart jobs one copy at a time, so they read their secrets anew: goes on with a rotation that was broken off, or follows a put",
    )
    .argument("<job...>", "for example gvfx-api; the worker is handed over")
    .addOption(yesOption())
    .action(
      run(async (task, jobs: readonly string[], { yes }: { readonly yes: boolean }) => {
        const { connection, logError } = task;
        const unknown = jobs.filter((job) => !(Object.values(JOBS) as readonly string[]).includes(job));
        if (unknown.length > 0)
          throw new Error(
            `${unknown.join(", ")} ${unknown.length === 1 ? "is no job" : "are no jobs"} of the platform; there are ${Object.values(JOBS).join(", ")}`,
          );
        const restarted = await restartJobs(jobs as readonly JobName[], {
          restarter: restarter(connection),
          say: logError,
          claim: () => claimOrConfirm({ ...task, yes }, "restart"),
        });
        logError(
          restarted.length === 0
            ? "nothing was restarted: none of them runs, or they read their secrets at every run"
            : `done: restarted ${restarted.join(", ")}`,
        );
        return EXIT.ok;
      }),
    );
}
