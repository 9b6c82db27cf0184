/** Copies the secret store's contents into a recovery kit, and back. */
import { buildSecretCatalog } from "../../../contracts/secrets";
import type { Environment } from "../../../environments/schema";
import { errorMessage } from "../../command/format";
import { gvfxInvocation } from "../../command/invocation";
import { secretDisplayPath, type SecretStore, type StoredSecret } from "../../systems/secret-store";
import { missingSecretsByJob, computeSecretsState, readSecretPaths } from "../secrets/state";
import type { RecoveryKitSecrets } from "./archive";
import { createRecoveryKitConflictError, type RecoveryKitConflictPolicy } from "./conflict";

const listSecretPaths = (env: Environment): string[] =>
  [...new Set(buildSecretCatalog(env).map(({ path }) => path))].sort();

const readAllSecretPaths = async (env: Environment, store: SecretStore) =>
  new Map(await Promise.all(listSecretPaths(env).map(async (path) => [path, await store.read(path)] as const)));

/**
 * Reads every field of every secret path, including undeclared fields, such as previous backup encryption keys.
 * @returns the secrets, and the names of the missing ones that jobs need in order to start
 * @throws SecretAccessDenied
 */
export async function readSecrets(
  env: Environment,
  store: SecretStore,
): Promise<{ readonly secrets: RecoveryKitSecrets; readonly lacking: readonly string[] }> {
  const stored = await readAllSecretPaths(env, store);
  const state = computeSecretsState(env, stored);
  const needed = missingSecretsByJob(state).flatMap(({ job, lacks }) => (job === "operator" ? [] : lacks));
  const missing = needed.flatMap(({ secret, state: found }) => (found === "missing" ? secret.field : []));
  return {
    secrets: Object.fromEntries([...stored].flatMap(([path, at]) => (at && !at.deleted ? [[path, at.fields]] : []))),
    lacking: [...new Set(missing), ...[...state.deletedPaths.keys()].map((path) => secretDisplayPath(env, path))],
  };
}

export interface SecretRestoreResult {
  /** Status lines, which name fields but never values. */
  readonly lines: readonly string[];
  /** The kit's secrets that were not restored, because the environment no longer declares them. */
  readonly undeclared: readonly string[];
  /** The secrets that could not be stored, by path and with the reason. */
  readonly failures: readonly string[];
}

type FieldsByPath = Map<string, Record<string, string>>;

/**
 * Maps a recovery kit's secrets to the paths that the secret catalog currently assigns them. A field that is not in the
 * catalog, such as the previous backup encryption keys, keeps its saved path if that path is still in use.
 */
function locateSecrets(env: Environment, secrets: RecoveryKitSecrets): { located: FieldsByPath; undeclared: string[] } {
  const catalog = buildSecretCatalog(env);
  const located: FieldsByPath = new Map(listSecretPaths(env).flatMap((path) => (secrets[path] ? [[path, {}]] : [])));
  const undeclared: string[] = [];
  for (const [former, fields] of Object.entries(secrets))
    for (const [field, value] of Object.entries(fields)) {
      const current = catalog.find((secret) => secret.field === field)?.path;
      const path = current !== undefined && secrets[current]?.[field] === undefined ? current : former;
      if (listSecretPaths(env).includes(path)) located.set(path, { ...located.get(path), [field]: value });
      else undeclared.push(`${field} (${former})`);
    }
  return { located, undeclared };
}

/**
 * Writes a kit's secrets to the store, keeping fields that only the store has. A path that fails does not stop the
 * others. Safe to repeat.
 * @throws UserError before any write, if a stored value differs and `onConflict` is "refuse"
 */
export async function restoreSecrets(
  env: Environment,
  store: SecretStore,
  secrets: RecoveryKitSecrets,
  onConflict: RecoveryKitConflictPolicy,
): Promise<SecretRestoreResult> {
  const { located, undeclared } = locateSecrets(env, secrets);
  const failed = new Map<string, string[]>();
  const fail = (path: string, fields: readonly string[], error: unknown): void => {
    const names = fields.length > 0 ? fields : [secretDisplayPath(env, path)];
    failed.set(errorMessage(error), [...(failed.get(errorMessage(error)) ?? []), ...names]);
  };

  const stored = new Map<string, StoredSecret | undefined>();
  await Promise.all(
    [...located].map(([path, fields]) =>
      store.read(path).then(
        (secret) => stored.set(path, secret),
        (error: unknown) => fail(path, Object.keys(fields), error),
      ),
    ),
  );
  const plans = [...located]
    .filter(([path]) => stored.has(path))
    .map(([path, fields]) => {
      const before = stored.get(path);
      const changed = Object.keys(fields).filter((field) => before?.fields[field] !== fields[field]);
      const different = changed.filter((field) => before?.fields[field]);
      const wanted = onConflict === "keep" ? changed.filter((field) => !different.includes(field)) : changed;
      return { path, fields, before, different, wanted };
    })
    // BACKUP_KEY goes first, in case the command is interrupted: nothing can replace it.
    .sort((a, b) => Number("BACKUP_KEY" in b.fields) - Number("BACKUP_KEY" in a.fields));
  const different = plans.flatMap((plan) => plan.different);
  if (different.length > 0 && onConflict === "refuse") throw createRecoveryKitConflictError(different);

  const written: string[] = [];
  for (const { path, fields, before, wanted } of plans) {
    // Create a secret path even if it has no fields, because a Nomad job's template blocks until the path exists.
    if (wanted.length === 0 && before && !before.deleted) continue;
    try {
      await store.write(path, Object.fromEntries(wanted.map((field) => [field, fields[field]])), before);
      const after = await store.read(path);
      if (!after || wanted.some((field) => after.fields[field] !== fields[field]))
        throw new Error(`${secretDisplayPath(env, path)} does not hold what was just written`);
      written.push(...wanted);
    } catch (error) {
      fail(path, wanted, error);
    }
  }

  const gvfx = gvfxInvocation(env.name);
  const replaced = different.filter((field) => written.includes(field));
  const lines = [
    written.length > 0 && `written: ${written.join(", ")}`,
    written.length + failed.size + undeclared.length === 0 && "no secret of the kit was missing",
    onConflict === "keep" && different.length > 0 && `kept, although the kit has other values: ${different.join(", ")}`,
    replaced.length > 0 &&
      `replaced, with the former values in the store's history: ${replaced.join(", ")}\n` +
        `Running jobs keep their values until: ${gvfx} secrets restart JOB`,
    failed.size === 0 && (await describeRemainingSecrets(env, store)),
  ];
  return {
    lines: lines.filter((line) => typeof line === "string"),
    undeclared,
    failures: [...failed].map(([reason, names]) => `${names.join(", ")}: ${reason}`),
  };
}

/** Lists the required secrets that are still missing after a restore, such as ones newer than the kit. */
async function describeRemainingSecrets(env: Environment, store: SecretStore): Promise<string | undefined> {
  const gvfx = gvfxInvocation(env.name);
  try {
    const { secrets } = computeSecretsState(env, await readSecretPaths(store, env));
    const remaining = secrets.flatMap(({ secret, required, state }) =>
      required && state !== "present" ? `${secret.field} (${state})` : [],
    );
    return remaining.length > 0
      ? `required secrets that are still unavailable: ${remaining.join(", ")}.\nFix: ${gvfx} secrets init`
      : undefined;
  } catch (error) {
    return `could not check whether required secrets are still missing: ${errorMessage(error)}.\nFix: ${gvfx} secrets check`;
  }
}
