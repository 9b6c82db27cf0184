/** Vault policies for the jobs and the operator. They use exact paths, without wildcards. */
import {
  DECLARED_SECRETS_FOLDER,
  isOptionalAppSecret,
  type Secret,
  secretPathsFor,
  SECRETS,
  listJobSecrets,
} from "../../contracts/secrets";
import { JOBS, type JobName } from "../../contracts/services";
import { policyText } from "../access/policy-text";

export type VaultCapability = "create" | "read" | "update" | "patch" | "list";

/** A Vault policy. Anything that it does not grant is denied. */
export type VaultRules = {
  readonly path: Readonly<Record<string, { readonly capabilities: readonly VaultCapability[] }>>;
};

/**
 * Vault's API path for a snapshot of its integrated storage. The snapshot holds all of Vault's data, still encrypted.
 */
export const RAFT_SNAPSHOT_PATH = "sys/storage/raft/snapshot";

/**
 * Returns Vault rules that let a job read the current version of its secrets. With `raftSnapshots`, the backup job may
 * also take Vault snapshots. A job that reads an optional secret of `app.secrets` may also list that folder, to check
 * whether the secret exists.
 */
export function jobRules(
  mount: string,
  job: JobName,
  { raftSnapshots, secrets }: { readonly raftSnapshots: boolean; readonly secrets?: readonly Secret[] },
): VaultRules {
  const paths = [
    ...secretPathsFor(job, secrets).map((path) => `${mount}/data/${path}`),
    ...(job === JOBS.backup && raftSnapshots ? [RAFT_SNAPSHOT_PATH] : []),
  ];
  return {
    path: {
      ...Object.fromEntries(paths.map((path) => [path, { capabilities: ["read"] as const }])),
      ...(listJobSecrets(job, secrets).some(isOptionalAppSecret) && {
        [`${mount}/metadata/${DECLARED_SECRETS_FOLDER}`]: { capabilities: ["list"] as const },
      }),
    },
  };
}

/**
 * Returns the operator's policy: read and write every secret in the catalog, and read its version history. Delete is
 * not granted, because a missing secret stops the jobs that read it. Listing lets `secrets check` find undeclared ones.
 * @param sharedMount whether the mount also holds others' secrets, in which case its root may not be listed
 */
export function operatorRules(mount: string, catalog: readonly Secret[] = SECRETS, sharedMount = false): VaultRules {
  const paths = [...new Set(catalog.map((secret) => secret.path))];
  const folders = [
    ...new Set([
      ...paths.map((path) => path.slice(0, path.lastIndexOf("/") + 1)),
      DECLARED_SECRETS_FOLDER,
      ...(sharedMount ? [] : [""]),
    ]),
  ];
  return {
    path: {
      ...Object.fromEntries(
        paths.map((path) => [
          `${mount}/data/${path}`,
          { capabilities: ["create", "read", "update", "patch"] as const },
        ]),
      ),
      ...Object.fromEntries(paths.map((path) => [`${mount}/metadata/${path}`, { capabilities: ["read"] as const }])),
      ...Object.fromEntries(
        folders.map((folder) => [`${mount}/metadata/${folder}`, { capabilities: ["list"] as const }]),
      ),
    },
  };
}

const LABELLED_BLOCK_TYPES: ReadonlySet<string> = new Set(["path"]);

/** Renders a Vault policy as HCL. */
export function vaultPolicyText(rules: VaultRules): string {
  return policyText(rules, LABELLED_BLOCK_TYPES);
}
