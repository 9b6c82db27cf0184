/** Evaluates and formats a trading halt for `gvfx status`. */
import { judgeTrading, type TradingState } from "../../trading/state";
import { formatHeadline, listMissingLayers } from "../../trading/text";
import type { Problem } from "./report";

export function haltProblems(trading: TradingState | undefined): Problem[] {
  if (!trading?.halt || judgeTrading(trading) === "halted") return [];
  const what = `the trading halt is incomplete; not confirmed: ${listMissingLayers(trading).join(" and ")}`;
  return [{ what, help: "gvfx trading halt" }];
}

export function haltText(trading: TradingState | undefined): string[] {
  return trading && ["halted", "partial"].includes(judgeTrading(trading)) ? [formatHeadline(trading)] : [];
}
