/**
 * Types for the observed state of a trading halt at the gateways and the kill switch, and pure functions that derive
 * verdicts and exit codes from it.
 */
import type { TradingHalt } from "../../runtime/guardian/halt-record";
import { EXIT_CODE } from "../command/exit-codes";

/** Exit code: a halt is only partly in effect. */
const EXIT_PARTIAL_HALT = 4;

export interface GatewayHaltState {
  readonly node: string;
  /**
   * "down" means unreachable and also unhealthy in Consul. Such a gateway reads the halt from Consul when it restarts.
   */
  readonly state: "halted" | "open" | "down" | "unknown";
  /** Number of requests in flight that may open a position. */
  readonly inFlight: number;
  readonly error?: string;
}

export interface KillSwitchState {
  readonly database: string;
  /**
   * State of the kill switch. "unused" means that the database holds no app configuration, like the platform's database
   * before the data is moved to it.
   */
  readonly state: "on" | "off" | "unused" | "unknown";
  readonly reason: string | null;
  /** Number of live orders that the exchange has not acknowledged or filled. */
  readonly inFlight: number;
  /**
   * Number of live orders whose API allocation was lost with its node. The app does not know whether they reached the
   * exchange.
   */
  readonly interrupted?: number;
  readonly error?: string;
}

export interface TradingHaltState {
  /** The halt in effect. Absent if no halt was requested, or its record cannot be read. */
  readonly halt?: TradingHalt;
  /**
   * The state of the trading halt as recorded in Consul. The gateways watch this record to decide whether to block
   * orders.
   */
  readonly consul: { readonly state: "halted" | "open" | "unknown"; readonly error?: string };
  readonly gateways: readonly GatewayHaltState[];
  readonly killSwitches: readonly KillSwitchState[];
  /** The operator's jobs that hold the exchange's key, whose orders a halt cannot stop. Absent if there is none. */
  readonly keyHolders?: readonly string[];
}

/**
 * Overall state of trading. "partial" means that one component stops orders, while another does not or could not be
 * checked.
 */
type HaltVerdict = "halted" | "open" | "partial" | "unknown";

function combineVerdicts(parts: readonly HaltVerdict[]): HaltVerdict {
  if (parts.every((part) => part === "open")) return "open";
  if (parts.every((part) => part === "halted")) return "halted";
  return parts.includes("halted") || parts.includes("partial") ? "partial" : "unknown";
}

export function judgeGatewayHalt({ consul, gateways }: TradingHaltState): HaltVerdict {
  return combineVerdicts(gateways.map(({ state }) => (state === "down" ? consul.state : state)));
}

export function judgeKillSwitchHalt({ killSwitches }: TradingHaltState): HaltVerdict {
  const verdicts = { on: ["halted"], off: ["open"], unknown: ["unknown"], unused: [] } as const;
  return combineVerdicts(killSwitches.flatMap(({ state }) => verdicts[state]));
}

export function judgeTradingHalt(state: TradingHaltState): HaltVerdict {
  const verdict = combineVerdicts([judgeGatewayHalt(state), judgeKillSwitchHalt(state)]);
  // A recorded halt counts as partial until both the gateways and the kill switches enforce it.
  return state.halt && verdict !== "halted" ? "partial" : verdict;
}

/**
 * Returns whether any database has orders in flight. Requests in flight at the gateways are ignored: each has either
 * created a trade row, which is counted, or has yet to reach the app's kill switch check.
 */
export function hasOrdersInFlight({ killSwitches }: TradingHaltState): boolean {
  return killSwitches.some(({ inFlight }) => inFlight > 0);
}

export function haltExitCode(state: TradingHaltState): number {
  const verdict = judgeTradingHalt(state);
  if (verdict === "halted") return hasOrdersInFlight(state) ? EXIT_CODE.inconclusive : EXIT_CODE.ok;
  return verdict === "partial" ? EXIT_PARTIAL_HALT : EXIT_CODE.failed;
}

export function resumeExitCode(state: TradingHaltState): number {
  return judgeTradingHalt(state) === "halted" ? EXIT_PARTIAL_HALT : statusExitCode(state);
}

export function statusExitCode(state: TradingHaltState): number {
  return { halted: EXIT_CODE.ok, open: EXIT_CODE.ok, partial: EXIT_PARTIAL_HALT, unknown: EXIT_CODE.inconclusive }[
    judgeTradingHalt(state)
  ];
}
