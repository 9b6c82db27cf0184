/** Returns the Postgres database in which the app stores market data, on the legacy host or on Nomad. */
import type { Connection } from "../../systems/connection";
import { legacyDatabase } from "../../systems/legacy/connect";
import type { SqlDatabase } from "../../systems/legacy/psql";
import { platformDatabase } from "../../systems/platform-postgres";
import type { Side } from "../../systems/sides";

export function appDatabase(connection: Connection, side: Side, signal?: AbortSignal): SqlDatabase {
  return side === "legacy" ? legacyDatabase(connection, signal) : platformDatabase(connection, signal);
}
