/**
 * Reads and sets the two mechanisms of a trading halt: the gateways and the app's kill switch. A failure is returned as
 * part of the state instead of thrown.
 */
import { Duration } from "../../contracts/units";
import { runHedgedAttempts } from "../command/hedge";
import { TradingAgentConfigMissing, type KillSwitchAction } from "../systems/app/kill-switch";
import { Unreachable } from "../systems/http";
import type { KillSwitchDatabaseAccess, GatewayHaltClient } from "./access";
import type { HaltStore } from "./halt-store";
import type { GatewayHaltState, KillSwitchState } from "./state";
import { firstErrorLine } from "./first-error-line";

/**
 * How long to wait for one way of reaching the kill switch (an API or SQL client) before also trying the next. With
 * five clients, the last one starts after two seconds.
 */
const HEDGE_AFTER = Duration.ms(500);
/** Timeout for reading or setting the kill switch. Longer than SSH's connection timeout for a node that is down. */
const KILL_SWITCH_TIMEOUT = Duration.seconds(20);

export async function readGatewayHaltState(store: HaltStore, gateway: GatewayHaltClient): Promise<GatewayHaltState> {
  const { node, tailnetAddress } = gateway;
  try {
    const { trading, inFlight } = await gateway.read();
    return { node, state: trading, inFlight };
  } catch (error) {
    // A gateway counts as down only if Consul also reports it unhealthy. Users may still reach a gateway that this
    // machine cannot.
    const healthy = error instanceof Unreachable ? await store.listHealthyGateways().catch(() => undefined) : undefined;
    const isDown = healthy !== undefined && !healthy.includes(tailnetAddress);
    return { node, state: isDown ? "down" : "unknown", inFlight: 0, error: firstErrorLine(error) };
  }
}

/**
 * Reads, enables or clears a database's kill switch, and returns its state.
 * @param interruptedAfter age from which a pending order counts as interrupted instead of in flight.
 * @default never
 */
export async function runKillSwitchAction(
  { name: database, clients }: KillSwitchDatabaseAccess,
  action: KillSwitchAction,
  interruptedAfter?: Duration | Promise<Duration | undefined>,
): Promise<KillSwitchState> {
  const deadline = AbortSignal.timeout(KILL_SWITCH_TIMEOUT.milliseconds);
  const attempts = clients.map(
    (client) => (signal: AbortSignal) => client(action, AbortSignal.any([signal, deadline])),
  );
  try {
    const { enabled, reason, pendingAges } = await runHedgedAttempts(attempts, HEDGE_AFTER.milliseconds);
    const limit = (await interruptedAfter)?.seconds ?? Infinity;
    const interrupted = pendingAges.filter((age) => age >= limit).length;
    const orders = { inFlight: pendingAges.length - interrupted, ...(interrupted > 0 && { interrupted }) };
    return { database, state: enabled ? "on" : "off", reason, ...orders };
  } catch (failure) {
    const errors: unknown[] = (failure as AggregateError).errors;
    if (errors.some((error) => error instanceof TradingAgentConfigMissing))
      return { database, state: "unused", reason: null, inFlight: 0 };
    return {
      database,
      state: "unknown",
      reason: null,
      inFlight: 0,
      error: [...new Set(errors.map(firstErrorLine))].join("; "),
    };
  }
}
