/** The observed state of a halt's two layers, and the verdict on it. Pure. */
import type { Halt } from "../../runtime/guardian/halt-record.mjs";
import { EXIT } from "../command/exit-codes";

/** Exit code: a halt is only partly in effect. */
export const EXIT_PARTIAL = 4;

export interface GatewayState {
  readonly node: string;
  /** "down": unreachable, and unhealthy in Consul. It reads the halt from there when it starts. */
  readonly state: "halted" | "open" | "down" | "unknown";
  /** Requests that may open a position. */
  readonly inFlight: number;
  readonly error?: string;
}

export interface KillSwitchState {
  readonly database: string;
  /** "unused": the app has stored no configuration there, as on the platform before the data move. */
  readonly state: "on" | "off" | "unused" | "unknown";
  readonly reason: string | null;
  /** Live orders that the exchange has not answered or filled. */
  readonly inFlight: number;
  /** Live orders whose API was lost with its node. The app does not know whether they reached the exchange. */
  readonly interrupted?: number;
  readonly error?: string;
}

export interface TradingState {
  /** Absent if none was ordered, or its record cannot be read. */
  readonly halt?: Halt;
  /** The record in Consul, which the gateways follow. */
  readonly consul: { readonly state: "halted" | "open" | "unknown"; readonly error?: string };
  readonly gateways: readonly GatewayState[];
  readonly killSwitches: readonly KillSwitchState[];
}

/** "partial": some part stops orders, and another does not or could not be checked. */
export type Verdict = "halted" | "open" | "partial" | "unknown";

function combine(parts: readonly Verdict[]): Verdict {
  if (parts.every((part) => part === "open")) return "open";
  if (parts.every((part) => part === "halted")) return "halted";
  return parts.includes("halted") || parts.includes("partial") ? "partial" : "unknown";
}

export function judgeGateways({ consul, gateways }: TradingState): Verdict {
  return combine(gateways.map(({ state }) => (state === "down" ? consul.state : state)));
}

export function judgeKillSwitches({ killSwitches }: TradingState): Verdict {
  const verdicts = { on: ["halted"], off: ["open"], unknown: ["unknown"], unused: [] } as const;
  return combine(killSwitches.flatMap(({ state }) => verdicts[state]));
}

export function judgeTrading(state: TradingState): Verdict {
  const verdict = combine([judgeGateways(state), judgeKillSwitches(state)]);
  // A halt that is stored, and that no layer shows yet.
  return state.halt && verdict !== "halted" ? "partial" : verdict;
}

/** A request in a gateway does not count: it has either stored its trade, which does, or still has to pass the kill switch. */
export function hasOrdersInFlight({ killSwitches }: TradingState): boolean {
  return killSwitches.some(({ inFlight }) => inFlight > 0);
}

export function haltExitCode(state: TradingState): number {
  const verdict = judgeTrading(state);
  if (verdict === "halted") return hasOrdersInFlight(state) ? EXIT.inconclusive : EXIT.ok;
  return verdict === "partial" ? EXIT_PARTIAL : EXIT.failed;
}

export function resumeExitCode(state: TradingState): number {
  return judgeTrading(state) === "halted" ? EXIT_PARTIAL : statusExitCode(state);
}

export function statusExitCode(state: TradingState): number {
  return { halted: EXIT.ok, open: EXIT.ok, partial: EXIT_PARTIAL, unknown: EXIT.inconclusive }[judgeTrading(state)];
}
