/** The repairs of docs/runbooks/reconcile.md, from its text, on real Postgres. The tables have the app's columns that they use. */
import { readFileSync } from "node:fs";
import { APP_TRADING_STATE_SQL, type AppTradingState } from "../../contracts/positions";
import { postgresMissing, PostgresServer } from "../data/backup/support/postgres-server";
import { describeUnless } from "../systems/terraform/support/terraform";

const SCHEMA = `
CREATE TABLE agent_configurations (mode text, updated_at timestamptz);
CREATE TABLE agent_runs (mode text, status text);
CREATE TABLE trades (id text PRIMARY KEY, instrument text DEFAULT 'BTC-USDT', side text DEFAULT 'long', quantity float8 DEFAULT 1,
  status text, mode text DEFAULT 'live', position_size float8, avg_fill_price float8, pnl float8, closed_at timestamptz,
  client_order_id text, created_at timestamptz DEFAULT now(), updated_at timestamptz);
CREATE TABLE trade_executions (id text DEFAULT gen_random_uuid(), trade_id text DEFAULT 't', execution_kind text, status text,
  execution_mode text DEFAULT 'live', requested_quantity float8, filled_quantity float8, average_price float8, client_order_id text,
  status_reason text, reconciliation_status text, created_at timestamptz DEFAULT clock_timestamp(), updated_at timestamptz)`;
const PAGE = readFileSync("docs/runbooks/reconcile.md", "utf8");

function fillIn(title: string, figures: Record<string, string | number> = {}): string {
  const sql = new RegExp(`### ${title}\n[^]*?\`\`\`sql\n([^\`]+)`).exec(PAGE)![1];
  const values = Object.entries({ TRADE_ID: "t", FILL_PRICE: 2, REALIZED_PNL: -1, ...figures });
  return values.reduce((text, [name, value]) => text.replaceAll(name, String(value)), sql);
}
const entry = (FILLED_SIZE: number): string => fillIn("Record an entry", { FILLED_SIZE });
const close = (REMAINING_SIZE: number): string => fillIn("Record a close", { REMAINING_SIZE });
const CANCEL = fillIn("Cancel an order");

describeUnless(postgresMissing(), "the repair SQL in the order reconciliation runbook", () => {
  let server: PostgresServer;
  beforeAll(async () => {
    server = await PostgresServer.create();
    server.sql(SCHEMA);
  }, 120_000);
  afterAll(() => server.destroy());

  /** Returns the open size, and the orders in the notation of the cases. */
  function readState(): string {
    const { positions, orders }: AppTradingState = JSON.parse(server.sql(APP_TRADING_STATE_SQL));
    const list =
      "string_agg(format('%s %s %s/%s', execution_kind, status, filled_quantity, requested_quantity), ', ' ORDER BY created_at)";
    return `${positions[0]?.size ?? 0}${orders.length > 0 ? " unsettled" : ""}: ${server.sql(`SELECT ${list} FROM trade_executions`)}`.trim();
  }

  // A trade is its status and recorded size. An order is its kind, status, and filled/requested quantity.
  test.each<[string, string, string, string[], string]>([
    [
      "completes an entry that the app recorded in part",
      "partial 0.3",
      "entry partial 0.3/1",
      [entry(1)],
      "1: entry filled 1/1",
    ],
    [
      "settles an entry whose rest was cancelled",
      "partial NULL",
      "entry partial 0/1",
      [entry(0.3)],
      "0.3: entry cancelled 0.3/1",
    ],
    [
      "records a fill just before the app's cancellation",
      "cancelled 0",
      "entry cancelled 0/1",
      [entry(0.4)],
      "0.4: entry cancelled 0.4/1",
    ],
    [
      "reopens a trade that the app rejected for a cancelled rest",
      "rejected 0.3",
      "entry failed 0.3/1",
      [entry(0.3)],
      "0.3: entry cancelled 0.3/1",
    ],
    ["records an entry whose order the app never stored", "placed NULL", "", [entry(0.5)], "0.5:"],
    [
      "reopens a trade whose entry grew after its close",
      "partial 0",
      "entry partial 0.3/1, exit filled 0.3/0.3",
      [entry(1)],
      "0.7: entry filled 1/1, exit filled 0.3/0.3",
    ],
    [
      "keeps a trade closed whose entry was unsettled",
      "partial 0",
      "entry partial 0/1, exit filled 1/1",
      [entry(1)],
      "0: entry filled 1/1, exit filled 1/1",
    ],
    [
      "settles an entry after a reconciled close",
      "filled 1",
      "entry partial 0/1, exit filled 1/1",
      [entry(1)],
      "0: entry filled 1/1, exit filled 1/1",
    ],
    [
      "records only the filled part of a close",
      "filled 1",
      "entry filled 1/1, exit partial 0/1",
      [close(0.6)],
      "0.6: entry filled 1/1, exit cancelled 0.4/1",
    ],
    [
      "completes a close that the app recorded in part",
      "filled 0.6",
      "entry filled 1/1, exit partial 0.4/1",
      [close(0)],
      "0: entry filled 1/1, exit filled 1/1",
    ],
    [
      "fills the older of two closes first",
      "filled 0.9",
      "entry filled 1/1, exit filled 0.1/0.1, exit partial 0/0.9, exit submitted 0/0.9",
      [close(0)],
      "0: entry filled 1/1, exit filled 0.1/0.1, exit filled 0.9/0.9, exit cancelled 0/0.9",
    ],
    [
      "closes a trade whose entry the app cancelled in part",
      "partial 0.3",
      "entry cancelled 0.3/1",
      [close(0)],
      "0: entry cancelled 0.3/1",
    ],
    [
      "settles an entry and its close in turn",
      "partial 1",
      "entry partial 0/1, exit partial 0/1",
      [entry(0.5), close(0)],
      "0: entry cancelled 0.5/1, exit cancelled 0.5/1",
    ],
    ["cancels an entry without a fill", "partial NULL", "entry partial 0/1", [CANCEL], "0: entry cancelled 0/1"],
    [
      "cancels an entry and a close that both never filled",
      "partial 1",
      "entry partial 0/1, exit partial 0/1",
      [CANCEL],
      "0: entry cancelled 0/1, exit cancelled 0/1",
    ],
    [
      "keeps a trade open whose close is cancelled",
      "partial 0.3",
      "entry cancelled 0.3/1, exit submitted 0/0.3",
      [CANCEL],
      "0.3: entry cancelled 0.3/1, exit cancelled 0/0.3",
    ],
    [
      "refuses to cancel an order that has a fill",
      "partial 0.3",
      "entry partial 0.3/1",
      [CANCEL],
      "0.3 unsettled: entry partial 0.3/1",
    ],
    [
      "refuses a close before the entry is settled",
      "partial 0.3",
      "entry partial 0.3/1",
      [close(0)],
      "0.3 unsettled: entry partial 0.3/1",
    ],
    [
      "refuses a fill above the order's quantity",
      "partial 0.3",
      "entry partial 0.3/1",
      [entry(2)],
      "0.3 unsettled: entry partial 0.3/1",
    ],
    [
      "refuses a remainder above the entry's fill",
      "filled 0.3",
      "entry cancelled 0.3/1",
      [close(0.5)],
      "0.3: entry cancelled 0.3/1",
    ],
    [
      "does not reopen a trade that was closed by hand",
      "filled 1",
      "entry filled 1/1",
      [close(0), entry(1)],
      "0: entry filled 1/1",
    ],
  ])("%s, and is idempotent", (_, trade, orders, statements, expected) => {
    const [status, size] = trade.split(" ");
    server.sql(`TRUNCATE trades, trade_executions;
      INSERT INTO trades (id, status, position_size, closed_at) VALUES ('t', '${status}', ${size}, CASE WHEN '${trade}' = 'partial 0' THEN now() END)`);
    for (const [, ...values] of orders.matchAll(/(\w+) (\w+) ([\d.]+)\/([\d.]+)/g))
      server.sql(
        `INSERT INTO trade_executions (execution_kind, status, filled_quantity, requested_quantity) VALUES ('${values.join("', '")}')`,
      );
    for (let pass = 0; pass < 2; pass++) {
      for (const sql of statements) server.sql(sql);
      expect(readState()).toBe(expected);
    }
  });

  test("adds only one trade for an exchange order when run repeatedly, and updates its filled size", () => {
    server.sql("TRUNCATE trades, trade_executions");
    for (const FILLED_SIZE of [0.3, 1, 1])
      server.sql(fillIn("Add a trade", { ORDER_ID: 7, SYMBOL: "BTC-USDT", SIDE: "long", FILLED_SIZE }));
    expect(readState()).toBe("1:");
  });
});
