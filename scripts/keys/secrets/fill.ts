/**
 * Writes generated and operator-supplied secrets to the secret store. Existing values are overwritten only on request.
 */
import { ProblemError } from "../../../contracts/problem";
import {
  PREVIOUS_BACKUP_KEYS_FIELD,
  MAX_PREVIOUS_BACKUP_KEYS,
  type Secret,
  buildSecretCatalog,
} from "../../../contracts/secrets";
import { JOBS, listDeployedJobNames } from "../../../contracts/services";
import type { Environment } from "../../../environments/schema";
import {
  secretDisplayPath,
  secretStoreTokenEnvVarName,
  type SecretStore,
  type StoredSecret,
} from "../../systems/secret-store";
import { refuseLostSecrets } from "./lost-store";
import { prepareSecretValue } from "./stored-value";
import { readSecretPaths, computeSecretsState, secretValuesByField, type SecretPathReadResult } from "./state";
import { requireSecretDerivationRule, generateSecretValue } from "./values";

/**
 * Supplies the value of a missing secret.
 * @param required whether a job needs the secret in order to work
 * @returns undefined to skip the secret, or to have it generated
 */
export type MissingSecretSupplier = (secret: Secret, required: boolean) => Promise<string | undefined>;

interface FillSecretsResult {
  /** Names of the secrets that were written, in the order of the secret catalog. */
  readonly written: readonly string[];
  /** Secret paths that were created empty, because a Nomad job's template blocks until its path exists. */
  readonly emptyPaths: readonly string[];
}

/**
 * Stores the missing secrets, with one write per path. Each value comes from `supply`, or else is generated if
 * possible; derived secrets are computed.
 * @throws Error if the store refuses a write. Earlier writes remain, and repeating the command resumes
 */
export async function fillMissingSecrets(
  env: Environment,
  store: SecretStore,
  supply: MissingSecretSupplier,
): Promise<FillSecretsResult> {
  const paths = await readSecretPaths(store, env);
  const state = computeSecretsState(env, paths);
  refuseDeleted([...state.deletedPaths]);
  await refuseLostSecrets(env, state);
  const values: Record<string, string> = { ...secretValuesByField(paths, env) };
  const fresh = new Map<string, Record<string, string>>();
  const add = ({ path, field }: Secret, value: string): void => {
    values[field] = value;
    fresh.set(path, { ...fresh.get(path), [field]: value });
  };

  const absent = state.secrets.filter(({ state: of }) => of === "missing" || of === "stale");
  for (const { secret, required } of absent) {
    if (secret.origin === "derived") continue;
    const value =
      (await supply(secret, required)) ??
      (secret.origin === "generated" ? generateSecretValue(secret.field) : undefined);
    if (value !== undefined) add(secret, prepareSecretValue(secret.field, value));
  }
  for (const { secret, required } of absent) {
    const { of, make } =
      secret.origin === "derived" ? requireSecretDerivationRule(secret) : { of: [], make: undefined };
    if (make && required && of.every((field) => values[field] !== undefined)) add(secret, make(env, values));
  }
  for (const path of state.missingPaths) if (!fresh.has(path)) fresh.set(path, {});

  for (const [path, fields] of fresh) await store.write(path, fields, requireReadable(env, path, paths.get(path)));
  const written = new Set([...fresh.values()].flatMap((fields) => Object.keys(fields)));
  return {
    written: buildSecretCatalog(env).flatMap(({ field }) => (written.has(field) ? [field] : [])),
    emptyPaths: [...fresh].flatMap(([path, fields]) => (Object.keys(fields).length === 0 ? [path] : [])),
  };
}

/**
 * Overwrites secrets and the secrets derived from them, writing each path once.
 * @returns fields that were written, in the order of the catalog
 */
export async function putSecrets(
  env: Environment,
  store: SecretStore,
  given: ReadonlyMap<Secret, string>,
): Promise<readonly string[]> {
  for (const [secret, value] of given) refuseSpaceInUrl(env, secret, value);
  const paths = await readSecretPaths(store, env);
  const before = secretValuesByField(paths, env);
  const fresh: Record<string, string> = Object.fromEntries(
    [...given].map(([{ field }, value]) => [field, prepareSecretValue(field, value)]),
  );
  const values = { ...before, ...fresh };
  for (const secret of buildSecretCatalog(env))
    if (
      secret.origin === "derived" &&
      requireSecretDerivationRule(secret).of.some((field) => Object.hasOwn(fresh, field))
    )
      fresh[secret.field] = requireSecretDerivationRule(secret).make(env, values);
  const written = buildSecretCatalog(env).filter(({ field }) => Object.hasOwn(fresh, field));
  const derivedOnly = (path: string): boolean =>
    written.some((secret) => secret.path === path) && ![...given.keys()].some((secret) => secret.path === path);
  refuseDeleted([...computeSecretsState(env, paths).deletedPaths].filter(([path]) => derivedOnly(path)));
  const changed = [...new Set(written.map((secret) => secret.path))];
  for (const path of changed) requireReadable(env, path, paths.get(path));
  // Write derived secrets last: after an interruption, `secrets init` can recompute them from the stored source
  // secrets.
  changed.sort((a, b) => Number(derivedOnly(a)) - Number(derivedOnly(b)));
  for (const [index, path] of changed.entries()) {
    const fields = Object.fromEntries(
      written.flatMap((secret) =>
        secret.path === path
          ? [[secret.field, fresh[secret.field]] as const, ...previousBackupKeysField(secret, paths.get(secret.path))]
          : [],
      ),
    );
    await store.write(path, fields, requireReadable(env, path, paths.get(path))).catch((error: Error) => {
      const stored = written.filter((secret) => changed.slice(0, index).includes(secret.path));
      if (stored.length > 0)
        error.message +=
          `\nAlready replaced: ${stored.map(({ field }) => field).join(", ")}. The earlier values are in the store's history.\n` +
          `Fix: repeat the command before any job restarts`;
      throw error;
    });
  }
  return written.map(({ field }) => field);
}

/** Database passwords that client jobs receive inside a connection URL. */
const URL_PASSWORDS: readonly string[] = ["APP_DB_PASSWORD", "CONVEX_DB_PASSWORD"];

/**
 * Rejects a database password that contains a space. The job templates put the password in a URL with `urlquery`, which
 * encodes a space as "+", and URL parsers do not decode that in a password. The templates are left as they are, because
 * changing them would restart Convex.
 */
function refuseSpaceInUrl(env: Environment, { field, readers }: Secret, value: string): void {
  if (!URL_PASSWORDS.includes(field) || !value.includes(" ")) return;
  const jobs = readers.filter((job) => job !== JOBS.postgres && listDeployedJobNames(env).includes(job));
  if (jobs.length === 0) return;
  throw new ProblemError(
    "secret-has-space",
    { field, jobs },
    `${field} contains a space, so nothing was written.\n` +
      `In the database URL of ${jobs.join(", ")} it would become "+", and Postgres would refuse the login.\n` +
      `Fix: choose a password without spaces, or have one generated: gvfx secrets rotate ${field}`,
  );
}

/**
 * Refuses to write to soft-deleted Vault paths. A new version would hide the deleted values, which backups and
 * databases still need.
 */
function refuseDeleted(deleted: readonly (readonly [path: string, undelete: string])[]): void {
  if (deleted.length === 0) return;
  const paths = deleted.map(([path]) => path);
  throw new ProblemError(
    "secret-deleted",
    { paths },
    `nothing was written: ${paths.join(", ")} ${paths.length === 1 ? "is" : "are"} deleted in Vault and can be restored.\n` +
      `New values would replace secrets that backups, databases or jobs may still need.\n` +
      `Fix: ${deleted.map(([, undelete]) => undelete).join(" && ")}\n` +
      `To replace a value on purpose: gvfx secrets put FIELD`,
  );
}

/**
 * Returns the secret field that keeps the old backup encryption keys when BACKUP_KEY is replaced. The restic repository
 * and its S3 copy stay encrypted with the old key until the next backup run.
 */
function previousBackupKeysField({ field }: Secret, at: SecretPathReadResult): (readonly [string, string])[] {
  const fields = at === undefined || at === "unreadable" ? {} : at.fields;
  if (field !== "BACKUP_KEY" || !fields.BACKUP_KEY) return [];
  const former = [fields.BACKUP_KEY, ...(fields[PREVIOUS_BACKUP_KEYS_FIELD]?.split("\n") ?? [])].filter(
    (key) => key !== "",
  );
  return [[PREVIOUS_BACKUP_KEYS_FIELD, former.slice(0, MAX_PREVIOUS_BACKUP_KEYS).join("\n")]];
}

function requireReadable(env: Environment, path: string, at: SecretPathReadResult): StoredSecret | undefined {
  if (at !== "unreadable") return at;
  throw new Error(
    `the token in ${secretStoreTokenEnvVarName(env)} may not read ${secretDisplayPath(env, path)}, ` +
      "so a write would lose its other fields; use a token that may read, create and update it",
  );
}
