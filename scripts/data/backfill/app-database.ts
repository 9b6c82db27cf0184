/** The Postgres that the app keeps market data in, asked where it is: an operator's machine reaches it by SSH alone. */
import { APP_DATABASE } from "../../../constructs/jobs/postgres";
import { JOBS } from "../../../contracts/services";
import { hostVolume } from "../../../contracts/volumes";
import { legacyDatabase } from "../../systems/legacy/connect";
import { withoutCredentials } from "../../systems/credentials";
import type { Connection } from "../../systems/connection";
import { runScript } from "../../systems/ssh";
import type { Side } from "../../systems/sides";
import { serverOn } from "../restore/database";
import { script } from "../restore/shell";
import type { SqlDatabase } from "../../systems/legacy/psql";

export function appDatabase(connection: Connection, side: Side, signal?: AbortSignal): SqlDatabase {
  if (side === "legacy") return legacyDatabase(connection, signal);
  const { env } = connection;
  const { name, volumesRoot } = env.nodes.find((node) => node.name === env.dataPlane.node)!;
  const server = serverOn(`${volumesRoot}/${hostVolume(JOBS.postgres)}`);
  return {
    address: `Postgres on ${name}`,
    query: (sql) =>
      runScript(
        connection.machine(name),
        script(`${server}
docker exec -i "$container" psql -U postgres -d ${APP_DATABASE} -XAtq -v ON_ERROR_STOP=1 -v VERBOSITY=terse <<'GVFX_END_OF_SQL'
${sql}
GVFX_END_OF_SQL`),
        { variables: withoutCredentials(connection.variables), signal },
      ),
  };
}
