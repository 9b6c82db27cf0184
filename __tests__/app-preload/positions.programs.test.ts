/** The preload's reading of the positions in real Bun, with a real Postgres. The API and the exchange are doubles. */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readRuntimeProgram } from "../../constructs/jobs/program";
import { POSITIONS_PATH, ORDER_UNSETTLED_AFTER_MS } from "../../contracts/positions";
import { comparePositions } from "../../runtime/shared/position-comparison";
import { freePort, POSTGRES_PATH, postgresMissing, PostgresServer } from "../data/backup/support/postgres-server";
import { describeUnless } from "../systems/terraform/support/terraform";
import { long, short } from "../trading/support/readings";
import { createWait } from "../support/wait";

/** The columns of the app's tables that the reading uses. */
const SCHEMA = `
CREATE TABLE agent_configurations (mode text, updated_at timestamptz DEFAULT now());
CREATE TABLE agent_runs (mode text, status text);
CREATE TABLE trades (id text, instrument text DEFAULT 'BTC-USDT', side text DEFAULT 'long', quantity float8 DEFAULT 1,
  status text DEFAULT 'filled', mode text DEFAULT 'live', position_size float8, closed_at timestamptz,
  client_order_id text, created_at timestamptz DEFAULT now());
CREATE TABLE trade_executions (trade_id text, status text, execution_kind text, requested_quantity float8,
  client_order_id text, created_at timestamptz DEFAULT now())`;
const API_DOUBLE = `import { serve } from "bun";
console.log(serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("app") }).port);`;
const [KEY, SECRET] = ["key-of-the-test", "secret-of-the-test"];

const until = createWait({ ms: 30_000, everyMs: 50 });
const hasBun = process.platform === "linux" && spawnSync("bun", ["--version"]).status === 0;

describeUnless(
  postgresMissing() ?? (hasBun ? undefined : "no Bun on Linux"),
  "reading the app's and the exchange's trading positions",
  () => {
    const children: ChildProcess[] = [];
    let [folder, api, account] = ["", "", ""];
    let server: PostgresServer;

    async function start(file: string, variables: Record<string, string>): Promise<string> {
      const child = spawn("bun", ["run", file], { env: { PATH: process.env.PATH, ...variables } });
      children.push(child);
      return String(await once(child.stdout, "data")).trim();
    }
    const read = async () => (await fetch(api + POSITIONS_PATH, { headers: { authorization: "Bearer token" } })).json();
    const compare = async () => comparePositions((await read()) as never);
    const setAccount = async (body: object) =>
      expect((await fetch(account, { method: "PUT", body: JSON.stringify(body) })).status).toBe(200);

    beforeAll(async () => {
      server = await PostgresServer.create();
      server.sql(SCHEMA);
      folder = mkdtempSync(join(tmpdir(), "gvfx-positions-"));
      mkdirSync(join(folder, "src/api"), { recursive: true });
      writeFileSync(join(folder, "src/api/server.ts"), API_DOUBLE);
      writeFileSync(join(folder, "preload.mjs"), readRuntimeProgram("app-preload.mjs"));
      const port = await freePort();
      account = `http://127.0.0.1:${port}/lab/account`;
      await start("lab/doubles/exchange/server.ts", {
        DOUBLE_BIND_ADDRESS: "127.0.0.1",
        DOUBLE_EXCHANGE_PORT: String(port),
        DOUBLE_ALERTS_PORT: "0",
        EXCHANGE_API_KEY: KEY,
        EXCHANGE_SECRET_KEY: SECRET,
      });
      api = `http://127.0.0.1:${await start(join(folder, "src/api/server.ts"), {
        BUN_OPTIONS: `--preload=${folder}/preload.mjs`,
        GVFX_WORK_FOLDER: `${folder}/work`,
        API_TOKEN: "token",
        BINGX_API_KEY: KEY,
        BINGX_SECRET_KEY: SECRET,
        BINGX_BASE_URL: `http://127.0.0.1:${port}`,
        TIMESCALE_URL: `postgres://postgres:superuser-secret@127.0.0.1:${server.port}/postgres`,
      })}`;
    }, 120_000);
    afterAll(async () => {
      for (const child of children) child.kill("SIGKILL");
      await server.destroy();
      rmSync(folder, { recursive: true, force: true });
    });
    beforeEach(async () => {
      server.sql("TRUNCATE trades, trade_executions, agent_runs, agent_configurations");
      await setAccount({ positions: [], mode: "hedge", revoked: false, allowedAddresses: null, clockOffsetMs: 0 });
    });

    test("counts only open trades in live mode, and uses a trade's quantity if its position_size is null", async () => {
      server.sql(`INSERT INTO trades (id, status, mode, position_size, closed_at) VALUES
      ('a', 'filled', 'live', 0.1, NULL), ('b', 'filled', 'live', 0.2, NULL), ('c', 'partial', 'live', NULL, NULL),
      ('paper', 'filled', 'paper', 9, NULL), ('closed', 'filled', 'live', 9, now()), ('empty', 'filled', 'live', 0, NULL),
      ('rejected', 'rejected', 'live', NULL, NULL), ('cancelled', 'cancelled', 'live', NULL, NULL)`);
      await setAccount({ positions: [long(1.3)] });
      expect(await compare()).toMatchObject({ isLive: true, positions: [{ app: 1.3, verdict: "equal" }], errors: {} });
    });

    test("an order counts as unsettled by its own age, not its trade's, even if the app died before it stored an execution", async () => {
      const old = `now() - interval '${ORDER_UNSETTLED_AFTER_MS} milliseconds'`;
      server.sql(`INSERT INTO trades (id, status, mode, created_at) VALUES
        ('bare', 'placed', 'live', ${old} - interval '1 hour'), ('closing', 'filled', 'live', ${old}),
        ('stuck', 'filled', 'live', ${old}), ('paper', 'placed', 'paper', ${old});
      INSERT INTO trade_executions (trade_id, status, execution_kind, created_at) VALUES
        ('closing', 'filled', 'entry', ${old}), ('closing', 'submitted', 'exit', now()),
        ('stuck', 'partial', 'exit', ${old}), ('paper', 'submitted', 'entry', ${old})`);
      const { unsettled } = await compare();
      expect(unsettled.map(({ tradeId, kind }) => `${tradeId} ${kind}`)).toEqual(["bare entry", "stuck exit"]);
    });

    test.each([
      ["agent_configurations VALUES ('paper', now()), ('live', now() - interval '1 day')", false],
      ["agent_configurations VALUES ('live', now())", true],
      ["agent_runs VALUES ('live', 'stopped'), ('paper', 'running')", false],
      ["agent_runs VALUES ('live', 'paused')", true],
    ])("after INSERT INTO %s, reports live trading (isLive) as %s", async (rows, isLive) => {
      server.sql(`INSERT INTO ${rows}`);
      expect((await compare()).isLive).toBe(isLive);
    });

    test("compares an exchange account in one-way mode with the net of the app's long and short trades", async () => {
      server.sql("INSERT INTO trades (id, side, quantity) VALUES ('a', 'long', 1), ('b', 'short', 3)");
      await setAccount({ mode: "one-way", positions: [short(2)] });
      expect((await compare()).positions).toMatchObject([{ side: "short", app: 2, verdict: "equal" }]);
    });

    test.each([
      ["key", { revoked: true }],
      ["address", { allowedAddresses: ["192.0.2.1"] }],
      ["clock", { clockOffsetMs: 60_000 }],
    ])(
      "reports the cause when the exchange rejects the request because of the client's %s",
      async (rejected, change) => {
        await setAccount(change);
        expect(await compare()).toMatchObject({ rejected });
      },
    );

    test("reports a locked or missing trades table as an error, still reads the exchange, and leaves no Postgres connection open", async () => {
      await setAccount({ positions: [long(1)] });
      const unread = { positions: [{ app: null, exchange: 1, verdict: "unread" }] };
      const sessions = () => server.sql("SELECT count(*) FROM pg_stat_activity WHERE client_port > 0").trim();
      const url = `postgres://postgres@/postgres?host=${server.root}&port=${server.port}`;
      const locker = spawn("psql", ["-qAt", url], { env: { PATH: POSTGRES_PATH } });
      children.push(locker);
      locker.stdin.write("BEGIN; LOCK trades; SELECT 1;\n");
      await once(locker.stdout, "data");
      try {
        expect(await compare()).toMatchObject({ ...unread, errors: { app: expect.stringMatching(/timeout|within/) } });
        await until(() => sessions() === "0", "the end of the blocked query");
      } finally {
        locker.stdin.end();
        await once(locker, "exit");
      }
      server.sql("ALTER TABLE trades RENAME TO gone");
      expect(await compare()).toMatchObject({ ...unread, errors: { app: expect.stringContaining("trades") } });
      server.sql("ALTER TABLE gone RENAME TO trades");
      expect((await compare()).errors).toEqual({});
      await until(() => sessions() === "0", "the end of the connections");
    }, 60_000);

    test("sends only GET requests to the exchange", async () => {
      const { requests } = (await (await fetch(account)).json()) as { requests: object };
      expect(new Set(Object.keys(requests).map((request) => request.split(" ")[0]))).toEqual(new Set(["GET"]));
    });
  },
);
