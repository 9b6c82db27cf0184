/** Reads the legacy app's pending orders, and enables its kill switch, with psql on the legacy host. */
import { APP_TRADING_STATE_SQL, type AppTradingState } from "../../../contracts/positions";
import { createSqlKillSwitchClient, TradingAgentConfigMissing } from "../../../scripts/systems/app/kill-switch";
import { buildSqlQueryScript } from "../../../scripts/systems/legacy/psql";
import { createCheckoutScriptRunner, type ScriptRunner } from "../../../scripts/systems/legacy/shell";
import type { LegacyTradeStore } from "../clients";
import { allowInDryRun } from "../../../scripts/command/write-guard";

/**
 * SQL that maps the id of each trade with unfinished executions to whether all of those executions have an exchange
 * order id.
 */
const ORDER_IDS_SQL = `
SELECT coalesce(jsonb_object_agg(trade_id, known), '{}') FROM (
  SELECT trade_id, bool_and(coalesce(exchange_order_id, '') <> '') AS known FROM trade_executions
  WHERE status IN ('submitted', 'partial') GROUP BY 1
) unfinished`;

interface TradeStoreOptions {
  readonly checkout: string;
  /** Returns whether the app stores its trades in Postgres. Otherwise it has no trading agents, and cannot trade. */
  readonly isUsed: () => Promise<boolean>;
  /** Returns the current TIMESCALE_URL from the legacy host's env files. A data move and its undo change it. */
  readonly currentUrl: () => Promise<string | undefined>;
  /** Runs a script on the legacy host. */
  readonly run: ScriptRunner;
  readonly signal: AbortSignal;
}

export function createLegacyTradeStore({
  checkout,
  isUsed,
  currentUrl,
  run,
  signal,
}: TradeStoreOptions): LegacyTradeStore {
  const query = async (sql: string, url?: string): Promise<readonly string[]> =>
    createCheckoutScriptRunner(run, checkout)(buildSqlQueryScript(url ?? (await currentUrl()) ?? "", sql));
  return {
    async pendingOrders() {
      if (!(await isUsed())) return [];
      const [books, ids] = await allowInDryRun("read", () =>
        query(`BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;${APP_TRADING_STATE_SQL};${ORDER_IDS_SQL};`),
      );
      const hasOrderId = JSON.parse(ids) as Readonly<Record<string, boolean>>;
      return (JSON.parse(books) as AppTradingState).orders.map((order) => ({
        ...order,
        stage: !(order.tradeId in hasOrderId) ? "unsent" : hasOrderId[order.tradeId] ? "accepted" : "unanswered",
      }));
    },
    async enableKillSwitch(halt, url) {
      if (!(await isUsed())) return;
      const client = createSqlKillSwitchClient(() => ({ address: "TIMESCALE_URL", query: (sql) => query(sql, url) }));
      await client({ kind: "enable", halt, overwrite: false }, signal).catch((error: Error) => {
        if (error instanceof TradingAgentConfigMissing) return;
        throw new Error(
          `the kill switch could not be enabled in ${url ? "the platform's" : "legacy's"} Postgres (${error.message}), ` +
            `so the app could trade with outdated trade records. Fix: check that database, and repeat this command`,
        );
      });
    },
  };
}
