/** The repair's undo log in real Bun and Postgres, under the platform's roles, and the manual's statement that reads it. */
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { APP_DATABASE, APP_ROLE, ROLE_SETUP_SCRIPT } from "../../constructs/jobs/postgres";
import { TABLE_FINGERPRINTS_SQL } from "../../contracts/fingerprint-sql";
import type { ExchangeCandle } from "../../runtime/app-preload/exchange-client";
import { HOUR_MS, toIso } from "../../runtime/app-preload/time";
import { UNDO_LOG_DAYS } from "../../runtime/app-preload/undo-log";
import { postgresMissing, PostgresServer } from "../data/backup/support/postgres-server";
import { UNDO_STATEMENT } from "../market-data/support/undo-guide";
import { describeUnless } from "../systems/terraform/support/terraform";
import type { RepairRound } from "./support/repair-once";

const START = (Math.floor(Date.now() / HOUR_MS) - 23) * HOUR_MS;
const at = (hour: number): number => START + hour * HOUR_MS;
const time = (hour: number): string => `'${toIso(at(hour))}'::timestamptz`;

/** The app's columns that the repair uses, with rows that are shifted, truncated, zero, not a number, or missing. */
const TABLES = `SET ROLE ${APP_ROLE};
DROP SCHEMA IF EXISTS gvfx_repair CASCADE;
DROP TABLE IF EXISTS bingx_candles, bingx_funding_rates;
CREATE TABLE bingx_candles (pair text, interval text, open_time timestamptz, close_time timestamptz NOT NULL,
  open float8 NOT NULL, high float8 NOT NULL, low float8 NOT NULL, close float8 NOT NULL, volume float8 NOT NULL,
  quote_volume float8, source text, updated_at timestamptz NOT NULL, PRIMARY KEY (pair, interval, open_time));
CREATE TABLE bingx_funding_rates (pair text, funding_time timestamptz, funding_rate float8 NOT NULL, source text,
  PRIMARY KEY (pair, funding_time));
INSERT INTO bingx_candles SELECT 'BTC-USDT', '1h', ${time(0)} + hour * interval '1h',
  ${time(1)} + hour * interval '1h', 2000, 2010, 1990, 2005, 7, NULL, 'bingx_rest', ${time(23)}
  FROM generate_series(0, 21) hour WHERE hour <> 5;
UPDATE bingx_candles SET close = 2001.1, quote_volume = 0.1 + 0.2::float8, source = 'bingx_ws', close_time = close_time - interval '1ms' WHERE open_time = ${time(1)};
UPDATE bingx_candles SET volume = 1e-7, updated_at = open_time WHERE open_time = ${time(2)};
UPDATE bingx_candles SET open = 0, high = 0, low = 0, close = 0 WHERE open_time = ${time(3)};
UPDATE bingx_candles SET close = 'NaN', source = NULL WHERE open_time = ${time(4)};
INSERT INTO bingx_funding_rates VALUES ('BTC-USDT', ${time(1)}, 0.0001, 'bingx_rest'), ('BTC-USDT', ${time(17)}, -0.0003, NULL)`;

const serve = (changes: Partial<ExchangeCandle> = {}): Omit<RepairRound, "url"> => ({
  candles: Array.from({ length: 22 }, (_, hour) => ({
    ...{ time: at(hour), open: "2000", high: "2010", low: "1990", close: "2005", volume: "7" },
    ...changes,
  })),
  rates: [1, 9, 17].map((hour) => ({ fundingTime: at(hour), fundingRate: "0.0001" })),
});

const bunMissing =
  spawnSync("bun", ["--version"], { env: process.env }).status === 0 ? undefined : "bun is not on PATH";

describeUnless(postgresMissing() ?? bunMissing, "the repair's undo log", () => {
  let server: PostgresServer;
  const sql = (text: string): string => server.script(text, APP_DATABASE);
  const readRows = (): string => sql("TABLE bingx_candles ORDER BY 3; TABLE bingx_funding_rates ORDER BY 2");
  const countEntries = (): number => Number(sql("SELECT count(*) FROM gvfx_repair.undo_log"));
  function repair(exchange = serve()): { errors: string[] } {
    const url = `postgres://${APP_ROLE}:app-secret@127.0.0.1:${server.port}/${APP_DATABASE}`;
    const args = [join(__dirname, "support/repair-once.ts"), JSON.stringify({ url, ...exchange })];
    return JSON.parse(execFileSync("bun", args, { env: process.env, encoding: "utf8", timeout: 60_000 }));
  }

  beforeAll(async () => {
    server = await PostgresServer.create();
    const variables = {
      convex_database: "convex",
      convex_password: "x",
      backup_password: "x",
      app_password: "app-secret",
    };
    const setUp = ROLE_SETUP_SCRIPT.slice(
      ROLE_SETUP_SCRIPT.indexOf("SELECT 'CREATE ROLE"),
      ROLE_SETUP_SCRIPT.lastIndexOf("\nSQL"),
    );
    server.script(
      Object.entries(variables)
        .map(([name, value]) => `\\set ${name} ${value}\n`)
        .join("") + setUp,
      "postgres",
    );
    expect(sql("SELECT evtname FROM pg_event_trigger")).toBe("gvfx_serialize_ddl");
  }, 120_000);
  beforeEach(() => void sql(TABLES));
  afterAll(() => server.destroy());

  test("the manual's statement restores every column of the replaced rows, and deletes the added ones", () => {
    const before = readRows();
    expect(repair()).toMatchObject({ errors: [], percent: 100 });
    expect(sql("SELECT count(*), close, volume, source FROM bingx_candles GROUP BY 2, 3, 4")).toBe(
      "22|2005|7|bingx_rest",
    );
    expect(sql("SELECT count(*), funding_rate FROM bingx_funding_rates GROUP BY 2")).toBe("3|0.0001");
    expect([sql(UNDO_STATEMENT), readRows()]).toEqual(["5|2", before]);
    expect([sql(UNDO_STATEMENT), readRows()]).toEqual(["0|0", before]);
    // Turned on again, the repair finds the same rows.
    expect(repair()).toMatchObject({ errors: [], repairedRows: 6 });
  });

  test("a later time undoes only the later repairs, and a row that has changed since stays", () => {
    repair();
    sql(`UPDATE bingx_candles SET source = 'bingx_ws' WHERE open_time IN (${time(1)}, ${time(2)})`);
    const since = sql("SELECT now()");
    repair(serve({ close: "1999" }));
    sql(`UPDATE bingx_candles SET close = 2002 WHERE open_time = ${time(2)}`);
    sql(UNDO_STATEMENT.replace("2000-01-01 00:00Z", since));
    expect(sql(`SELECT open_time = ${time(2)}, close FROM bingx_candles WHERE close <> 2005`)).toBe("t|2002");
  });

  test("a reply of zeros changes no row", () => {
    const before = readRows();
    const { candles } = serve({ open: "0", high: "0", low: "0", close: "0", volume: "0" });
    expect(repair({ candles, rates: [{ fundingTime: at(17), fundingRate: "0" }] })).toMatchObject({
      repairedRows: 0,
      rejected: [{ pair: "BTC-USDT", interval: "1h", example: "0/0/0/0/0" }],
    });
    expect(readRows()).toBe(before);
  });

  test("no row is written while the log cannot be", () => {
    const before = readRows();
    sql("CREATE SCHEMA gvfx_repair");
    const error = expect.stringMatching(/undo log cannot be written.*permission denied/);
    expect([repair().errors, readRows()]).toEqual([[error, error], before]);
    sql("DROP SCHEMA gvfx_repair");
  });

  test("retries of a failing write add no entries, and its entries undo nothing", () => {
    const before = readRows();
    for (const table of ["bingx_candles", "bingx_funding_rates"])
      sql(`ALTER TABLE ${table} ADD CHECK (false) NOT VALID`);
    expect(repair().errors).toHaveLength(2);
    const entries = countEntries();
    repair();
    expect([entries > 0, countEntries(), sql(UNDO_STATEMENT), readRows()]).toEqual([true, entries, "0|0", before]);
  });

  test("an entry is deleted after the number of days that the manual states, and not before", () => {
    expect(readFileSync("docs/guides/backfill.md", "utf8")).toContain(`every entry for ${UNDO_LOG_DAYS} days`);
    repair();
    sql(`UPDATE gvfx_repair.undo_log SET repaired_at = now() - interval '${UNDO_LOG_DAYS} days'
      + CASE series WHEN 'funding' THEN interval '1 hour' ELSE interval '-1 second' END`);
    sql(`DELETE FROM bingx_candles WHERE open_time = ${time(9)}`);
    repair();
    expect(sql("SELECT series, count(*) FROM gvfx_repair.undo_log GROUP BY 1 ORDER BY 1")).toBe("1h|1\nfunding|2");
  });

  test("the log is in a backup's fingerprint, but not in the schema that a data move checks and replaces", () => {
    repair();
    expect(sql(TABLE_FINGERPRINTS_SQL)).toContain('"gvfx_repair.undo_log"');
    expect(sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public' ORDER BY 1")).toBe(
      "bingx_candles\nbingx_funding_rates",
    );
    const entries = countEntries();
    sql("DROP TABLE bingx_candles, bingx_funding_rates CASCADE");
    expect(countEntries()).toBe(entries);
  });
});
