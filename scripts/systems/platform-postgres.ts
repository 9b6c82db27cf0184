/** Queries the platform's Postgres over SSH, inside its container: an operator's machine has no direct access. */
import { APP_DATABASE } from "../../constructs/jobs/postgres";
import { JOBS } from "../../contracts/services";
import { hereDocument, quoteShellWord } from "../../contracts/shell";
import { hostVolume } from "../../contracts/volumes";
import type { Environment } from "../../environments/schema";
import type { Connection } from "./connection";
import { omitCredentialVariables } from "./credentials";
import type { SqlDatabase } from "./legacy/psql";
import { runScript } from "./ssh";
import { isDryRun } from "../command/write-guard";

/** Returns the folder of Postgres' volume on the data node. */
export function postgresVolumeFolder({ nodes, dataPlane }: Environment): string {
  return `${nodes.find(({ name }) => name === dataPlane.node)!.volumesRoot}/${hostVolume(JOBS.postgres)}`;
}

/** Returns a shell command that prints the ID of the Postgres container on the data node, or nothing if none runs. */
export function buildPostgresContainerIdCommand(env: Environment): string {
  return `docker ps --quiet --filter volume=${quoteShellWord(postgresVolumeFolder(env))} --filter 'name=^postgres-'`;
}

/**
 * Returns shell code that sets $container to the Postgres server among the containers that mount a volume. Requires a
 * `fail` shell function.
 */
export function buildPostgresContainerLookupScript(volume: string): string {
  return `container=$(docker ps --filter volume=${quoteShellWord(volume)} --format '{{.ID}}' | head -n 1)
for candidate in $(docker ps --filter volume=${quoteShellWord(volume)} --format '{{.ID}}'); do
  if docker exec "$candidate" psql --username=postgres --dbname=postgres --no-psqlrc --quiet --tuples-only --command \
'select 1' >/dev/null 2>&1; then container=$candidate; break; fi
done
[ -n "$container" ] || fail ${quoteShellWord(`no container uses ${volume}: Postgres is not running on this node`)}`;
}

/** Returns a SQL client for the app's database on the data node. In a dry run, its sessions are read-only. */
export function connectToPlatformDatabase(connection: Connection, signal?: AbortSignal): SqlDatabase {
  const { env } = connection;
  const name = env.dataPlane.node;
  return {
    address: `Postgres on ${name}`,
    query: (sql) =>
      runScript(
        connection.machine(name),
        `set -eu
export LC_ALL=C
container=$(${buildPostgresContainerIdCommand(env)})
[ -n "$container" ] || { echo ${quoteShellWord(`Postgres is not running on ${name}`)} >&2; exit 1; }
docker exec -i "$container" psql -U postgres -d ${APP_DATABASE} -XAtq -v ON_ERROR_STOP=1 -v VERBOSITY=terse ${hereDocument("GVFX_END_OF_SQL", `${isDryRun() ? "SET default_transaction_read_only = on;\n" : ""}${sql}`)}
exit`,
        { variables: omitCredentialVariables(connection.variables), signal },
      ),
  };
}
