/** The kill switch's SQL on a real Postgres, with the columns of the app's tables that it uses. */
import { CIRCUIT_BREAKER_KILL_SWITCH_REASON } from "../../runtime/guardian/halt-record";
import {
  TradingAgentConfigMissing,
  createSqlKillSwitchClient,
  type KillSwitchAction,
} from "../../scripts/systems/app/kill-switch";
import { run } from "../../scripts/systems/run";
import { POSTGRES_PATH, postgresMissing, PostgresServer } from "../data/backup/support/postgres-server";
import { describeUnless } from "../systems/terraform/support/terraform";

describeUnless(postgresMissing(), "the kill switch in Postgres", () => {
  const halt = { since: "2026-11-26T03:00:00.000Z", reason: "it's \\ $(bad) :x 金" };
  const marked = { enabled: true, reason: `gvfx-halt ${halt.since}: ${halt.reason}` };
  let server: PostgresServer;
  const query = async (input: string) => {
    const args = ["-XAtq", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-p", String(server.port), "-U", "postgres"];
    const env = { PATH: POSTGRES_PATH, PGPASSWORD: "superuser-secret" };
    return (await run("psql", args, { input, env })).output.split("\n").filter(Boolean);
  };
  const apply = (action: KillSwitchAction) =>
    createSqlKillSwitchClient(() => ({ address: "test", query }))(action, new AbortController().signal);
  const store = (enabled: boolean, reason: string) =>
    query(`TRUNCATE agent_configurations;
      INSERT INTO agent_configurations VALUES ('old', false, NULL, now() - interval '1 day'), ('new', ${enabled}, ${reason}, now())`);

  beforeAll(async () => void (server = await PostgresServer.create()), 60_000);
  afterAll(() => server.destroy());

  test("a missing configuration table or row is an error, and no row is created", async () => {
    await expect(apply({ kind: "enable", halt, overwrite: true })).rejects.toThrow(TradingAgentConfigMissing);
    await query(`CREATE TABLE agent_configurations (id text, kill_switch boolean, kill_switch_reason text, updated_at timestamptz);
      CREATE TABLE trades (status text, mode text, created_at timestamptz)`);
    await expect(apply({ kind: "enable", halt, overwrite: true })).rejects.toThrow(TradingAgentConfigMissing);
    expect(await query("SELECT count(*) FROM agent_configurations")).toEqual(["0"]);
  });

  test.each([
    [false, "NULL", false, marked],
    [true, `'${CIRCUIT_BREAKER_KILL_SWITCH_REASON}'`, false, marked],
    [true, "'own'", false, { enabled: true, reason: "own" }],
    [true, "NULL", false, { enabled: true, reason: null }],
    [true, "'own'", true, marked],
  ])(
    "is set by a halt and restored by a resume (initially enabled: %s, reason: %s, overwrite: %s)",
    async (enabled, reason, overwrite, expected) => {
      await store(enabled, reason);
      expect(await apply({ kind: "enable", halt, overwrite })).toMatchObject(expected);
      const afterResume = expected === marked ? { enabled: false, reason: null } : expected;
      expect(await apply({ kind: "clear" })).toMatchObject(afterResume);
    },
  );

  test("is read together with the pending orders, which include only recent live trades with the status 'placed'", async () => {
    await query(`INSERT INTO trades VALUES ('placed', 'live', now() - interval '60 s'), ('placed', 'paper', now()), ('filled', 'live', now()),
      ('placed', 'live', now() - interval '6 minutes')`);
    expect((await apply({ kind: "read" })).pendingAges).toEqual([expect.closeTo(60, -2)]);
  });
});
