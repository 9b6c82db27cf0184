/**
 * Halts trading before the API starts on restored data, because the kill switch and orders have reverted to the
 * recovery point.
 */
import { Duration } from "../../../../contracts/units";
import { UserError } from "../../../command/errors";
import type { Connection } from "../../../systems/connection";
import { createSqlOnlyKillSwitchDatabase, createTradingHaltClients } from "../../../trading/access";
import { haltTrading } from "../../../trading/operations";
import { judgeGatewayHalt, type TradingHaltState } from "../../../trading/state";

const HALT_REASON = "restored from a backup; reconcile with the exchange";

/**
 * Halts trading without waiting for orders. No API is running, so a "placed" trade in the restored data is not in
 * flight.
 */
export function haltRestoredApp(connection: Connection, now: Date): Promise<TradingHaltState> {
  const access = {
    ...createTradingHaltClients(connection),
    listDatabases: () => [createSqlOnlyKillSwitchDatabase(connection)],
  };
  const options = { wait: Duration.seconds(0), say: () => undefined };
  return haltTrading(access, { since: now.toISOString(), reason: HALT_REASON }, options);
}

/**
 * Checks that trading is halted by both the kill switch and the gateways.
 * @param withoutGateways accept the kill switch alone, for example when Consul is down
 * @throws UserError if the halt is incomplete
 */
export function requireTradingHalted(state: TradingHaltState, withoutGateways: boolean, gvfx: string): void {
  const open = state.killSwitches.find(({ state: value }) => value !== "on" && value !== "unused");
  if (open)
    throw new UserError(
      `the kill switch could not be set in the restored database (${open.error ?? "it is still off"}). ` +
        `The API was not started, because it could trade before you have reconciled.\nFix: ${gvfx} why gvfx-postgres, then repeat this command`,
    );
  if (withoutGateways || judgeGatewayHalt(state) === "halted") return;
  const reasons = [state.consul, ...state.gateways].flatMap(({ error }) => error ?? []);
  throw new UserError(
    `the trading halt could not be confirmed at the gateways (${reasons.join("; ") || "they still forward orders"}). The API was not started.\n` +
      `Fix: check ${gvfx} trading status, then repeat this command; or add --yes to rely on the kill switch, which is set`,
  );
}
