/** Evaluates and formats the comparison of positions for `gvfx status`. */
import { findPositionFaults, formatPositionTable, type PositionsStatus } from "../../trading/positions";
import type { StatusProblem } from "./report";

export function findPositionProblems(positions: PositionsStatus | undefined): StatusProblem[] {
  return positions ? findPositionFaults(positions).map(({ what, help }) => ({ what, help })) : [];
}

export function formatPositionsSection(positions: PositionsStatus | undefined, now: Date): string[] {
  return positions ? ["", ...formatPositionTable(positions, now)] : [];
}
