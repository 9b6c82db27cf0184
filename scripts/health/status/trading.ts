/** Evaluates and formats the trading halt's state and the automated trading agent's runs for `gvfx status`. */
import { judgeTradingHalt, type TradingHaltState } from "../../trading/state";
import { formatHaltHeadline, formatKeyHolderWarning, listUnconfirmedHaltMechanisms } from "../../trading/format-halt";
import type { StatusProblem } from "./report";
import { describeTradingAgentRun } from "../../../runtime/guardian/agent-runs";
import type { TradingAgentStatus } from "../../trading/agent";
import { quoteValue } from "../../command/plain-text";

export function findTradingHaltProblems(trading: TradingHaltState | undefined): StatusProblem[] {
  if (!trading?.halt || judgeTradingHalt(trading) === "halted") return [];
  const what = `the trading halt is incomplete; not confirmed: ${listUnconfirmedHaltMechanisms(trading).join(" and ")}`;
  return [{ what, help: "gvfx trading halt" }];
}

export function formatTradingHalt(trading: TradingHaltState | undefined): string[] {
  return trading && ["halted", "partial"].includes(judgeTradingHalt(trading))
    ? [formatHaltHeadline(trading), ...formatKeyHolderWarning(trading)]
    : [];
}

/** Returns a problem for each trading agent run that the app paused. A run that an operator paused is not a problem. */
export function findTradingAgentProblems(agent: TradingAgentStatus = { runs: [] }): {
  problems: StatusProblem[];
  unchecked: string[];
} {
  if ("error" in agent) return { problems: [], unchecked: [agent.error] };
  const listPauses = (by: string): StatusProblem[] =>
    agent.runs
      .filter(({ pause }) => pause?.by === by)
      .map((run) => ({
        what: `the agent's ${describeTradingAgentRun(run)}`,
        help: run.resume!,
        pages: [`agent:${run.id}`],
        isQuoted: true,
      }));
  return { problems: listPauses("app"), unchecked: listPauses("unknown").map(({ what }) => what) };
}

export function formatTradingAgentSection(agent: TradingAgentStatus | undefined): string[] {
  if (!agent || "error" in agent) return [];
  const lines = agent.runs.length > 0 ? agent.runs.map(describeTradingAgentRun) : ["no run"];
  return ["", "Agent", ...lines.map((line) => `  ${quoteValue(line)}`)];
}
