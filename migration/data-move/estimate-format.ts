/** Formats the estimate of a data move's trading halt for the terminal. */
import { formatBytes, formatDuration, formatTable } from "../../scripts/command/format";
import type { TradingHaltEstimate, StepEstimate } from "./estimate";
import type { DataMoveSettings } from "./step";

export function formatEstimateSummary({ seconds, size: { convexBytes, postgresBytes } }: TradingHaltEstimate): string {
  const postgres = postgresBytes > 0 ? ` and ${formatBytes(postgresBytes)} in Postgres` : "";
  return `Estimated trading halt: ${formatDuration(seconds * 1_000)}, for ${formatBytes(convexBytes)} in Convex${postgres}`;
}

export function formatEstimate(
  estimate: TradingHaltEstimate,
  { quietFor, ordersWithin, writesWithin }: Pick<DataMoveSettings, "quietFor" | "ordersWithin" | "writesWithin">,
): string[] {
  const { steps, fixedSeconds } = estimate;
  const isImportGuessed = steps.some(({ step, basis }) => step === "import" && basis === "reference");
  return [
    formatEstimateSummary(estimate),
    ...formatTable([
      ...steps.map((step) => [step.step, formatDuration(step.seconds * 1_000), formatBasis(step)]),
      ["other steps", formatDuration(fixedSeconds * 1_000), `${quietFor} of dataMove.quietFor, a stop and a start`],
    ]),
    `  Open orders can add ${ordersWithin}, and the worker's first write ${writesWithin}.`,
    ...(isImportGuessed
      ? ["  Reference rates depend on the hardware. See docs/guides/data-move.md#the-trading-halt."]
      : []),
  ];
}

function formatBasis({ basis, measuredBy }: StepEstimate): string {
  if (basis === "move") return `measured by move ${measuredBy}`;
  return basis === "trial" ? `trial export of move ${measuredBy}, and reference rate` : "reference rate";
}
