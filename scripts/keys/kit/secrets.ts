/** Copies the secret store's contents into a recovery kit, and back. */
import { ProblemError } from "../../../contracts/problem";
import { secretsOf } from "../../../contracts/secrets";
import type { Environment } from "../../../environments/schema";
import { UserError } from "../../command/errors";
import { gvfxInvocation } from "../../command/invocation";
import { secretDisplayPath, type SecretStore } from "../../systems/secret-store";
import { missingSecretsByJob, computeSecretsState } from "../secrets/state";
import type { KitSecrets } from "./archive";
import { conflictError, type KitConflictPolicy } from "./conflict";

const listSecretPaths = (env: Environment): string[] => [...new Set(secretsOf(env).map(({ path }) => path))].sort();

const readAllSecretPaths = async (env: Environment, store: SecretStore) =>
  new Map(await Promise.all(listSecretPaths(env).map(async (path) => [path, await store.read(path)] as const)));

/**
 * Reads every field of every secret path, including fields outside the catalog, such as former backup keys.
 * @returns the secrets, and the names of the missing ones that jobs need in order to start
 * @throws SecretAccessDenied
 */
export async function readSecrets(
  env: Environment,
  store: SecretStore,
): Promise<{ readonly secrets: KitSecrets; readonly lacking: readonly string[] }> {
  const stored = await readAllSecretPaths(env, store);
  const state = computeSecretsState(env, stored);
  const needed = missingSecretsByJob(state).flatMap(({ job, lacks }) => (job === "operator" ? [] : lacks));
  const missing = needed.flatMap(({ secret, state: found }) => (found === "missing" ? secret.field : []));
  return {
    secrets: Object.fromEntries([...stored].flatMap(([path, at]) => (at && !at.deleted ? [[path, at.fields]] : []))),
    lacking: [...new Set(missing), ...[...state.deletedPaths.keys()].map((path) => secretDisplayPath(env, path))],
  };
}

/**
 * Writes a kit's secrets to the store, keeping fields that only the store has. Safe to repeat.
 * @returns status lines, which name fields but never values
 */
export async function restoreSecrets(
  env: Environment,
  store: SecretStore,
  secrets: KitSecrets,
  onConflict: KitConflictPolicy,
): Promise<string[]> {
  const unknown = Object.keys(secrets).filter((path) => !listSecretPaths(env).includes(path));
  if (unknown.length > 0)
    throw new UserError(
      `the kit has secrets in ${unknown.join(", ")}, which neither this release nor app.secrets declares. Nothing was written.\n` +
        `Fix: check out the revision that created the kit`,
    );
  const stored = await readAllSecretPaths(env, store);
  const plans = Object.entries(secrets).map(([path, fields]) => {
    const before = stored.get(path);
    const changed = Object.keys(fields).filter((field) => before?.fields[field] !== fields[field]);
    const different = changed.filter((field) => before?.fields[field]);
    const written = onConflict === "keep" ? changed.filter((field) => !different.includes(field)) : changed;
    return { path, fields, before, different, written };
  });
  const different = plans.flatMap((plan) => plan.different);
  if (different.length > 0 && onConflict === "refuse") throw conflictError(different);

  for (const { path, fields, before, written } of plans) {
    // Create a path even if it has no fields, because a job's template blocks until the path exists.
    if (written.length === 0 && before && !before.deleted) continue;
    await store.write(path, Object.fromEntries(written.map((field) => [field, fields[field]])), before);
    const after = await store.read(path);
    if (!after || written.some((field) => after.fields[field] !== fields[field]))
      throw new ProblemError(
        "kit-secret-not-stored",
        { path },
        `${secretDisplayPath(env, path)} does not hold what was just written.\nFix: repeat the command`,
      );
  }
  const written = plans.flatMap((plan) => plan.written);
  return [
    written.length > 0 ? `written: ${written.join(", ")}` : "no secret was missing",
    ...(different.length === 0
      ? []
      : onConflict === "keep"
        ? [`kept, although the kit has other values: ${different.join(", ")}`]
        : [
            `replaced, with the former values in the store's history: ${different.join(", ")}`,
            `Running jobs keep their values until: ${gvfxInvocation(env.name)} secrets restart JOB`,
          ]),
  ];
}
