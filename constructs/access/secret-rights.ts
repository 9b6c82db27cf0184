/** Paths of the Nomad variables that hold secrets in an environment without Vault. */
import { ALERT_SECRET_FIELDS, type Secret, SECRETS, getSecretVariablePath } from "../../contracts/secrets";
import type { Environment } from "../../environments/schema";

const HISTORY_PREFIX = "secret-history";

/** Glob that matches the Nomad variables of all secrets, including secrets that are no longer in the catalog. */
export const ALL_SECRETS = getSecretVariablePath("*");

/** Glob that matches the saved previous versions of all secrets. No job reads them. */
export const SECRET_HISTORY = `${HISTORY_PREFIX}/*`;

/**
 * Returns the path of the variable that stores a previous version of a secret.
 * @param version the secret variable's ModifyIndex before its value was replaced
 */
export function secretHistoryVariable(path: string, version: number): string {
  return `${HISTORY_PREFIX}/${path}/${version}`;
}

/**
 * Returns the paths of the Nomad variables that hold the given secret fields, or all secrets if `fields` is omitted.
 */
export function secretVariables(fields?: readonly string[], catalog: readonly Secret[] = SECRETS): string[] {
  const secrets = catalog.filter(({ field }) => fields?.includes(field) ?? true);
  return [...new Set(secrets.map(({ path }) => getSecretVariablePath(path)))];
}

/**
 * Returns the Nomad variables with the secrets that the data migration and the cutover read: the credentials to call
 * the API, import into Convex, send alerts about the legacy host's write freeze and, optionally, copy a database.
 * Returns none if the environment uses Vault.
 */
export function migrationSecretVariables({ vault, dataMove }: Environment): string[] {
  if (vault) return [];
  const database = dataMove.timescale ? ["TIMESCALE_URL"] : [];
  return secretVariables(["API_TOKEN", "CONVEX_ADMIN_KEY", ...ALERT_SECRET_FIELDS, ...database]);
}
