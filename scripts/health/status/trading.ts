/** Evaluates and formats a trading halt and the trading agent's runs for `gvfx status`. */
import { judgeTradingHalt, type TradingHaltState } from "../../trading/state";
import { formatHaltHeadline, listUnconfirmedHaltLayers } from "../../trading/format-halt";
import type { StatusProblem } from "./report";
import { describeAgentRun } from "../../../runtime/guardian/agent-runs";
import type { AgentStatus } from "../../trading/agent";

export function findTradingHaltProblems(trading: TradingHaltState | undefined): StatusProblem[] {
  if (!trading?.halt || judgeTradingHalt(trading) === "halted") return [];
  const what = `the trading halt is incomplete; not confirmed: ${listUnconfirmedHaltLayers(trading).join(" and ")}`;
  return [{ what, help: "gvfx trading halt" }];
}

export function formatTradingHalt(trading: TradingHaltState | undefined): string[] {
  return trading && ["halted", "partial"].includes(judgeTradingHalt(trading)) ? [formatHaltHeadline(trading)] : [];
}

/** Returns a problem for each trading agent run that the app paused. A run that an operator paused is not a problem. */
export function assessAgent(agent: AgentStatus = { runs: [] }): { problems: StatusProblem[]; unchecked: string[] } {
  if ("error" in agent) return { problems: [], unchecked: [agent.error] };
  const listPauses = (by: string): StatusProblem[] =>
    agent.runs
      .filter(({ pause }) => pause?.by === by)
      .map((run) => ({ what: `the agent's ${describeAgentRun(run)}`, help: run.resume! }));
  return { problems: listPauses("app"), unchecked: listPauses("unknown").map(({ what }) => what) };
}

export function formatAgentSection(agent: AgentStatus | undefined): string[] {
  if (!agent || "error" in agent) return [];
  const lines = agent.runs.length > 0 ? agent.runs.map(describeAgentRun) : ["no run"];
  return ["", "Agent", ...lines.map((line) => `  ${line}`)];
}
