/** Refuses to replace the running Postgres with an image of another major or collation version. */
import { z } from "zod";
import { loadShellScript } from "../../constructs/shell-script";
import { COLLATION_VERSION_COMMAND } from "../../contracts/backup";
import { nodePlatform } from "../../contracts/images";
import { COLLATION_VERSION_FILE, MAJOR_VERSION_COMMAND, UPGRADE_GUIDE } from "../../contracts/postgres";
import { ProblemError } from "../../contracts/problem";
import { JOBS } from "../../contracts/services";
import { quoteShellWord, shellCode } from "../../contracts/shell";
import { Duration } from "../../contracts/units";
import type { Environment } from "../../environments/schema";
import { errorMessage } from "../command/format";
import { parseJson } from "../command/json";
import { imageLockPath } from "../systems/image-lock";
import { buildPostgresContainerIdCommand } from "../systems/platform-postgres";
import type { RegistryClient } from "../systems/registry";
import { readPlan } from "./diff/plan";
import { parseImageLocation } from "./images/reference";

/**
 * Timeout for pulling the new Postgres image: enough for the official image at 5 Mbit/s. The current Postgres keeps
 * running during the pull.
 */
const PULL_TIMEOUT = Duration.minutes(5);

/** References of the deployed image and of the planned one. */
export interface ImageChange {
  readonly from: string;
  readonly to: string;
}

interface PostgresImageClients {
  /** Runs a script as root on the data node, and returns its output lines. */
  readonly onDataNode: (script: string) => Promise<readonly string[]>;
  readonly openRegistry: (host: string) => Pick<RegistryClient, "imageVariables">;
}

/** Postgres's major and collation versions. Each is undefined if it could not be read. */
type Versions = Readonly<Record<"major" | "collation", string | undefined>>;

const taskSchema = z.object({ Name: z.string(), Config: z.object({ image: z.string() }) });
const jobSchema = z.object({ TaskGroups: z.tuple([z.object({ Tasks: z.array(taskSchema) })]) });

/** Returns the Postgres job's old and new image in a plan; undefined if the job is new or its image is unchanged. */
export function findPostgresImageChange(stack: string, plan: unknown): ImageChange | undefined {
  const change = readPlan(stack, plan).changes.find(({ address }) => address === `nomad_job.${JOBS.postgres}`);
  const [from, to] = [change?.before, change?.after].map((values) => {
    const job = jobSchema.safeParse(parseJson(typeof values?.jobspec === "string" ? values.jobspec : "")).data;
    return job?.TaskGroups[0].Tasks.find(({ Name }) => Name === "postgres")?.Config.image;
  });
  return from && to && from !== to ? { from, to } : undefined;
}

/**
 * Checks that the planned image has the same Postgres major and collation versions as the running server's data.
 * Without SSH, compares the old and new image in their registry. An unreadable version only causes a warning, because
 * the deploy may be a recovery, and the Postgres job repeats the check when it starts.
 * @returns a message for the operator
 * @throws ProblemError if a version differs
 */
export async function checkPostgresImageCompatibility(
  env: Environment,
  change: ImageChange,
  clients: PostgresImageClients,
): Promise<string> {
  let current: Versions, planned: Versions;
  let obstacle = "the image does not report it";
  try {
    const lines = await clients.onDataNode(buildVersionsScript(env, change.to));
    if (lines[0] === "stopped") return "Postgres is not running. Its job compares the image with the data as it starts";
    [current, planned] = [0, 2].map((at) => ({ major: lines[at], collation: lines[at + 1] }));
    if (lines.length !== 4)
      throw new Error("the Postgres image does not report its major version and collation version");
  } catch (error) {
    obstacle = errorMessage(error).split("\n")[0];
    const read = (image: string): Promise<Versions> =>
      readVersionsFromRegistry(env, image, clients).catch(() => ({ major: undefined, collation: undefined }));
    [current, planned] = await Promise.all([read(change.from), read(change.to)]);
  }

  const unknown: string[] = [];
  for (const kind of ["major", "collation"] as const) {
    if (!current[kind] || !planned[kind]) unknown.push(kind);
    else if (current[kind] !== planned[kind])
      throw new ProblemError(
        `postgres-${kind}-changed`,
        { current: current[kind], planned: planned[kind] },
        `data-plane was not deployed: Postgres has ${kind} version ${current[kind]}, and the new image has ${planned[kind]}. ` +
          `${kind === "major" ? "It could not open the data" : "It may sort text differently, so indexes would miss rows"}.\n` +
          `Fix: restore the previous entry of postgres in ${imageLockPath(env)}, or follow ${UPGRADE_GUIDE} with\n` +
          `  OLD_IMAGE ${change.from}\n  NEW_IMAGE ${change.to}`,
      );
  }
  return unknown.length === 0
    ? `The new Postgres image keeps major version ${planned.major} and collation version ${planned.collation}`
    : `Warning: the ${unknown.join(" and ")} version of the new Postgres image could not be checked (${obstacle}). ` +
        "If it differs, Postgres is down until Nomad reverts the job.\n" +
        `Fix: deploy from a machine with SSH access to ${env.dataPlane.node}, which must be able to pull the image`;
}

function buildVersionsScript(env: Environment, image: string): string {
  const { credentials } = env.images.registry;
  const config = credentials.delivery === "credential-helper" ? { credsStore: credentials.helper } : {};
  return loadShellScript("scripts/deploy/postgres-image.sh", {
    IMAGE: image,
    FIND_SERVER: shellCode(buildPostgresContainerIdCommand(env)),
    PRINT_DOCKER_CONFIG: shellCode(
      credentials.delivery === "node-file"
        ? `cat ${quoteShellWord(credentials.path)}`
        : `echo ${quoteShellWord(JSON.stringify(config))}`,
    ),
    PULL_SECONDS: PULL_TIMEOUT.seconds,
    DATA_VERSIONS: `cd "$PGDATA"; cat PG_VERSION; grep -s . ${COLLATION_VERSION_FILE} || ${COLLATION_VERSION_COMMAND}`,
    IMAGE_VERSIONS: `${MAJOR_VERSION_COMMAND}; ${COLLATION_VERSION_COMMAND}`,
  });
}

/**
 * Reads an image's Postgres versions from its PG_VERSION variable, such as "17.6-1.pgdg12+1". The Debian release in
 * that value determines the glibc version, and so the collation version.
 */
async function readVersionsFromRegistry(
  env: Environment,
  image: string,
  { openRegistry }: PostgresImageClients,
): Promise<Versions> {
  const [name, digest] = image.split("@");
  const { host, repository } = parseImageLocation(name);
  const variables = await openRegistry(host).imageVariables(repository, digest, nodePlatform(env));
  const debian = /pgdg(\d\d)/.exec(variables.PG_VERSION ?? "")?.[1];
  return { major: variables.PG_MAJOR, collation: debian && `Debian ${debian}` };
}
