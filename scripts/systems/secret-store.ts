/**
 * The interface of the store for the secrets in contracts/secrets.ts: Vault if the environment has one, else Nomad
 * Variables.
 */
import { ProblemError } from "../../contracts/problem";
import { DECLARED_SECRETS_FOLDER, getSecretVariablePath } from "../../contracts/secrets";
import type { Environment } from "../../environments/schema";

export type SecretFields = Readonly<Record<string, string>>;

/** The secret stored at one path. */
export interface StoredSecret {
  readonly fields: SecretFields;
  /** The secret's version, for check-and-set writes. */
  readonly version: number;
  /** The latest version is deleted, so it has no fields. Only in Vault. */
  readonly deleted?: boolean;
  /** The command that restores a deleted version, unless it was destroyed. */
  readonly undelete?: string;
}

/** The secret paths below a folder, and in `unlisted` the subfolders that could not be listed. */
export interface SecretListing {
  readonly paths: readonly string[];
  readonly unlisted: readonly { readonly path: string; readonly reason: string }[];
}

/**
 * Reads and writes secrets by their path in contracts/secrets.ts, such as "app/trading". `read` and `write` throw
 * `RejectedToken` for an expired or unknown token.
 */
export interface SecretStore {
  /** Reads a secret. @returns undefined when the path does not exist @throws SecretAccessDenied */
  read(path: string): Promise<StoredSecret | undefined>;
  /**
   * Writes fields, and keeps the path's other fields. A replaced value stays in the store's history.
   * @param before what `read` returned; nothing is written if the path has changed since
   * @throws SecretAccessDenied, or SecretWriteConflict
   */
  write(path: string, fields: SecretFields, before: StoredSecret | undefined): Promise<void>;
  /** Lists the paths at any depth below a folder, which is empty or ends with a slash. Never throws. */
  list(folder: string): Promise<SecretListing>;
}

/** The token is valid, but may not read or write a path. */
export class SecretAccessDenied extends ProblemError {
  /** @param reason the store's message, which is shown if it says more than "permission denied" */
  constructor(env: SecretStoreSettings, path: string, operation: "read" | "write", reason = "") {
    const location = secretDisplayPath(env, path);
    const instead = env.vault ? "one that may read, create and update it" : "the operator's token";
    const detail = /^$|(^|: )permission denied$/i.test(reason) ? "" : ` (${reason})`;
    const grant = path.startsWith(DECLARED_SECRETS_FOLDER)
      ? ". A newly declared secret needs a deploy of foundation first"
      : "";
    super(
      "secret-denied",
      { path: location },
      `the token in ${secretStoreTokenEnvVarName(env)} may not ${operation} ${location}${detail}; use ${instead}${grant}`,
    );
  }
}

/** A check-and-set write failed, because another client changed the secret. */
export class SecretWriteConflict extends ProblemError {
  constructor(env: SecretStoreSettings, path: string) {
    const location = secretDisplayPath(env, path);
    super(
      "secret-conflict",
      { path: location },
      `${location} was changed by another client at the same time, so nothing was written there; run the command again`,
    );
  }
}

/** The environment settings that determine whether secrets are stored in Vault or in Nomad Variables. */
export interface SecretStoreSettings {
  readonly vault?: Pick<NonNullable<Environment["vault"]>, "kvMount">;
}

export function secretStoreName({ vault }: SecretStoreSettings): string {
  return vault ? "Vault" : "Nomad Variables";
}

export function secretStoreTokenEnvVarName({ vault }: SecretStoreSettings): string {
  return vault ? "VAULT_TOKEN" : "NOMAD_TOKEN";
}

/** Converts a secret's path, such as "app/trading", to the full path shown in Vault's or Nomad's CLI and UI. */
export function secretDisplayPath({ vault }: SecretStoreSettings, path: string): string {
  return vault ? `${vault.kvMount}/${path}` : getSecretVariablePath(path);
}

/** Returns the `vault` or `nomad` command that prints a secret's field. */
export function buildReadSecretCommand({ vault, nomad }: Environment, path: string, field: string): string {
  return vault
    ? `vault kv get -mount=${vault.kvMount} -field=${field} ${path}`
    : `nomad var get -namespace=${nomad.namespace} -item=${field} ${getSecretVariablePath(path)}`;
}
