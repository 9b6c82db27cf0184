/** Grows the lab's data to a given size: 90 % documents in Postgres, 10 % files. */
import { randomUUID } from "node:crypto";
import { toConvexDatabaseName } from "../../../constructs/jobs/postgres";
import { JOBS } from "../../../contracts/services";
import { awaitStream, streamStatus } from "./backups";
import { connectToConvex, insertRow, storeFile } from "./convex-writer";
import { environment, eventually, inTask, setJobStopped } from "./lab-fixture";
import { expectAlert } from "./received-alerts";
import { log, secondsSince } from "./sequence";

const TABLE = "filler";
const FILE_BYTES = 250_000;
const FILES_AT_ONCE = 4;
const ROWS_PER_STATEMENT = 100_000;
/** Few enough for the real backend's limit of one second per mutation, on a busy machine. */
const ROWS_PER_MUTATION = 250;
const MUTATIONS_AT_ONCE = 2;
const MUTATIONS_PER_ROUND = 40;

async function sql(text: string): Promise<string> {
  const database = toConvexDatabaseName(environment.dataPlane.convexInstance);
  const psql = ["psql", "-U", "postgres", "-d", database, "-v", "ON_ERROR_STOP=1", "-XAtc", text];
  return (await inTask(JOBS.postgres, "postgres", ...psql)).output.trim();
}

const megabytes = (count: number) => `${Math.round(count / 1e6)} MB`;
const databaseBytes = async () => Number(await sql("SELECT sum(pg_database_size(oid)) FROM pg_database"));

async function fileBytes(): Promise<number> {
  let bytes = 0;
  for await (const { size } of connectToConvex("nomad").files()) bytes += size;
  return bytes;
}

/** Rows like the app's trades, written straight into the table of the Convex double. */
async function addRowsWithSql(): Promise<void> {
  const last = Number(
    await sql(
      `SELECT coalesce(max(substr(id, 3)::bigint), 0) FROM (SELECT id FROM convex_${TABLE} WHERE id >= 'zz' ORDER BY id DESC LIMIT 1) AS last`,
    ),
  );
  await sql(`INSERT INTO convex_${TABLE} SELECT id, n + 0.5, json_build_object('_creationTime', n + 0.5, '_id', id,
    'id', gen_random_uuid(), 'pair', 'Gold-USDT', 'trade_id', n, 'price', 2000 + random() * 100, 'quantity', random(),
    'side', 'buy', 'executed_at', clock_timestamp(), 'created_at', now(), 'source', 'bingx')
    FROM generate_series(${last + 1}, ${last + ROWS_PER_STATEMENT}) AS n, concat('zz', lpad(n::text, 30, '0')) AS id`);
}

/** The same rows through the app's function, because only the real backend itself can write its tables. */
async function addRowsWithMutations(): Promise<void> {
  const createRow = () => ({
    pair: "Gold-USDT",
    trade_id: randomUUID(),
    price: 2_000 + Math.random() * 100,
    quantity: Math.random(),
    side: "buy",
    executed_at: new Date().toISOString(),
    source: "bingx",
  });
  // The backend refuses writes above its throughput limit, so each is retried.
  const insertBatch = () =>
    eventually(120, async () => void (await insertRow(TABLE, Array.from({ length: ROWS_PER_MUTATION }, createRow))));
  for (let sent = 0; sent < MUTATIONS_PER_ROUND; sent += MUTATIONS_AT_ONCE)
    await Promise.all(Array.from({ length: MUTATIONS_AT_ONCE }, insertBatch));
}

/** Adds rows until the databases are within half a round of `bytes`. */
async function growDatabases(bytes: number): Promise<void> {
  await insertRow(TABLE, { first: true });
  const isDouble = (await sql(`SELECT to_regclass('convex_${TABLE}') IS NOT NULL`)) === "t";
  let [size, roundBytes] = [await databaseBytes(), 0];
  while (size + roundBytes / 2 < bytes) {
    await (isDouble ? addRowsWithSql() : addRowsWithMutations());
    roundBytes = (await databaseBytes()) - size;
    size += roundBytes;
    log(`  Postgres ${megabytes(size)} of ${megabytes(bytes)}`);
  }
}

/**
 * Loads with the receiver stopped, and then breaks the WAL chain if the load has not. That must page, and start a base
 * backup.
 * @returns once that backup is stored and the stream continues it
 */
export async function growData(bytes: number): Promise<void> {
  const before = await streamStatus();
  await setJobStopped(JOBS.backupStream, true);
  await growDatabases(bytes * 0.9);
  for (let left = bytes * 0.1 - (await fileBytes()); left > 0; left -= FILE_BYTES * FILES_AT_ONCE)
    await Promise.all(Array.from({ length: FILES_AT_ONCE }, () => storeFile(FILE_BYTES)));
  await sql("VACUUM (FREEZE, ANALYZE)");
  await sql("CHECKPOINT");
  const walBytes = Number(await sql("SELECT sum(size) FROM pg_ls_waldir()"));
  const slots = await sql("SELECT wal_status FROM pg_replication_slots");
  log(
    `  Postgres ${megabytes(await databaseBytes())}, files ${megabytes(await fileBytes())}; pg_wal ${megabytes(walBytes)}, slot ${slots}`,
  );
  await eventually(
    60,
    async () => void (await sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")),
  );

  const resumed = new Date();
  await setJobStopped(JOBS.backupStream, false);
  await expectAlert(resumed, 120, {
    page: "backup-stream",
    severity: "critical",
    brokenAt: expect.stringMatching(/./),
  });
  await awaitStream({ seconds: 300 + bytes / 2e6, other: before.stream });
  log(`  broken WAL chain: new base backup after ${secondsSince(resumed.getTime())} s`);
}
