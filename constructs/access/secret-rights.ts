/** Which Nomad variables hold secrets in an environment without Vault, and which of them a migration reads. */
import { ALERT_FIELDS, SECRETS, secretVariable } from "../../contracts/secrets";
import type { Environment } from "../../environments/schema";

const HISTORY = "secret-history";

/** Matches every saved version. No job reads them. */
export const SECRET_HISTORY = `${HISTORY}/*`;

/** Holds a path's fields as they were before a value was replaced. @param version the variable's ModifyIndex then */
export function secretHistoryVariable(path: string, version: number): string {
  return `${HISTORY}/${path}/${version}`;
}

/** The variables that hold these fields. @default all */
export function secretVariables(fields?: readonly string[]): string[] {
  const secrets = SECRETS.filter(({ field }) => fields?.includes(field) ?? true);
  return [...new Set(secrets.map(({ path }) => secretVariable(path)))];
}

/** The data move and the cutover call the API, import into Convex, announce the freeze, and may copy a database. */
export function migrationSecretVariables({ vault, dataMove }: Environment): string[] {
  if (vault) return [];
  const database = dataMove.timescale ? ["TIMESCALE_URL"] : [];
  return secretVariables(["API_TOKEN", "CONVEX_ADMIN_KEY", ...ALERT_FIELDS, ...database]);
}
