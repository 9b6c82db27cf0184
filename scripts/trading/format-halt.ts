/** Formats the state of a trading halt for the operator. */
import { describeKeyHolders } from "../../contracts/trading";
import { parseKillSwitchReason, type TradingHalt } from "../../runtime/guardian/halt-record";
import { RECONCILE_RUNBOOK_PATH } from "../../runtime/shared/position-comparison";
import { formatTable, pluralize } from "../command/format";
import {
  hasOrdersInFlight,
  judgeGatewayHalt,
  judgeKillSwitchHalt,
  judgeTradingHalt,
  type GatewayHaltState,
  type KillSwitchState,
  type TradingHaltState,
} from "./state";
import { quoteValue } from "../command/plain-text";

const CLOSE_POSITIONS = `Open positions stay open. Close them at the exchange, then follow ${RECONCILE_RUNBOOK_PATH}.`;

function formatHalt({ since, reason }: TradingHalt): string {
  return quoteValue(`since ${since ? `${since.slice(0, 19).replace("T", " ")} UTC` : "an unknown time"}: ${reason}`);
}

export function formatHaltHeadline(state: TradingHaltState): string {
  const detail = state.halt ? ` ${formatHalt(state.halt)}` : ".";
  return {
    halted: `TRADING IS HALTED${detail}`,
    partial: `TRADING IS PARTLY HALTED${detail}`,
    open: "Trading is not halted.",
    unknown: "Whether trading is halted could not be checked.",
  }[judgeTradingHalt(state)];
}

/** Returns a warning about the jobs whose orders the halt cannot stop, unless trading is open. */
export function formatKeyHolderWarning(state: TradingHaltState): string[] {
  if (judgeTradingHalt(state) === "open") return [];
  return describeKeyHolders(state.keyHolders ?? []).map((warning) => `Warning: ${warning}`);
}

/** Lists the halt mechanisms (the gateway, the app's kill switch) that are not confirmed to be blocking orders. */
export function listUnconfirmedHaltMechanisms(state: TradingHaltState): string[] {
  return [
    ...(judgeGatewayHalt(state) === "halted" ? [] : ["the gateway"]),
    ...(judgeKillSwitchHalt(state) === "halted" ? [] : ["the kill switch"]),
  ];
}

function formatGateway({ state, inFlight, error }: GatewayHaltState): string {
  return {
    halted: `refuses orders${inFlight > 0 ? `; ${pluralize(inFlight, "request")} in flight` : ""}`,
    open: "passes orders",
    down: "down; it reads the halt state from Consul when it restarts",
    unknown: `not checked: ${error}`,
  }[state];
}

function formatKillSwitch({ state, reason, inFlight, error }: KillSwitchState): string {
  const cause = parseKillSwitchReason(reason) ? "" : ` (${quoteValue(reason ?? "no reason given")})`;
  return {
    on: `on${cause}${inFlight > 0 ? `; ${pluralize(inFlight, "order")} in flight` : ""}`,
    off: "off",
    unused: "none: the app has no configuration there",
    unknown: `not checked: ${error}`,
  }[state];
}

function formatReport(
  state: TradingHaltState,
  advice: readonly string[],
  headline = formatHaltHeadline(state),
): string {
  const { consul, gateways, killSwitches } = state;
  const rows = [
    ...(consul.error ? [["Consul", `not checked: ${consul.error}`]] : []),
    ...gateways.map((gateway) => [`gateway on ${gateway.node}`, formatGateway(gateway)]),
    ...killSwitches.map((killSwitch) => [`${killSwitch.database} kill switch`, formatKillSwitch(killSwitch)]),
  ];
  return [headline, ...formatTable(rows), ...formatKeyHolderWarning(state), ...advice].join("\n");
}

function adviseOnPartialHalt(state: TradingHaltState): string[] {
  return [
    `Not confirmed: ${listUnconfirmedHaltMechanisms(state).join(" and ")}. Orders may still get through. The guardian completes the halt when it can.`,
    "Fix: repeat `gvfx trading halt` until it exits with 0. To be certain now, disable the API key at the exchange.",
  ];
}

/** Returns advice for a kill switch that is on although no halt is in effect. */
function adviseOnKillSwitch({ killSwitches }: TradingHaltState): string[] {
  const enabled = killSwitches.filter(({ state }) => state === "on");
  return enabled.length > 0 && enabled.every(({ reason }) => !parseKillSwitchReason(reason))
    ? [
        "The app's kill switch was not turned on by `gvfx trading halt`, so `gvfx trading resume` leaves it on.",
        "Fix: turn the kill switch off in the app when it is safe to trade",
      ]
    : ["Not every layer is confirmed to accept orders.", "Fix: gvfx trading resume"];
}

function describeInterruptedOrders({ killSwitches }: TradingHaltState): string[] {
  const count = killSwitches.reduce((sum, { interrupted = 0 }) => sum + interrupted, 0);
  if (count === 0) return [];
  return [
    `The lost node left ${pluralize(count, "order")} without an outcome. The exchange may have executed what the app still lists as "placed".`,
  ];
}

export function formatHaltResult(state: TradingHaltState): string {
  const verdict = judgeTradingHalt(state);
  if (verdict === "partial") return formatReport(state, [...adviseOnPartialHalt(state), CLOSE_POSITIONS]);
  if (verdict !== "halted")
    return formatReport(
      state,
      ["Fix: disable the API key at the exchange, and close the positions there."],
      "TRADING IS NOT HALTED: neither layer could be set.",
    );
  const orders = hasOrdersInFlight(state)
    ? [
        "Requests that were in flight before the halt have not finished, and may still reach the exchange.",
        "Fix: check the exchange's orders, and repeat this command",
      ]
    : ["No order is in flight."];
  if (state.gateways.some(({ inFlight }) => inFlight > 0))
    orders.push("The kill switch stops the requests that still wait in a gateway.");
  return formatReport(state, [
    ...orders,
    ...describeInterruptedOrders(state),
    CLOSE_POSITIONS,
    "To resume: gvfx trading resume",
  ]);
}

export function formatResumeResult(state: TradingHaltState): string {
  return formatReport(state, judgeTradingHalt(state) === "open" ? [] : adviseOnKillSwitch(state));
}

export function formatTradingStatus(state: TradingHaltState): string {
  if (judgeTradingHalt(state) !== "partial") return formatReport(state, describeInterruptedOrders(state));
  const ordered = state.halt !== undefined || judgeGatewayHalt(state) === "halted";
  return formatReport(state, ordered ? adviseOnPartialHalt(state) : adviseOnKillSwitch(state));
}
