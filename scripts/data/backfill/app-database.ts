/** The Postgres in which a side's app keeps its market data. */
import type { Connection } from "../../systems/connection";
import { legacyDatabase } from "../../systems/legacy/connect";
import type { SqlDatabase } from "../../systems/legacy/psql";
import { platformDatabase } from "../../systems/platform-postgres";
import type { Side } from "../../systems/sides";

export function appDatabase(connection: Connection, side: Side, signal?: AbortSignal): SqlDatabase {
  return side === "legacy" ? legacyDatabase(connection, signal) : platformDatabase(connection, signal);
}
