/** Grows the lab's data to a given size: 90 % documents in Postgres, 10 % files. */
import { convexDatabase } from "../../constructs/jobs/postgres";
import { JOBS } from "../../contracts/services";
import { awaitStream, streamStatus } from "./backups";
import { insertRow, storeFile } from "./convex-writer";
import { environment, eventually, inTask, setJobStopped } from "./lab-fixture";
import { awaitAlert } from "./received-alerts";
import { log, secondsSince } from "./sequence";

const TABLE = "filler";
const FILE_BYTES = 250_000;
const FILES_AT_ONCE = 4;
/** About 550 bytes each, with the index. */
const ROWS_AT_ONCE = 100_000;

async function sql(text: string): Promise<string> {
  const database = convexDatabase(environment.dataPlane.convexInstance);
  const psql = ["psql", "-U", "postgres", "-d", database, "-v", "ON_ERROR_STOP=1", "-XAtc", text];
  return (await inTask(JOBS.postgres, "postgres", ...psql)).output.trim();
}

const databaseBytes = async () => Number(await sql("SELECT sum(pg_database_size(oid)) FROM pg_database"));
const fileBytes = async () =>
  Number(await sql(`SELECT coalesce(sum((doc->>'size')::numeric), 0) FROM convex__storage`));

/** Rows like the app's trades, written straight into the table of the Convex double. */
async function addRows(): Promise<void> {
  const last = Number(
    await sql(
      `SELECT coalesce(max(substr(id, 3)::bigint), 0) FROM (SELECT id FROM convex_${TABLE} WHERE id >= 'zz' ORDER BY id DESC LIMIT 1) AS last`,
    ),
  );
  await sql(`INSERT INTO convex_${TABLE} SELECT id, n + 0.5, json_build_object('_creationTime', n + 0.5, '_id', id,
    'id', gen_random_uuid(), 'pair', 'Gold-USDT', 'trade_id', n, 'price', 2000 + random() * 100, 'quantity', random(),
    'side', 'buy', 'executed_at', clock_timestamp(), 'created_at', now(), 'source', 'bingx')
    FROM generate_series(${last + 1}, ${last + ROWS_AT_ONCE}) AS n, concat('zz', lpad(n::text, 30, '0')) AS id`);
}

/**
 * Loads with the receiver stopped, and then breaks the WAL chain if the load has not. That must page, and start a base
 * backup.
 * @returns once that backup is stored and the stream continues it
 */
export async function growData(bytes: number): Promise<void> {
  const before = await streamStatus();
  await setJobStopped(JOBS.backupStream, true);
  await insertRow(TABLE, { first: true });
  while ((await databaseBytes()) < bytes * 0.9 - ROWS_AT_ONCE * 275) await addRows();
  for (let left = bytes * 0.1 - (await fileBytes()); left > 0; left -= FILE_BYTES * FILES_AT_ONCE)
    await Promise.all(Array.from({ length: FILES_AT_ONCE }, () => storeFile(FILE_BYTES)));
  await sql("VACUUM (FREEZE, ANALYZE)");
  await sql("CHECKPOINT");
  const walBytes = Number(await sql("SELECT sum(size) FROM pg_ls_waldir()"));
  const slots = await sql("SELECT wal_status FROM pg_replication_slots");
  const megabytes = (count: number) => `${Math.round(count / 1e6)} MB`;
  log(
    `  Postgres ${megabytes(await databaseBytes())}, files ${megabytes(await fileBytes())}; pg_wal ${megabytes(walBytes)}, slot ${slots}`,
  );
  await eventually(
    60,
    async () => void (await sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")),
  );

  const resumed = new Date();
  await setJobStopped(JOBS.backupStream, false);
  const isChainPage = ({ severity, summary }: { severity: string; summary: string }) =>
    severity === "critical" && /WAL chain/i.test(summary);
  const page = (await awaitAlert(resumed, 120, isChainPage)).find(isChainPage);
  expect(page).toBeDefined();
  await awaitStream({ seconds: 300 + bytes / 2e6, other: before.stream });
  log(
    `  broken WAL chain: paged after ${page!.afterSeconds.toFixed(0)} s, new base backup after ${secondsSince(resumed.getTime())} s`,
  );
}
