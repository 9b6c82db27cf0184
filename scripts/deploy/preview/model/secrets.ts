/** Which secrets must exist in Vault, where, and who provides them. */
import { pathsThatMustExist, SECRETS, type Secret } from "../../../../contracts/secrets";
import { jobsOf } from "../../../../contracts/services";
import type { Environment } from "../../../../environments/schema";
import { groupBy } from "../../../command/collections";

export interface SecretPathModel {
  /** Mount and path, as `vault kv get` takes it. */
  readonly path: string;
  /** A job waits until the path exists, even if it is empty. */
  readonly mustExist: boolean;
  /** Jobs that may read it; empty: operators only. */
  readonly readers: readonly string[];
  readonly fields: readonly Pick<Secret, "field" | "origin" | "required" | "purpose">[];
}

export function secretModels(env: Environment): SecretPathModel[] {
  const deployed = jobsOf(env);
  const waitedFor = new Set(pathsThatMustExist());
  return [...groupBy(SECRETS, ({ path }) => path)]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([path, secrets]) => ({
      path: `${env.vault.kvMount}/${path}`,
      mustExist: waitedFor.has(path),
      readers: secrets[0].readers.filter((job) => deployed.includes(job)),
      fields: secrets.map(({ field, origin, required, purpose }) => ({ field, origin, required, purpose })),
    }));
}
