/** Returns the Postgres database in which the app stores market data, on the legacy host or on Nomad. */
import type { Connection } from "../../systems/connection";
import { connectToLegacyDatabase } from "../../systems/legacy/connect";
import type { SqlDatabase } from "../../systems/legacy/psql";
import { connectToPlatformDatabase } from "../../systems/platform-postgres";
import type { CutoverSide } from "../../systems/sides";

export function connectToMarketDataDatabase(
  connection: Connection,
  side: CutoverSide,
  signal?: AbortSignal,
): SqlDatabase {
  return side === "legacy"
    ? connectToLegacyDatabase(connection, signal)
    : connectToPlatformDatabase(connection, signal);
}
