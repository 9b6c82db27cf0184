/** Which secrets must exist, where, and who provides them. */
import { pathsThatMustExist, SECRETS, secretVariable, type Secret } from "../../../../contracts/secrets";
import { jobsOf } from "../../../../contracts/services";
import type { Environment } from "../../../../environments/schema";
import { groupBy } from "../../../command/collections";
import { needsOf, stateOf } from "../../../keys/secrets/state";

export interface SecretPathModel {
  /** As `vault kv get` or `nomad var get` takes it. */
  readonly path: string;
  /** A job waits until the path exists, even if it is empty. */
  readonly mustExist: boolean;
  /** Jobs that may read it; empty: operators only. */
  readonly readers: readonly string[];
  readonly fields: readonly Pick<Secret, "field" | "origin" | "required" | "purpose">[];
}

export function secretModels(env: Environment): SecretPathModel[] {
  const deployed = jobsOf(env);
  // An environment can require what the catalog calls optional. No job waits for a secret that only operators read.
  const needed = new Set(
    needsOf(stateOf(env, new Map())).flatMap(({ job, lacks }) =>
      job === "operator" ? [] : lacks.map(({ secret }) => secret.field),
    ),
  );
  const waitedFor = new Set(pathsThatMustExist());
  return [...groupBy(SECRETS, ({ path }) => path)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([path, secrets]) => ({
      path: env.vault ? `${env.vault.kvMount}/${path}` : secretVariable(path),
      mustExist: waitedFor.has(path),
      readers: secrets[0].readers.filter((job) => deployed.includes(job)),
      fields: secrets.map(({ field, origin, required, purpose }) => ({
        field,
        origin,
        required: origin === "operator" ? needed.has(field) : required,
        purpose,
      })),
    }));
}
