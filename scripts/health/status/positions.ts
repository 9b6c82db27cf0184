/** Reports in `gvfx status` whether the app's trading positions match the exchange's. */
import { findPositionReconciliationProblems, formatPositionTable, type PositionsStatus } from "../../trading/positions";
import type { StatusProblem } from "./report";

export function findPositionProblems(positions: PositionsStatus | undefined): StatusProblem[] {
  return positions
    ? findPositionReconciliationProblems(positions).map((problem) => ({ ...problem, isQuoted: true }))
    : [];
}

export function formatPositionsSection(positions: PositionsStatus | undefined, now: Date): string[] {
  return positions ? ["", ...formatPositionTable(positions, now)] : [];
}
