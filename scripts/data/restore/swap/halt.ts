/**
 * Halts trading during a restore, because restored data has an outdated kill switch and outdated orders. The halt is
 * stored in Consul before the volumes are replaced, and in the restored database before the API starts.
 */
import { Duration } from "../../../../contracts/units";
import { RECONCILE_RUNBOOK_PATH } from "../../../../runtime/shared/position-comparison";
import { UserError } from "../../../command/errors";
import { errorMessage } from "../../../command/format";
import type { Connection } from "../../../systems/connection";
import { createDirectSqlKillSwitchAccess, createTradingHaltClients } from "../../../trading/access";
import { createConsulHaltStore } from "../../../trading/halt-store";
import { haltTrading } from "../../../trading/operations";
import { judgeGatewayHalt, type TradingHaltState } from "../../../trading/state";

const HALT_REASON = "restored from a backup; reconcile with the exchange";

/** Returns the notice, printed last by `gvfx data restore --start`, that trading is halted and how to resume it. */
export const formatTradingHaltedNotice = (gvfx: string): string[] => [
  "Trading is halted, because the restored data may lack orders that the exchange has.",
  `Reconcile with the exchange (${RECONCILE_RUNBOOK_PATH}), and then resume: ${gvfx} trading resume`,
];

/**
 * Stores a trading halt in Consul. The gateways then refuse orders. If an API, such as the legacy host's, uses the
 * restored data before `gvfx data restore --start`, the guardian turns on its kill switch. A failure is not thrown,
 * because a restore must also work while Consul is down.
 * @returns a warning if the halt could not be stored
 */
export function storeTradingHaltInConsul(
  connection: Pick<Connection, "env" | "consul">,
  now: Date,
): Promise<string | undefined> {
  const wanted = { state: "halted", since: now.toISOString(), reason: HALT_REASON } as const;
  return createConsulHaltStore(connection)
    .update((record) => (record?.state === "halted" ? record : wanted))
    .then(
      () => undefined,
      (error: unknown) =>
        `Warning: the trading halt could not be stored in Consul (${errorMessage(error)}). Start no API before --start, which halts trading.`,
    );
}

/**
 * Halts trading after a restore. Does not wait for in-flight orders: no API is running, so none is being sent, even if
 * the restored data has trades with the status "placed".
 */
export function haltTradingAfterRestore(connection: Connection, now: Date): Promise<TradingHaltState> {
  const access = {
    ...createTradingHaltClients(connection),
    listDatabases: () => [createDirectSqlKillSwitchAccess(connection)],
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
        `The API was not started, because it could trade before you have reconciled its orders with the exchange.\nFix: ${gvfx} why gvfx-postgres, then repeat this command`,
    );
  if (withoutGateways || judgeGatewayHalt(state) === "halted") return;
  const reasons = [state.consul, ...state.gateways].flatMap(({ error }) => error ?? []);
  throw new UserError(
    `the trading halt could not be confirmed at the gateways (${reasons.join("; ") || "they still forward orders"}). The API was not started.\n` +
      `Fix: check ${gvfx} trading status, then repeat this command; or add --yes to rely on the kill switch, which is set`,
  );
}
