/** `gvfx secrets`: what Vault must hold is made, asked for, and looked at. No value is ever printed. */
import { Command } from "commander";
import { SECRETS, type Secret } from "../../../contracts/secrets";
import type { Environment } from "../../../environments/schema";
import { createActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { EXIT } from "../../command/exit-codes";
import type { Connection } from "../../systems/connection";
import { isGivenByFile, mustLack, readDotenv, secretsIn } from "./dotenv";
import { fillSecrets, putSecrets } from "./fill";
import { GivenValues, nameOfFile, type GivenDependencies, type Ways } from "./given";
import { operatorRestarter } from "./restarter";
import type { Restarter } from "./rotate";
import { registerRestart, registerRotate } from "./rotate-command";
import { readPaths, stateOf, type KeyValue } from "./state";
import { exitCodeOf, stateText } from "./text";

export interface SecretsDependencies extends Omit<CommandIo, "readFile">, GivenDependencies {
  /** @default the environment's Vault */
  readonly vault?: (connection: Connection) => KeyValue;
  /** @default Nomad's API and Consul's checks */
  readonly restarter?: (connection: Connection) => Restarter;
}

export function secretsCommand(environment: () => Environment, io: SecretsDependencies = {}): Command {
  const given = new GivenValues(io, io.variables ?? process.env);
  const {
    vault: vaultOf = (connection) => connection.vault(`read, create and update ${connection.env.vault.kvMount}/*`),
    restarter = operatorRestarter,
  } = io;
  const run = createActionFactory(environment, io);
  const look = async ({ env, printResult }: CommandContext, vault: KeyValue): Promise<number> => {
    const state = stateOf(env, await readPaths(env, vault));
    const secrets = state.secrets.map(({ secret: { field, path, readers, origin }, ...rest }) => ({
      ...{ field, path, readers, origin },
      ...rest,
    }));
    printResult({ secrets, missingPaths: state.missingPaths, deletedPaths: [...state.deletedPaths.keys()] }, () =>
      stateText(env.vault.kvMount, state),
    );
    return exitCodeOf(state);
  };

  const command = new Command("secrets")
    .description("what Vault must hold: looked at, made, asked for; no value is ever printed")
    .addHelpText(
      "after",
      "\nAsks Vault by VAULT_TOKEN, and VAULT_CACERT where its certificate is of an own authority.",
    );

  command
    .command("check")
    .description("say for each job which secrets it lacks")
    .option("--json", "print it as JSON", false)
    .addHelpText(
      "after",
      "\nExit status: 0 when everything that is required is there, 1 when something is not, 2 when it could not be looked at.",
    )
    .action(run((task) => look(task, vaultOf(task.connection))));

  command
    .command("init")
    .description(
      "make what is missing and can be made, ask for the rest, and write it to Vault; what is there stays as it is",
    )
    // Not --env-file: Node 20 takes that one for its own wherever it stands, and would read the file into this process's variables.
    .option(
      "--dotenv <path>",
      "take the app's secrets, and what only a person has, from a file of KEY=value lines, for example legacy's .env; - is standard input",
    )
    .addHelpText(
      "after",
      "\nOn a terminal it asks, unseen, for what only a person has and no job can do without; an empty answer leaves it out for now.\nExit status: as of check, after it.",
    )
    .action(
      run(async (task, { dotenv }: { readonly dotenv?: string }) => {
        const { env, connection, logError } = task;
        const read = dotenv === undefined ? undefined : readDotenv(given.textOf(dotenv));
        const file = nameOfFile(dotenv ?? "");
        const inFile = read ? secretsIn(read, file, logError) : new Map<string, string>();
        const vault = vaultOf(connection);
        const { written, emptyPaths } = await fillSecrets(env, vault, async (secret, needed) => {
          const { field, purpose, origin } = secret;
          if (inFile.has(field)) return inFile.get(field);
          if (read && origin === "generated" && isGivenByFile(secret)) mustLack(read, file, field);
          if (!given.prompt || !needed || origin === "generated") return undefined;
          const value = (await given.prompt(`${field} (${purpose}), or nothing to leave it out:`)).trim();
          return value === "" ? undefined : value;
        });
        const [taken, others] = [true, false].map((from) => written.filter((field) => inFile.has(field) === from));
        if (taken.length > 0) logError(`written, from ${file}: ${taken.join(", ")}`);
        if (others.length > 0) logError(`written: ${others.join(", ")}`);
        const kept = [...inFile.keys()].filter((field) => !written.includes(field));
        if (kept.length > 0)
          logError(`not written, since they are in Vault already, or this token may not look: ${kept.join(", ")}`);
        if (emptyPaths.length > 0) logError(`made empty, so no job waits for them: ${emptyPaths.join(", ")}`);
        if (written.includes("BACKUP_KEY"))
          logError(
            "BACKUP_KEY encrypts every backup, and is in Vault alone: keep a copy somewhere else, or the backups are lost with Vault",
          );
        return look(task, vault);
      }),
    );

  command
    .command("put")
    .description("write one secret, and what follows from it")
    .argument("<field>", "for example BINGX_API_KEY; `check --json` lists them")
    .option("--file <path>", "its content, without a line break at its end; - is standard input")
    .option(
      "--from-vault <address>",
      "take it from another Vault, by SOURCE_VAULT_TOKEN (and SOURCE_VAULT_CACERT); with --from",
    )
    .option(
      "--from <mount/path#field>",
      "where it is there, in a key-value engine of version 2; the field is this one's name when none is named",
    )
    .option("--overwrite", "replace a value that is there", false)
    .addHelpText(
      "after",
      "\nWithout --file or --from-vault it asks, unseen.\nA job has the new value from its next start on: nothing is restarted.",
    )
    .action(
      run(async ({ env, connection, logError }, field: string, flags: Ways & { readonly overwrite: boolean }) => {
        const secret = secretOf(field);
        const vault = vaultOf(connection);
        const { secrets, deletedPaths } = stateOf(env, await readPaths(env, vault));
        const { state } = secrets.find((one) => one.secret.field === field)!;
        if (state === "present" && !flags.overwrite)
          throw new Error(
            `${field} is in ${env.vault.kvMount}/${secret.path} already, and was left as it is; --overwrite replaces it, and its readers (${secret.readers.join(", ") || "an operator's commands"}) have the new one from their next start on`,
          );
        const value = await given.value(field, flags);
        const written = await putSecrets(env, vault, new Map([[secret, value]]));
        logError(`written: ${written.join(", ")}`);
        if (deletedPaths.has(secret.path))
          logError(
            `${env.vault.kvMount}/${secret.path} was deleted, so its new version has none of the earlier values.\n` +
              `To make the earlier version readable again: ${deletedPaths.get(secret.path)}`,
          );
        return EXIT.ok;
      }),
    );

  registerRotate(command, run, { given, vault: vaultOf, restarter });
  registerRestart(command, run, restarter);
  return command;
}

function secretOf(field: string): Secret {
  const secret = SECRETS.find((one) => one.field === field);
  if (!secret)
    throw new Error(`${field} is no secret of the platform; there are ${SECRETS.map((one) => one.field).join(", ")}`);
  if (secret.origin === "derived")
    throw new Error(`${field} follows from other secrets, and is not given: gvfx secrets init makes it`);
  return secret;
}
