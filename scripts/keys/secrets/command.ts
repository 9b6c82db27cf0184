/** `gvfx secrets`: checks, generates, stores and rotates the platform's secrets. No value is ever printed. */
import { Command } from "commander";
import { type Secret, buildSecretCatalog } from "../../../contracts/secrets";
import type { Environment } from "../../../environments/schema";
import { createCommandActionFactory, type CommandContext } from "../../systems/command-context";
import type { CommandIo } from "../../command/io";
import { EXIT_CODE } from "../../command/exit-codes";
import { declareModes } from "../../command/modes";
import type { Connection } from "../../systems/connection";
import { secretDisplayPath, type SecretStore } from "../../systems/secret-store";
import { putSecrets } from "./fill";
import { SecretValueSource, type SecretValueSourceDependencies, type SecretValueSourceFlags } from "./value-source";
import { describeDotenvSettingDifferences, initSecrets, readSecretInput } from "./init";
import { createJobRestarter } from "./restarter";
import type { JobRestarter } from "./rotate";
import { addRestartCommand, addRotateCommand } from "./rotate-command";
import { readSecretPaths, computeSecretsState, type SecretStoreState } from "./state";
import { secretsExitCode, formatSecretsState } from "./format-missing";
import { findUndeclaredSecrets, formatUndeclaredSecrets, type UndeclaredSecrets } from "./undeclared";

export interface SecretsDependencies extends Omit<CommandIo, "readFile">, SecretValueSourceDependencies {
  /** Opens the secret store. @default the environment's store */
  readonly store?: (connection: Connection) => SecretStore;
  /** Creates the client that restarts jobs. @default uses Nomad's API and Consul's health checks */
  readonly restarter?: (connection: Connection) => JobRestarter;
}

export function secretsCommand(environment: () => Environment, io: SecretsDependencies = {}): Command {
  const given = new SecretValueSource(io, io.variables ?? process.env);
  const { store: storeOf = openStore, restarter = createJobRestarter } = io;
  const run = createCommandActionFactory(environment, io);
  const report = ({ env, printResult }: CommandContext, state: SecretStoreState, extra?: UndeclaredSecrets): number => {
    const secrets = state.secrets.map(({ secret: { field, path, readers, origin }, ...rest }) => ({
      ...{ field, path, readers, origin },
      ...rest,
    }));
    printResult(
      {
        secrets,
        missingPaths: state.missingPaths,
        deletedPaths: [...state.deletedPaths.keys()],
        cookiesProblem: state.cookiesProblem,
        ...extra,
      },
      () => {
        // Insert the undeclared secrets before the summary, which must stay the last line.
        const lines = formatSecretsState(env, state).split("\n");
        if (extra) lines.splice(-1, 0, ...formatUndeclaredSecrets(env, extra));
        return lines.join("\n");
      },
    );
    return secretsExitCode(state);
  };

  const command = new Command("secrets")
    .description("check, create and rotate the secrets in Nomad Variables or Vault; no value is ever printed")
    .addHelpText(
      "after",
      "\nWithout Vault: NOMAD_TOKEN (the operator's; by default from a local Terraform state).\n" +
        "With Vault: VAULT_TOKEN or ~/.vault-token, VAULT_NAMESPACE, and VAULT_CACERT or VAULT_CAPATH for a private CA.",
    );

  declareModes(command.command("check"), "reads")
    .description("list each job's missing secrets, and stored secrets that nothing declares")
    .option("--json", "print the result as JSON", false)
    .addHelpText("after", "\nExit status: 0 all required secrets exist, 1 some are missing, 2 error.")
    .action(
      run(async (task) => {
        const { env, connection } = task;
        const store = storeOf(connection);
        const stored = await readSecretPaths(store, env);
        return report(task, computeSecretsState(env, stored), await findUndeclaredSecrets(env, store, stored));
      }),
    );

  declareModes(command.command("init"), "writes")
    .description("generate or prompt for missing secrets; existing ones are kept")
    // The option is named --dotenv instead of --env-file, because Node 20 intercepts --env-file in any position, and
    // would load the file into this process's environment.
    .option(
      "--dotenv <path>",
      "read secrets from a file of KEY=value lines, such as legacy's .env; - is standard input",
    )
    .addHelpText(
      "after",
      "\nOn a terminal it prompts, without echo, for required secrets that it cannot generate; an empty answer skips one.\nExit status: as for secrets check.",
    )
    .action(
      run(async (task, { dotenv }: { readonly dotenv?: string }) => {
        const { env, connection, logError } = task;
        const input = readSecretInput(given, dotenv, logError, env);
        for (const line of describeDotenvSettingDifferences(env, input)) logError(line);
        return report(task, await initSecrets(env, storeOf(connection), input, logError));
      }),
    );

  declareModes(command.command("put"), {
    "--file [--overwrite]": "writes",
    "--from-vault [--from --overwrite]": "writes",
    "[--overwrite]": "writes",
  })
    .description("store one secret, and update those derived from it")
    .argument("<field>", "for example BINGX_API_KEY; `check --json` lists them")
    .option("--file <path>", "read the value from a file, without its trailing newline; - is standard input")
    .option(
      "--from-vault <address>",
      "copy it from another Vault, using SOURCE_VAULT_TOKEN (and SOURCE_VAULT_CACERT, SOURCE_VAULT_NAMESPACE); needs --from",
    )
    .option(
      "--from <mount/path#field>",
      "its location in that Vault's KV mount (version 1 or 2); the field defaults to the secret's name",
    )
    .option("--overwrite", "replace an existing value", false)
    .addHelpText(
      "after",
      "\nWithout --file or --from-vault it prompts without echo.\nRestarts nothing: jobs get the new value at their next start.",
    )
    .action(
      run(
        async (
          { env, connection, logError },
          field: string,
          flags: SecretValueSourceFlags & { readonly overwrite: boolean },
        ) => {
          const secret = requireSettableSecret(env, field);
          const store = storeOf(connection);
          const { secrets, deletedPaths } = computeSecretsState(env, await readSecretPaths(store, env));
          const { state } = secrets.find((one) => one.secret.field === field)!;
          if (state === "present" && !flags.overwrite)
            throw new Error(
              `${field} already exists in ${secretDisplayPath(env, secret.path)}, and was not changed.\n` +
                `Fix: add --overwrite; its readers (${secret.readers.join(", ") || "an operator's commands"}) get ` +
                "the new value at their next start",
            );
          const value = await given.value(field, flags);
          const written = await putSecrets(env, store, new Map([[secret, value]]));
          logError(`written: ${written.join(", ")}`);
          if (deletedPaths.has(secret.path))
            logError(
              `${secretDisplayPath(env, secret.path)} was deleted, so its new version has none of the earlier values.\n` +
                `To make the earlier version readable again: ${deletedPaths.get(secret.path)}`,
            );
          return EXIT_CODE.ok;
        },
      ),
    );

  addRotateCommand(command, run, { given, store: storeOf, restarter });
  addRestartCommand(command, run, restarter);
  return command;
}

function openStore(connection: Connection): SecretStore {
  return connection.secrets(`read, create and update ${secretDisplayPath(connection.env, "*")}`);
}

function requireSettableSecret(env: Environment, field: string): Secret {
  const secret = buildSecretCatalog(env).find((one) => one.field === field);
  if (!secret)
    throw new Error(
      `unknown secret ${field}; choose from ${buildSecretCatalog(env)
        .map((one) => one.field)
        .join(
          ", ",
        )}\nFix: correct the name, or declare a new secret: app: { secrets: { ${field}: { services: ["api"], required: true } } }`,
    );
  if (secret.origin === "derived")
    throw new Error(`${field} is derived from other secrets, and cannot be set.\nFix: gvfx secrets init`);
  return secret;
}
