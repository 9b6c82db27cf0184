/** States of a halt, for tests whose subject only consumes them. */
import type { TradingHaltState } from "../../../scripts/trading/state";

export const HALTED: TradingHaltState = {
  halt: { since: "2026-11-26T03:00:00.000Z", reason: "bad fills" },
  consul: { state: "halted" },
  gateways: [{ node: "server-1", state: "halted", inFlight: 0 }],
  killSwitches: [{ database: "platform", state: "on", reason: null, inFlight: 0 }],
};

export const WITHOUT_KILL_SWITCH: TradingHaltState = {
  ...HALTED,
  killSwitches: [{ database: "platform", state: "unknown", reason: null, inFlight: 0, error: "SSH failed" }],
};

export const WITHOUT_GATEWAYS: TradingHaltState = {
  ...HALTED,
  consul: { state: "unknown", error: "no leader" },
  gateways: [{ node: "server-1", state: "open", inFlight: 0 }],
};
