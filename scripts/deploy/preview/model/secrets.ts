/** The preview's model of the secrets: which are required, their paths, and who provides them. */
import {
  listRequiredVaultPaths,
  type Secret,
  buildSecretCatalog,
  getSecretVariablePath,
} from "../../../../contracts/secrets";
import { listDeployedJobNames } from "../../../../contracts/services";
import type { Environment } from "../../../../environments/schema";
import { groupBy } from "../../../command/collections";
import { missingSecretsByJob, computeSecretsState } from "../../../keys/secrets/state";

export interface SecretPathModel {
  /** The secret's path, in the form that `vault kv get` or `nomad var get` accepts. */
  readonly path: string;
  /** True if a job cannot start until this path exists in the secret store, even if the path holds no fields. */
  readonly mustExist: boolean;
  /** Jobs that may read this path. Empty if only operators may. */
  readonly readers: readonly string[];
  readonly fields: readonly Pick<Secret, "field" | "origin" | "required" | "purpose">[];
}

export function buildSecretPathModels(env: Environment): SecretPathModel[] {
  const deployed = listDeployedJobNames(env);
  // Derive the required secrets from the jobs, because an environment can require a secret that is optional in the
  // secrets catalog. Skip those that only operators read, since no job waits for them.
  const needed = new Set(
    missingSecretsByJob(computeSecretsState(env, new Map())).flatMap(({ job, lacks }) =>
      job === "operator" ? [] : lacks.map(({ secret }) => secret.field),
    ),
  );
  const waitedFor = new Set(listRequiredVaultPaths(buildSecretCatalog(env)));
  return [...groupBy(buildSecretCatalog(env), ({ path }) => path)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([path, secrets]) => ({
      path: env.vault ? `${env.vault.kvMount}/${path}` : getSecretVariablePath(path),
      mustExist: waitedFor.has(path),
      readers: [...new Set(secrets.flatMap(({ readers }) => readers))].filter((job) => deployed.includes(job)),
      fields: secrets.map(({ field, origin, required, purpose }) => ({
        field,
        origin,
        required: origin === "operator" ? needed.has(field) : required,
        purpose,
      })),
    }));
}
