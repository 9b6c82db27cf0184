/** Refuses to generate the secrets that a deployed platform's data depends on. If they are missing, they were lost. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { ProblemError } from "../../../contracts/problem";
import { JOBS } from "../../../contracts/services";
import { decodeTextBytes } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import { parseJson } from "../../command/json";
import { secretStoreName } from "../../systems/secret-store";
import type { SecretStoreState } from "./state";

/** The secrets that Postgres, Convex and the backups are initialized with. */
const DATA_BOUND_FIELDS: readonly string[] = ["POSTGRES_PASSWORD", "INSTANCE_SECRET", "BACKUP_KEY"];

const stateSchema = z.object({ resources: z.array(z.object({ type: z.string(), name: z.string() })) });

/** @throws ProblemError if such a secret is missing, although the data plane has run */
export function refuseLostSecrets(env: Environment, { secrets }: SecretStoreState): void {
  const fields = secrets.flatMap(({ secret: { field }, state }) =>
    state === "missing" && DATA_BOUND_FIELDS.includes(field) ? [field] : [],
  );
  if (fields.length === 0 || !hasDataPlaneRun(env)) return;
  throw new ProblemError(
    "secrets-lost",
    { fields },
    `nothing was written: ${secretStoreName(env)} lacks ${fields.join(", ")}, although data-plane was deployed.\n` +
      `New values would not match the databases and the backups.\n` +
      `Fix: gvfx kit restore KIT --secrets; see docs/runbooks/secret-store-lost.md\n` +
      `To set a value on purpose: gvfx secrets put FIELD`,
  );
}

/**
 * Reads the local state, which a recovery kit restores even if Nomad and Consul are lost too. Convex is registered only
 * after Postgres and the object store have become healthy.
 */
function hasDataPlaneRun({ backend }: Environment): boolean {
  if (backend.kind !== "local") return false;
  const file = join(backend.folder, "data-plane.tfstate");
  if (!existsSync(file)) return false;
  const resources = stateSchema.safeParse(parseJson(decodeTextBytes(readFileSync(file)))).data?.resources ?? [];
  return resources.some(({ type, name }) => type === "nomad_job" && name === JOBS.convex);
}
