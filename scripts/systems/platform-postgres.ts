/** The platform's Postgres, queried in its container: an operator's machine reaches it only by SSH. */
import { APP_DATABASE } from "../../constructs/jobs/postgres";
import { JOBS } from "../../contracts/services";
import { quoted } from "../../contracts/shell";
import { hostVolume } from "../../contracts/volumes";
import type { Connection } from "./connection";
import { omitCredentialVariables } from "./credentials";
import type { SqlDatabase } from "./legacy/psql";
import { runScript } from "./ssh";

/**
 * Returns shell code that sets $container to the Postgres server among the containers that mount a volume. Requires a
 * `fail` shell function.
 */
export function buildPostgresContainerLookupScript(volume: string): string {
  return `container=$(docker ps --filter volume=${quoted(volume)} --format '{{.ID}}' | head -n 1)
for candidate in $(docker ps --filter volume=${quoted(volume)} --format '{{.ID}}'); do
  if docker exec "$candidate" psql --username=postgres --dbname=postgres --no-psqlrc --quiet --tuples-only --command \
'select 1' >/dev/null 2>&1; then container=$candidate; break; fi
done
[ -n "$container" ] || fail ${quoted(`no container uses ${volume}: Postgres is not running on this node`)}`;
}

/** The app's database on the data node. */
export function connectToPlatformDatabase(connection: Connection, signal?: AbortSignal): SqlDatabase {
  const { env } = connection;
  const { name, volumesRoot } = env.nodes.find((node) => node.name === env.dataPlane.node)!;
  return {
    address: `Postgres on ${name}`,
    query: (sql) =>
      runScript(
        connection.machine(name),
        `set -eu
export LC_ALL=C
fail() { printf '%s\\n' "$*" >&2; exit 1; }
${buildPostgresContainerLookupScript(`${volumesRoot}/${hostVolume(JOBS.postgres)}`)}
docker exec -i "$container" psql -U postgres -d ${APP_DATABASE} -XAtq -v ON_ERROR_STOP=1 -v VERBOSITY=terse <<'GVFX_END_OF_SQL'
${sql}
GVFX_END_OF_SQL
exit`,
        { variables: omitCredentialVariables(connection.variables), signal },
      ),
  };
}
