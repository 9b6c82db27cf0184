/** Where the secrets of contracts/secrets.ts are kept: Vault if the environment has one, else Nomad Variables. */
import { ProblemError } from "../../contracts/problem";
import { secretVariable } from "../../contracts/secrets";
import type { Environment } from "../../environments/schema";

export type SecretFields = Readonly<Record<string, string>>;

/** The content of one path. */
export interface StoredSecret {
  readonly fields: SecretFields;
  /** For check-and-set. */
  readonly version: number;
  /** The latest version is deleted, so it has no fields. Only in Vault. */
  readonly deleted?: boolean;
  /** The command that restores a deleted version, unless it was destroyed. */
  readonly undelete?: string;
}

/** Paths are those of the catalog, such as "app/trading". Both methods throw `RejectedToken` for an expired or unknown token. */
export interface SecretStore {
  /** @returns undefined when nothing is at the path @throws SecretDenied */
  read(path: string): Promise<StoredSecret | undefined>;
  /**
   * Writes fields, and keeps the path's other fields. A replaced value stays in the store's history.
   * @param before what `read` returned; nothing is written if the path has changed since
   * @throws SecretDenied, or SecretConflict
   */
  write(path: string, fields: SecretFields, before: StoredSecret | undefined): Promise<void>;
}

/** The token is valid, but may not read or write a path. */
export class SecretDenied extends ProblemError {
  constructor(env: StoreSettings, path: string, operation: "read" | "write") {
    const location = secretLocation(env, path);
    const instead = env.vault ? "one that may read, create and update it" : "the operator's token";
    super(
      "secret-denied",
      { path: location },
      `the token in ${secretTokenVariable(env)} may not ${operation} ${location}; use ${instead}`,
    );
  }
}

/** Check-and-set failed. */
export class SecretConflict extends ProblemError {
  constructor(env: StoreSettings, path: string) {
    const location = secretLocation(env, path);
    super(
      "secret-conflict",
      { path: location },
      `${location} was changed by another client at the same time, so nothing was written there; run the command again`,
    );
  }
}

/** The part of an environment that selects the store. */
export interface StoreSettings {
  readonly vault?: Pick<NonNullable<Environment["vault"]>, "kvMount">;
}

export function secretStoreName({ vault }: StoreSettings): string {
  return vault ? "Vault" : "Nomad Variables";
}

export function secretTokenVariable({ vault }: StoreSettings): string {
  return vault ? "VAULT_TOKEN" : "NOMAD_TOKEN";
}

/** A catalog path as the store's own CLI and UI name it. */
export function secretLocation({ vault }: StoreSettings, path: string): string {
  return vault ? `${vault.kvMount}/${path}` : secretVariable(path);
}

/** The command of the store's own CLI that prints a value. */
export function readSecretCommand({ vault, nomad }: Environment, path: string, field: string): string {
  return vault
    ? `vault kv get -mount=${vault.kvMount} -field=${field} ${path}`
    : `nomad var get -namespace=${nomad.namespace} -item=${field} ${secretVariable(path)}`;
}
