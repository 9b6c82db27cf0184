/** Evaluates and formats a trading halt for `gvfx status`. */
import { judgeTradingHalt, type TradingHaltState } from "../../trading/state";
import { formatHaltHeadline, listUnconfirmedHaltLayers } from "../../trading/text";
import type { StatusProblem } from "./report";

export function findTradingHaltProblems(trading: TradingHaltState | undefined): StatusProblem[] {
  if (!trading?.halt || judgeTradingHalt(trading) === "halted") return [];
  const what = `the trading halt is incomplete; not confirmed: ${listUnconfirmedHaltLayers(trading).join(" and ")}`;
  return [{ what, help: "gvfx trading halt" }];
}

export function formatTradingHalt(trading: TradingHaltState | undefined): string[] {
  return trading && ["halted", "partial"].includes(judgeTradingHalt(trading)) ? [formatHaltHeadline(trading)] : [];
}
