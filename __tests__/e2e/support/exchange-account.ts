/** Changes the account of the lab's exchange double, and compares it with the app's books. */
import { APP_TRADING_STATE_SQL, type AppTradingState } from "../../../contracts/positions";
import { APP_DATABASE } from "../../../constructs/jobs/postgres";
import type { AccountReport } from "../../../lab/doubles/exchange/account";
import type { AccountChanges, ApiKey } from "../../../lab/doubles/exchange/account-switches";
import { comparePositions } from "../../../runtime/shared/position-comparison";
import { request } from "../../../scripts/systems/http";
import { buildPostgresContainerIdCommand } from "../../../scripts/systems/platform-postgres";
import { environment, eventually, inMachine } from "./lab-fixture";

const ACCOUNT = "http://127.0.0.1:18080/lab/account";

/** Queries the app's database without Nomad, whose address is lost with the data node. */
export async function queryPostgres(node: string, sql: string): Promise<string> {
  const findServer = buildPostgresContainerIdCommand({ ...environment, dataPlane: { ...environment.dataPlane, node } });
  const script = `docker exec $(${findServer}) psql -U postgres -d ${APP_DATABASE} -XAtqc "$0"`;
  return (await inMachine(node, "sh", "-c", script, sql)).output.trim();
}

export async function changeAccount(changes: AccountChanges): Promise<void> {
  expect(await request(ACCOUNT, { method: "PUT", body: JSON.stringify(changes) })).toMatchObject({ status: 200 });
}

/** Creates a key at the exchange. Runs inside its container, because not every lab publishes its port. */
export async function addExchangeKey(key: ApiKey): Promise<void> {
  const init = JSON.stringify({ method: "POST", body: JSON.stringify(key) });
  const script = `process.exit((await fetch("http://127.0.0.1:8080/lab/keys", ${init})).ok ? 0 : 1)`;
  await inMachine("exchange", "bun", "-e", script);
}

/** Asserts that the app has open positions, and that they are the exchange's. No order may be in flight. */
export async function expectEqualBooks(dataNode = environment.dataPlane.node): Promise<void> {
  const books: AppTradingState = JSON.parse(await queryPostgres(dataNode, APP_TRADING_STATE_SQL));
  const { positions }: AccountReport = JSON.parse((await request(ACCOUNT)).text);
  const exchange = { positions, isOneWay: false };
  const compared = comparePositions({ hasKey: true, at: Date.now(), app: [books, books], exchange }).positions;
  expect(compared).not.toEqual([]);
  expect([compared.filter(({ verdict }) => verdict !== "equal"), books.orders]).toEqual([[], []]);
}

/**
 * Closes every position on both sides, and cancels the app's unfinished orders. A test that rewinds the trades, or
 * interrupts an order, calls this while no orders are sent.
 */
export async function flattenBooks(dataNode = environment.dataPlane.node): Promise<void> {
  await eventually(60, async () => {
    await queryPostgres(
      dataNode,
      `UPDATE trade_executions SET status = 'cancelled', reconciliation_status = 'ok'
        WHERE status IN ('submitted', 'partial');
      UPDATE trades SET status = 'cancelled' WHERE status = 'placed';
      UPDATE trades SET position_size = 0, closed_at = now() WHERE status IN ('partial', 'filled') AND closed_at IS NULL`,
    );
  });
  await changeAccount({ positions: [] });
}
