/** Moves the database of TIMESCALE_URL with the real Postgres programs, if this machine has them. */
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { quoteSqlIdentifier, quoteSqlLiteral } from "../../../contracts/sql";
import { port } from "../../../contracts/units";
import { createTimescaleMover } from "../../../migration/data-move/adapters/timescale";
import { createLegacyTradeStore } from "../../../migration/data-move/adapters/trade-store";
import { buildSqlQueryScript, formatLibpqEnvAssignments } from "../../../scripts/systems/legacy/psql";
import { AWKWARD_TEXTS } from "../../support/awkward-texts";
import { MACOS_PATH, runLegacyScript } from "../support/macos-tools";
import { allowInDryRun, runGuardedWrite, withDryRun } from "../../../scripts/command/write-guard";

const versions = existsSync("/usr/lib/postgresql") ? readdirSync("/usr/lib/postgresql") : [];
/** A Postgres on the PATH comes first: it may have TimescaleDB. */
const programs = [
  ...(process.env.PATH ?? "").split(":"),
  ...versions.map((version) => `/usr/lib/postgresql/${version}/bin`),
].find((folder) => existsSync(join(folder, "initdb")));
const hasTimescale =
  programs !== undefined &&
  existsSync(
    `${String(spawnSync(join(programs, "pg_config"), ["--sharedir"]).stdout).trim()}/extension/timescaledb.control`,
  );
const described = programs === undefined ? describe.skip : describe;

test("a Postgres URL is converted to shell-quoted libpq variables, and any other URL is refused", () => {
  expect(formatLibpqEnvAssignments("postgres://us%40er:p'%20w@db.example:6000/name?sslmode=require")).toBe(
    "PGHOST='db.example' PGPORT='6000' PGUSER='us@er' PGPASSWORD='p'\\'' w' PGDATABASE='name' PGSSLMODE='require'",
  );
  expect(() => formatLibpqEnvAssignments("http://x")).toThrow("TIMESCALE_URL");
});

described("with a Postgres of this machine", () => {
  let folder: string;
  let number: number;
  const asOwner = (program: string, args: readonly string[]): void => {
    // Postgres refuses to run as root.
    const root = process.getuid?.() === 0;
    execFileSync(
      root ? "setpriv" : join(programs!, program),
      [...(root ? ["--reuid=65534", "--regid=65534", "--clear-groups", join(programs!, program)] : []), ...args],
      { stdio: ["ignore", "ignore", "pipe"], env: { PATH: process.env.PATH, HOME: folder, LC_ALL: "C" } },
    );
  };
  const url = (database: string): string => `postgres://gvfx:pw@127.0.0.1:${number}/${database}`;
  const sql = (database: string, text: string): string =>
    execFileSync("psql", ["-XAtq", "-v", "ON_ERROR_STOP=1", "-c", text, url(database)], { encoding: "utf8" }).trim();
  const run = (script: string) =>
    runGuardedWrite(() => runLegacyScript(script, { PATH: MACOS_PATH, HOME: folder, SHELL: "/bin/sh" }));
  const moved = (database = "legacy", named = "legacy", schema = "public") =>
    createTimescaleMover({
      settings: { host: "127.0.0.1", port: port(number), database: named, schema },
      checkout: folder,
      sourceUrl: async () => url(database),
      targetUrl: async () => url("platform"),
      run,
    });

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-pg-"));
    chmodSync(folder, 0o777);
    writeFileSync(join(folder, ".profile"), `echo welcome; export PGHOSTADDR=127.0.0.9 PATH="${programs}:$PATH"\n`);
    number = await new Promise<number>((done) => {
      const server = createServer().listen(0, "127.0.0.1", () => {
        const { port: free } = server.address() as AddressInfo;
        server.close(() => done(free));
      });
    });
    mkdirSync(join(folder, "sockets"));
    chmodSync(join(folder, "sockets"), 0o777);
    asOwner("initdb", ["-D", join(folder, "data"), "-U", "gvfx", "-A", "trust", "--no-sync"]);
    asOwner("pg_ctl", [
      "-D",
      join(folder, "data"),
      "-w",
      "-l",
      join(folder, "log"),
      "-o",
      `-p ${number} -c listen_addresses=127.0.0.1 -c unix_socket_directories=${join(folder, "sockets")} ` +
        `-c fsync=off -c autovacuum=off${hasTimescale ? " -c shared_preload_libraries=timescaledb -c timescaledb.max_background_workers=0" : ""}`,
      "start",
    ]);
    for (const database of ["legacy", "platform"]) sql("postgres", `CREATE DATABASE ${database}`);
    sql(
      "legacy",
      `CREATE TABLE trades (id uuid PRIMARY KEY, quantity double precision, note text, at timestamptz, data jsonb, raw bytea);
      INSERT INTO trades SELECT gen_random_uuid(), random() * 1e17, chr(64 + n % 60) || ' | ä', now(), ` +
        `jsonb_build_object('n', n), decode('00ff', 'hex') FROM generate_series(1, 500) n;
      CREATE TABLE "Odd|name" (n bigserial, x numeric); INSERT INTO "Odd|name" (x) VALUES ('NaN'), (9007199254740993), (NULL);`,
    );
  });

  afterAll(() => {
    asOwner("pg_ctl", ["-D", join(folder, "data"), "-m", "immediate", "stop"]);
    rmSync(folder, { recursive: true, force: true });
  });

  test("a database, schema, tables and columns of any name are copied, compared, dumped and restored", async () => {
    const [name, schema] = ["Le gacy's é", `My "sch'ema".*\\ $(a)\nGVFX_END_OF_SQL\n|`];
    const tables = [...AWKWARD_TEXTS.filter(Boolean), "select", "Mixed.Case", "a\n\\.\nb"];
    const source = encodeURIComponent(name);
    const create = `CREATE SCHEMA ${quoteSqlIdentifier(schema)};`;
    sql("postgres", `CREATE DATABASE ${quoteSqlIdentifier(name)}`);
    sql("platform", create);
    const statements = tables.map((table) => {
      const [qualifier, identifier] = [schema, table].map(quoteSqlIdentifier);
      return `CREATE TABLE ${qualifier}.${identifier} AS SELECT ${quoteSqlLiteral(table)}::text AS ${identifier};`;
    });
    sql(source, create + statements.join(""));
    const database = moved(source, name, schema);
    expect(await database.check(false)).toEqual([]);
    await database.copy();
    const before = await database.fingerprint("legacy");
    expect([...before.keys()].sort()).toEqual([...tables].sort());
    expect(await database.fingerprint("nomad")).toEqual(before);
    await database.keep("-any 'name'.dump");
    await database.clear();
    expect((await database.fingerprint("nomad")).size).toBe(0);
    await database.bringBack("-any 'name'.dump");
    expect(await database.fingerprint("nomad")).toEqual(before);
    sql("platform", `DROP SCHEMA ${quoteSqlIdentifier(schema)} CASCADE`);
  });

  test.each(["on", "off"])("a quoted literal is the same text with standard_conforming_strings %s", async (mode) => {
    const query = `SET standard_conforming_strings = ${mode};
      SELECT to_json(ARRAY[${AWKWARD_TEXTS.map(quoteSqlLiteral).join(", ")}]);`;
    expect(JSON.parse((await run(buildSqlQueryScript(url("legacy"), query)))[0])).toEqual(AWKWARD_TEXTS);
  });

  test("a dry run checks both databases without a statement that writes, and Postgres refuses one that is marked as a read", async () => {
    const database = moved();
    const nextTransaction = (): string => sql("platform", "SELECT pg_snapshot_xmax(pg_current_snapshot())");
    const before = nextTransaction();
    await withDryRun(async () => {
      expect(await database.check(false)).toEqual([]);
      expect(await database.bytes()).toBeGreaterThan(0);
      expect(await database.leftBehind()).toEqual([]);
      const mistake = buildSqlQueryScript(url("legacy"), "DELETE FROM trades");
      await expect(allowInDryRun("read", () => run(mistake))).rejects.toThrow(/read-only transaction/);
    });
    // A write consumes a transaction id, even if it is rolled back.
    expect(nextTransaction()).toBe(before);
    await expect(withDryRun(() => database.copy())).rejects.toMatchObject({ name: "DryRunWriteError" });
  });

  test("the platform's copy of the legacy database matches the source, can be copied again, and can be dumped, cleared and restored", async () => {
    const database = moved();
    expect(await database.check(false)).toEqual([]);
    await database.copy();
    await database.copy();
    const [before, after] = await Promise.all([database.fingerprint("legacy"), database.fingerprint("nomad")]);
    expect([...before].map(([table, { rows }]) => [table, rows])).toEqual([
      ["Odd|name", 3],
      ["trades", 500],
    ]);
    expect(after).toEqual(before);
    expect(await database.check(false)).toEqual([expect.stringMatching(/\btrades\b/)]);
    expect(await database.check(true)).toEqual([]);
    expect(await database.bytes()).toBeGreaterThan(Number(sql("legacy", "SELECT pg_table_size('trades')")));
    sql("platform", "UPDATE trades SET note = note || '!' WHERE id = (SELECT id FROM trades LIMIT 1)");
    expect(await database.fingerprint("nomad")).not.toEqual(before);
    const dump = await database.keep("given up.dump");
    expect(dump).toBe(join(folder, "given up.dump"));
    expect(statSync(dump).mode & 0o777).toBe(0o600);
    expect(
      execFileSync("pg_restore", ["--data-only", "--table=trades", "-f", "-", dump], { encoding: "utf8" }),
    ).toMatch(/ \| ä.*!/);
    await database.clear();
    await expect(database.keep("given up.dump")).rejects.toThrow(/no matching tables/);
    expect(existsSync(dump)).toBe(true);
    await database.bringBack("given up.dump");
    expect([...(await database.fingerprint("nomad")).keys()]).toEqual([...before.keys()]);
    await database.clear();
    // The state left by an app that has started but has not been used.
    sql("platform", "CREATE TABLE trades (id text)");
    expect(await database.check(false)).toEqual([]);
  });

  test.each(["t", "a|b %s 'c' \\", "line\nGVFX_END_OF_SQL\nbreak"])(
    "the comparison notices a changed row in a table that, like its first column, is named %j",
    async (name) => {
      sql("legacy", `CREATE TABLE "${name}" AS SELECT timestamptz '2027-01-01 00:00Z' AS "${name}", 2005 AS close`);
      try {
        const database = moved();
        await database.copy();
        const legacy = await database.fingerprint("legacy");
        expect([legacy.get(name)?.rows, await database.fingerprint("nomad")]).toEqual([1, legacy]);
        sql("platform", `UPDATE "${name}" SET close = 0`);
        expect((await database.fingerprint("nomad")).get(name)?.hash).not.toBe(legacy.get(name)?.hash);
        await database.copy();
        expect(await database.fingerprint("nomad")).toEqual(legacy);
      } finally {
        for (const database of ["legacy", "platform"]) sql(database, `DROP TABLE IF EXISTS "${name}"`);
      }
    },
  );

  test("a table that exists only in the platform's database is kept but emptied when the legacy database is copied", async () => {
    sql("platform", "CREATE TABLE ops_alerts (id text); INSERT INTO ops_alerts VALUES ('replaced')");
    const database = moved();
    await database.copy();
    const after = await database.fingerprint("nomad");
    expect([after.get("ops_alerts")?.rows, after.get("trades")?.rows]).toEqual([0, 500]);
    await database.clear();
  });

  test("a schema that the platform's Postgres cannot load fails the preflight check, and a failed copy leaves the target unchanged", async () => {
    sql("postgres", "CREATE DATABASE typed");
    sql("typed", "CREATE TYPE side AS ENUM ('long'); CREATE TABLE trades (side side)");
    sql("platform", "CREATE TABLE trades (id text); INSERT INTO trades VALUES ('kept')");
    const database = moved("typed", "typed");
    expect(await database.check(true)).toEqual([expect.stringMatching(/type "public.side" does not exist/)]);
    await expect(database.copy()).rejects.toThrow(/public.side/);
    expect(await moved().check(true)).toEqual([]);
    expect(sql("platform", "SELECT id FROM trades")).toBe("kept");
    await database.clear();
  });

  // Registered only where the extension is installed, which no distribution's Postgres package does.
  if (hasTimescale)
    test("TimescaleDB hypertables, compressed chunks included, are copied as plain tables, and the views and jobs not copied are listed", async () => {
      sql("postgres", "CREATE DATABASE hyper");
      for (const statement of [
        "CREATE EXTENSION timescaledb",
        `CREATE TABLE "Candles" (id bigserial, gone int, pair text, at timestamptz, close float8, note text,
          twice float8 GENERATED ALWAYS AS (close * 2) STORED, PRIMARY KEY (pair, at)); ALTER TABLE "Candles" DROP gone`,
        `SELECT create_hypertable('"Candles"', 'at', chunk_time_interval => interval '1 day')`,
        `INSERT INTO "Candles" (pair, at, close, note) SELECT 'p' || n % 3, ` +
          `timestamptz '2026-01-01' + n * interval '1 min', random(), E'ä\\n\\\\.\\n' FROM generate_series(1, 9000) n`,
        `ALTER TABLE "Candles" SET (timescaledb.compress, timescaledb.compress_segmentby = 'pair')`,
        `SELECT compress_chunk(c) FROM show_chunks('"Candles"', older_than => timestamptz '2026-01-05') c`,
        `CREATE TABLE fills (pair text, at timestamptz, FOREIGN KEY (pair, at) REFERENCES "Candles"); INSERT INTO fills SELECT pair, at FROM "Candles" ORDER BY at DESC LIMIT 2`,
        `CREATE MATERIALIZED VIEW hourly WITH (timescaledb.continuous) AS SELECT time_bucket('1 hour', at) AS hour, avg(close) FROM "Candles" GROUP BY 1`,
        `CREATE VIEW latest AS SELECT max(hour) FROM hourly; CREATE VIEW days AS SELECT time_bucket('1 day', at) ` +
          `FROM "Candles"; CREATE VIEW pairs AS SELECT DISTINCT pair FROM "Candles"`,
        `SELECT add_retention_policy('"Candles"', interval '100 years')`,
      ])
        sql("hyper", statement);
      expect(sql("hyper", "SELECT count(*) > 0 FROM timescaledb_information.chunks WHERE is_compressed")).toBe("t");
      const database = moved("hyper", "hyper");
      expect(await database.check(false)).toEqual([]);
      await database.copy();
      await database.copy();
      const after = await database.fingerprint("nomad");
      expect([...after].map(([table, { rows }]) => [table, rows])).toEqual([
        ["Candles", 9000],
        ["fills", 2],
      ]);
      expect(after).toEqual(await database.fingerprint("legacy"));
      expect(sql("platform", `SELECT nextval('"Candles_id_seq"'), count(*) FROM pairs`)).toBe("9001|3");
      expect(await database.leftBehind()).toEqual([
        "continuous aggregate public.hourly",
        expect.stringMatching(/^job policy_retention on Candles .*100 years/),
        "view public.days",
        "view public.latest",
      ]);
      await database.clear();
    });

  test("the preflight check fails if the source URL names a different database than the environment file does", async () => {
    expect(await moved("legacy", "other").check(false)).toEqual([
      expect.stringMatching(/127\.0\.0\.1:\d+\/legacy.*127\.0\.0\.1:\d+\/other/),
    ]);
  });

  test("an unreachable database is reported without its password", async () => {
    const problems = await createTimescaleMover({
      settings: { host: "127.0.0.1", port: port(number), database: "none", schema: "public" },
      checkout: folder,
      sourceUrl: async () => `postgres://gvfx:s3cret@127.0.0.1:${number}/none`,
      targetUrl: async () => url("platform"),
      run,
    }).check(false);
    expect(problems).toEqual([expect.stringMatching(/TIMESCALE_URL.*\bnone\b/)]);
    expect(problems.join()).not.toContain("s3cret");
  });

  test("pending live orders are read as unsent, unanswered or accepted, and the kill switch is turned on directly in the database", async () => {
    sql("platform", "CREATE DATABASE trading");
    // Only the columns of the app's tables that are read.
    sql(
      "trading",
      `CREATE TABLE agent_runs (mode text, status text);
      CREATE TABLE agent_configurations (id text, mode text, kill_switch boolean, kill_switch_reason text, updated_at timestamptz);
      CREATE TABLE trades (id text, mode text, status text, instrument text DEFAULT 'XAUTUSDT', side text DEFAULT 'long',
        quantity float DEFAULT 1, position_size float, client_order_id text, closed_at timestamptz, created_at timestamptz DEFAULT now());
      CREATE TABLE trade_executions (trade_id text, status text, exchange_order_id text, execution_kind text,
        requested_quantity float, client_order_id text, created_at timestamptz DEFAULT now());
      INSERT INTO agent_configurations VALUES ('c', 'live', false, NULL, now());
      INSERT INTO trades VALUES ('rounded', 'live', 'partial'), ('lost', 'live', 'placed'), ('refused', 'live', 'placed'),
        ('closing', 'live', 'filled'), ('settled', 'live', 'filled'), ('paper', 'paper', 'placed');
      INSERT INTO trade_executions VALUES ('rounded', 'partial', '1', 'entry'), ('lost', 'submitted', NULL, 'entry'),
        ('closing', 'filled', '2', 'entry'), ('closing', 'submitted', NULL, 'exit'), ('settled', 'filled', '3', 'entry'),
        ('paper', 'submitted', NULL, 'entry')`,
    );
    const store = createLegacyTradeStore({
      checkout: folder,
      isUsed: async () => true,
      currentUrl: async () => url("trading"),
      run,
      signal: new AbortController().signal,
    });
    expect(
      (await store.pendingOrders()).map(({ tradeId, kind, stage }) => `${tradeId} ${kind} ${stage}`).sort(),
    ).toEqual(["closing exit unanswered", "lost entry unanswered", "refused entry unsent", "rounded entry accepted"]);
    const halt = { since: "T", reason: "the undo's" };
    await store.enableKillSwitch(halt, url("platform"));
    expect(sql("trading", "SELECT kill_switch FROM agent_configurations")).toBe("f");
    await store.enableKillSwitch(halt);
    expect(sql("trading", "SELECT kill_switch, kill_switch_reason FROM agent_configurations")).toBe(
      "t|gvfx-halt T: the undo's",
    );
    await expect(store.enableKillSwitch(halt, url("absent"))).rejects.toThrow("could not be enabled");
  });
});
