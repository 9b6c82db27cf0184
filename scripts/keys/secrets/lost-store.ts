/** Refuses to generate the secrets that a deployed platform's data depends on. If they are missing, they were lost. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { ProblemError } from "../../../contracts/problem";
import { JOBS } from "../../../contracts/services";
import { readText } from "../../../contracts/text-file";
import type { Environment } from "../../../environments/schema";
import { parseJson } from "../../command/json";
import { HcpClient } from "../../systems/hcp";
import { secretStoreName } from "../../systems/secret-store";
import { buildHcpTokenVariables } from "../../systems/terraform/token";
import type { SecretStoreState } from "./state";

/** The secrets that Postgres, Convex and the backups are initialized with. */
const DATA_BOUND_FIELDS: readonly string[] = ["POSTGRES_PASSWORD", "INSTANCE_SECRET", "BACKUP_KEY"];

const stateSchema = z.object({ resources: z.array(z.object({ type: z.string(), name: z.string() })) });

/** Returns a client of HCP Terraform; undefined without a token. */
type HcpOpener = (backend: Extract<Environment["backend"], { kind: "hcp" }>) => HcpClient | undefined;

const openHcp: HcpOpener = ({ hostname, organization }) => {
  const [token] = Object.values(buildHcpTokenVariables(hostname, process.env));
  return token ? new HcpClient(`https://${hostname}`, organization, token.trim()) : undefined;
};

/** @throws ProblemError if such a secret is missing, although the data plane has run or may have */
export async function refuseLostSecrets(
  env: Environment,
  { secrets }: SecretStoreState,
  open: HcpOpener = openHcp,
): Promise<void> {
  const fields = secrets.flatMap(({ secret: { field }, state }) =>
    state === "missing" && DATA_BOUND_FIELDS.includes(field) ? [field] : [],
  );
  if (fields.length === 0 || !hasDataPlaneRun(await readDataPlaneState(env, open))) return;
  throw new ProblemError(
    "secrets-lost",
    { fields },
    `nothing was written: ${secretStoreName(env)} lacks ${fields.join(", ")}, although data-plane was deployed.\n` +
      `New values would not match the databases and the backups.\n` +
      `Fix: gvfx kit restore KIT --secrets; see docs/runbooks/secret-store-lost.md\n` +
      `To set a value on purpose: gvfx secrets put FIELD`,
  );
}

/** Reads the state, which outlives Nomad and Consul: a recovery kit restores a local one. Undefined if there is none. */
async function readDataPlaneState({ backend, nomad }: Environment, open: HcpOpener): Promise<string | undefined> {
  if (backend.kind === "local") {
    const file = join(backend.folder, "data-plane.tfstate");
    return existsSync(file) ? readText(file) : undefined;
  }
  const name = `${backend.workspacePrefix}-data-plane`;
  const client = open(backend);
  const workspace = await client?.workspace(name);
  if (client && workspace) return client.state(workspace.id);
  // The CA file is written after foundation, which precedes the data plane.
  if (!existsSync(nomad.caFile)) return undefined;
  throw new ProblemError(
    "data-plane-state-unread",
    { workspace: name },
    `nothing was written: the state of the workspace ${name} cannot be read, so the databases may already have keys.\n` +
      `Fix: export TFE_TOKEN with a token of ${backend.organization} that may read that state`,
  );
}

/** Convex is registered only after Postgres and the object store have become healthy. */
function hasDataPlaneRun(state = "{}"): boolean {
  const resources = stateSchema.safeParse(parseJson(state)).data?.resources ?? [];
  return resources.some(({ type, name }) => type === "nomad_job" && name === JOBS.convex);
}
