/** Implements `gvfx secrets init`, which also runs as part of a first deploy. */
import type { SecretDeclarations } from "../../../contracts/secrets";
import type { Environment } from "../../../environments/schema";
import { dotenvVariables, parseDotenv, type ParsedDotenvFile } from "../../systems/dotenv";
import { compareSettings } from "../../systems/legacy/settings/compare";
import { formatDifferences } from "../../systems/legacy/settings/report";
import { secretStoreName, type SecretStore } from "../../systems/secret-store";
import { formatRecoveryKitCreateCommand } from "../kit/status";
import { isImportableFromDotenv, requireSecretAbsentFromDotenv, extractSecrets } from "./dotenv";
import { fillMissingSecrets, type MissingSecretSupplier } from "./fill";
import { formatInputFileName, type SecretValueSource } from "./value-source";
import { readSecretPaths, computeSecretsState, type SecretStoreState } from "./state";

/** The secret values that an operator supplies, in a .env file or at prompts. */
export interface OperatorSuppliedSecrets {
  /** The .env file's name, for messages. */
  readonly file: string;
  /** Names of the secrets that the .env file sets. */
  readonly fieldsInFile: readonly string[];
  /** Secret values by field, from the file and from earlier prompts. */
  readonly values: ReadonlyMap<string, string>;
  readonly dotenv?: ParsedDotenvFile;
  /** Prompts for a value. Absent in a non-interactive session. */
  readonly prompt?: SecretValueSource["prompt"];
}

/**
 * Reads and validates the .env file. Prompts come later, and only for missing secrets.
 * @param dotenv the file's path, or "-" for standard input
 * @throws Error if the file cannot be read, or has an ambiguous value
 */
export function readSecretInput(
  given: SecretValueSource,
  dotenv: string | undefined,
  log: (line: string) => void,
  env: SecretDeclarations,
): OperatorSuppliedSecrets {
  const read = dotenv === undefined ? undefined : parseDotenv(given.readText(dotenv));
  const file = formatInputFileName(dotenv ?? "");
  const inFile = read ? extractSecrets(read, file, log, env) : new Map<string, string>();
  return { file, fieldsInFile: [...inFile.keys()], values: inFile, dotenv: read, prompt: given.prompt };
}

/** Lists the .env file's non-secret settings that differ from the platform's. They are not imported. */
export function describeDotenvSettingDifferences(env: Environment, { dotenv }: OperatorSuppliedSecrets): string[] {
  if (!dotenv || env.legacy.retired) return [];
  // Compare only the keys that this .env file sets, because the legacy host's other settings may be in other files.
  return formatDifferences(compareSettings(dotenvVariables(dotenv), env, { partial: true }));
}

/**
 * Returns a function that takes a missing secret from the input, or prompts for it if it is required and cannot be
 * generated.
 */
export function createMissingSecretSupplier({
  file,
  values,
  dotenv,
  prompt,
}: OperatorSuppliedSecrets): MissingSecretSupplier {
  return async (secret, required) => {
    const { field, purpose, origin } = secret;
    if (values.has(field)) return values.get(field);
    if (dotenv && origin === "generated" && isImportableFromDotenv(secret))
      requireSecretAbsentFromDotenv(dotenv, file, field);
    if (!prompt || !required || origin === "generated") return undefined;
    return (await prompt(`${field} (${purpose}), or Enter to skip:`)).trim() || undefined;
  };
}

/** Writes the missing secrets without replacing any, and returns the store's resulting state. Safe to repeat. */
export async function initSecrets(
  env: Environment,
  store: SecretStore,
  input: OperatorSuppliedSecrets,
  log: (line: string) => void,
): Promise<SecretStoreState> {
  const { file, fieldsInFile } = input;
  const name = secretStoreName(env);
  const { written, emptyPaths } = await fillMissingSecrets(env, store, createMissingSecretSupplier(input));
  const [taken, others] = [true, false].map((from) => written.filter((field) => fieldsInFile.includes(field) === from));
  if (taken.length > 0) log(`written, from ${file}: ${taken.join(", ")}`);
  if (others.length > 0) log(`written: ${others.join(", ")}`);
  const kept = fieldsInFile.filter((field) => !written.includes(field));
  if (kept.length > 0)
    log(`not written, because they are already in ${name} or this token may not read them: ${kept.join(", ")}`);
  if (emptyPaths.length > 0) log(`created empty, so that no job waits for them: ${emptyPaths.join(", ")}`);
  if (written.includes("BACKUP_KEY"))
    log(
      `BACKUP_KEY encrypts every backup, and is only in ${name}. Keep a copy elsewhere, or the backups are lost with it: ` +
        formatRecoveryKitCreateCommand(env),
    );
  return computeSecretsState(env, await readSecretPaths(store, env));
}
