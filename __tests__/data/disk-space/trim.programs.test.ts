/** Runs the trim job's script on a real Postgres. The app's tables are doubles. */
import { spawnSync } from "node:child_process";
import { APP_DATABASE, WAL_SLOT } from "../../../constructs/jobs/postgres";
import { FEED_DEFINITIONS } from "../../../contracts/markets";
import { describeUnless } from "../../systems/terraform/support/terraform";
import { POSTGRES_PATH, postgresMissing, PostgresServer } from "../backup/support/postgres-server";
import { MARKET_DATA_SQL, TRIM_COMMAND } from "./support/guide";

const { trades, orderbook, ticker, mark_index } = FEED_DEFINITIONS;
const daysAgo = (days: number): number => Date.now() / 1000 - days * 86_400;

describeUnless(postgresMissing(), "trimming market data", () => {
  let server: PostgresServer;
  const sql = (text: string) => server.sql(text, APP_DATABASE);
  const ingest = (from: number, to: number) => sql(`CALL ingest(${daysAgo(from)}, ${daysAgo(to)}, 3600)`);
  const counts = () => [trades, orderbook, ticker, mark_index].map(({ table }) => sql(`SELECT count(*) FROM ${table}`));
  const trim = () =>
    spawnSync("sh", ["-c", TRIM_COMMAND], {
      env: { PATH: POSTGRES_PATH, PGHOST: server.root, PGPORT: String(server.port) },
      encoding: "utf8",
    });

  beforeAll(async () => {
    server = await PostgresServer.create(["-c", "max_slot_wal_keep_size=64MB", "-c", "autovacuum=off"]);
    server.sql(`CREATE DATABASE ${APP_DATABASE}`);
    sql(MARKET_DATA_SQL);
    // Spread one table over several of the trim's batches.
    sql(`ALTER TABLE ${orderbook.table} SET (fillfactor = 10)`);
  });
  afterAll(() => server?.destroy());

  test("deletes the old rows only, keeps candles, and makes the space reusable", () => {
    ingest(29.9, 20);
    ingest(0.05, 0);
    const recent = counts();
    ingest(50, 30.1);
    const pages = () => Number(sql(`SELECT pg_relation_size('${orderbook.table}') / 8192`));
    const before = pages();
    expect(before).toBeGreaterThan(1000);
    expect(trim()).toMatchObject({ status: 0 });
    expect(counts()).toEqual(recent);
    expect(sql("SELECT count(*) FROM bingx_candles")).toBe("112");
    ingest(19, 0.1);
    expect(pages()).toBe(before);
  });

  test("deletes nothing while the backup stream is far behind, and works once it has caught up", () => {
    const recent = counts();
    ingest(60, 59);
    const all = counts();
    sql(`SELECT pg_create_physical_replication_slot('${WAL_SLOT}', true)`);
    for (let segment = 0; segment < 4; segment++) sql("UPDATE bingx_candles SET close = 1; SELECT pg_switch_wal()");
    expect(trim()).toMatchObject({ status: 3, stderr: expect.stringContaining("the backup stream is behind") });
    expect(counts()).toEqual(all);
    sql(`SELECT pg_replication_slot_advance('${WAL_SLOT}', pg_current_wal_lsn())`);
    expect(trim().status).toBe(0);
    expect(counts()).toEqual(recent);
  });

  test("keeps the history of a feed that has stopped, and skips a table that the app has not created", () => {
    sql(`UPDATE ${ticker.table} SET ${ticker.time} = ${ticker.time} - interval '1 year'; DROP TABLE ${trades.table}`);
    const before = sql(`SELECT count(*) FROM ${ticker.table}`);
    expect([trim().status, sql(`SELECT count(*) FROM ${ticker.table}`)]).toEqual([0, before]);
  });
});
