/** Two clients for the app's kill switch: through its API, and directly in its database, for when no API runs. */
import { z } from "zod";
import { SERVED_BY_HEADER } from "../../../constructs/gateway/haproxy";
import { TRADING_AGENT_CONFIG_ROUTE } from "../../../contracts/trading";
import { Duration } from "../../../contracts/units";
import {
  CIRCUIT_BREAKER_KILL_SWITCH_REASON,
  PLACEHOLDER_TRADING_AGENT_CONFIG_ID,
  formatKillSwitchReason,
  KILL_SWITCH_API_PATH,
  parseKillSwitchReason,
  isKillSwitchLatched,
  KILL_SWITCH_REASON_PREFIX,
  type TradingHalt,
  type KillSwitch,
} from "../../../runtime/guardian/halt-record";
import { requireJson } from "../http";
import type { SqlDatabase } from "../legacy/psql";
import type { CutoverSide } from "../sides";
import { sendAppRequest } from "./request";

interface KillSwitchWithPendingOrders extends KillSwitch {
  /**
   * Age in seconds of each live order that the exchange has not answered yet. This includes every order that is being
   * sent, because the app stores a trade as "placed" before its last check of the kill switch, and updates that status
   * only after the exchange responds.
   */
  readonly pendingAges: readonly number[];
}

export type KillSwitchAction =
  | { readonly kind: "read" }
  /**
   * Turns the kill switch on. If it is already held on for another reason, that reason is kept unless `overwrite` is
   * set.
   */
  | { readonly kind: "enable"; readonly halt: TradingHalt; readonly overwrite: boolean }
  /** Turns the kill switch off, but only if a trading halt turned it on. */
  | { readonly kind: "clear" };

/**
 * Applies an action to the kill switch.
 * @returns the stored state after the action
 * @throws TradingAgentConfigMissing, or Error if that state is unknown
 */
export type KillSwitchClient = (action: KillSwitchAction, signal: AbortSignal) => Promise<KillSwitchWithPendingOrders>;

/**
 * Thrown when the database has no trading agent configuration. The app then defaults to a disabled agent in paper mode.
 */
export class TradingAgentConfigMissing extends Error {}

/**
 * Maximum age of a pending order: Bun's request to the exchange times out after five minutes. An older "placed" trade
 * was left by an API that crashed.
 */
const ORDER_LIFETIME = Duration.minutes(5);
/**
 * Timeouts of kill switch requests. The response timeout exceeds the 4 s that the app may take to read its
 * configuration.
 */
const TIMEOUTS = { connectTimeout: Duration.seconds(3), responseTimeout: Duration.seconds(6) };

export const tradingAgentConfigSchema = z.object({
  id: z.string(),
  kill_switch: z.boolean(),
  kill_switch_reason: z.string().nullish(),
});
const tradesSchema = z.object({ data: z.array(z.object({ created_at: z.string() })) });
const readingSchema = z.object({
  enabled: z.boolean(),
  reason: z.string().nullable(),
  pendingAges: z.array(z.number()),
});

/**
 * Creates a kill switch client that uses the app's API.
 * @param side the deployment (legacy or Nomad) that must respond, if `address` is a gateway.
 * @default any
 */
export function createApiKillSwitchClient(
  address: string,
  token: () => Promise<string | undefined>,
  side?: CutoverSide,
): KillSwitchClient {
  return async (action, signal) => {
    const options = { token: await token(), headers: { "x-ops-role": "operator", "x-actor": "gvfx" }, signal };
    const send = async (path: string, body?: object): Promise<unknown> => {
      const response = await sendAppRequest(`${address}${path}`, { ...options, ...TIMEOUTS, body });
      const result = requireJson(response, `the API at ${address}`);
      if (side && response.headers[SERVED_BY_HEADER] !== side)
        throw new Error(`${address} does not route requests to ${side}'s API`);
      return result;
    };
    // Read the kill switch from the trading agent's configuration, because a database failure is detectable there: the
    // app returns PLACEHOLDER_TRADING_AGENT_CONFIG_ID. The kill switch's own GET route would report that failure as "off".
    const read = async (): Promise<KillSwitch> => {
      const config = tradingAgentConfigSchema.parse(await send(TRADING_AGENT_CONFIG_ROUTE));
      if (config.id === PLACEHOLDER_TRADING_AGENT_CONFIG_ID)
        throw new Error(`the API at ${address} cannot read its database`);
      return { enabled: config.kill_switch, reason: config.kill_switch_reason ?? null };
    };
    const before = await read();
    if (action.kind === "enable" && (action.overwrite || !isKillSwitchLatched(before)))
      await send(KILL_SWITCH_API_PATH, { enabled: true, reason: formatKillSwitchReason(action.halt) });
    if (action.kind === "clear" && parseKillSwitchReason(before.reason))
      await send(KILL_SWITCH_API_PATH, { enabled: false });
    const { data } = tradesSchema.parse(await send("/trades?status=placed&mode=live&page_size=100"));
    const ages = data.map(({ created_at }) => (Date.now() - Date.parse(created_at)) / 1_000 || 0);
    // Read the kill switch again after listing the trades. A database failure makes the trade list look empty, whereas
    // reading the kill switch throws.
    const after = await read();
    return { ...after, pendingAges: ages.filter((age) => age < ORDER_LIFETIME.seconds) };
  };
}

/**
 * Creates a kill switch client that uses the app's database. It never inserts a trading agent configuration row,
 * because the data migration requires the platform's database to be empty.
 */
export function createSqlKillSwitchClient(open: (signal: AbortSignal) => SqlDatabase): KillSwitchClient {
  return async (action, signal) => {
    const database = open(signal);
    const [row] = await database.query(killSwitchSql(action));
    if (row === undefined) throw new TradingAgentConfigMissing(`${database.address} has no configuration of the app`);
    return readingSchema.parse(JSON.parse(row));
  };
}

/**
 * Returns a psql script that applies the action to the newest configuration row, which the app uses, and reads it back.
 * It is one script because each SSH connection takes up to a second.
 */
function killSwitchSql(action: KillSwitchAction): string {
  const newest = "FROM agent_configurations ORDER BY updated_at DESC LIMIT 1";
  const update = (values: string, condition: string): string =>
    `UPDATE agent_configurations SET (kill_switch, kill_switch_reason) = (${values}), updated_at = greatest(now(), updated_at)
WHERE id = (SELECT id ${newest}) AND (${condition});`;
  const change =
    action.kind === "enable"
      ? update(
          `true, ${sqlTextExpression(formatKillSwitchReason(action.halt))}`,
          `${action.overwrite} OR NOT kill_switch OR kill_switch_reason = '${CIRCUIT_BREAKER_KILL_SWITCH_REASON}'`,
        )
      : action.kind === "clear"
        ? update("false, NULL", `starts_with(kill_switch_reason, '${KILL_SWITCH_REASON_PREFIX}')`)
        : "";
  return `SET lock_timeout = '5s';
SELECT to_regclass('agent_configurations') IS NOT NULL AS present \\gset
\\if :present
${change}
SELECT json_build_object('enabled', kill_switch, 'reason', kill_switch_reason, 'pendingAges', ARRAY(
  SELECT extract(epoch FROM now() - created_at) FROM trades
  WHERE status = 'placed' AND mode = 'live' AND created_at > now() - interval '${ORDER_LIFETIME.seconds} s'
)) ${newest};
\\endif`;
}

/**
 * Returns a SQL expression for a string, hex-encoded so that it passes safely through a here-document and psql's
 * parser.
 */
const sqlTextExpression = (text: string): string =>
  `convert_from(decode('${Buffer.from(text).toString("hex")}', 'hex'), 'UTF8')`;
