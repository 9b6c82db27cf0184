/** Pass/fail checks of the worker that several cutover steps share. */
import { failedOutcome, inconclusiveOutcome, type CheckOutcome } from "../../../scripts/command/outcome";
import type { HandoverResult } from "../../../scripts/worker/handover";
import { formatDuration } from "../../../scripts/command/format";
import type { CutoverSettings } from "../settings";
import type { WorkerInventory } from "../clients";

/** Converts the result of a worker handover to a step outcome. */
export function convertHandoverResultToOutcome(result: HandoverResult, { commands }: CutoverSettings): CheckOutcome {
  switch (result.outcome) {
    case "given":
      return {
        verdict: "pass",
        detail: `${result.from} -> ${result.status.owner}: ${result.status.runs}, ${formatDuration(result.tookMs)} after the owner changed`,
      };
    case "already":
      return { verdict: "pass", detail: result.status.runs };
    case "refused":
      if (result.why === "no-key")
        return failedOutcome("the worker-owner key does not exist", commands.deploy("cutover"));
      if (result.why === "legacy-runs")
        return failedOutcome(`the legacy worker still runs: ${result.workers.join(", ")}`, commands.seeLegacyWorker);
      return failedOutcome(
        result.why === "legacy-unproven"
          ? `could not verify that the legacy worker is stopped (owner: ${result.found})`
          : `another client set the worker owner to ${result.found ?? "nobody"} at the same moment`,
        `check the owner: ${commands.lease}`,
      );
    case "not-taken":
      return failedOutcome(
        (
          `the worker owner is set, but no worker acquired the lease within ${(result.waitedMs / 1_000).toFixed(0)} s: no worker runs. ` +
          `${result.status?.runs ?? ""}${result.lastError ? ` (${result.lastError.message})` : ""}`
        ).trim(),
        `find the cause: ${commands.why}; or roll back: ${commands.rollBack}`,
      );
    case "taken-back":
      return failedOutcome(
        `during the wait for the lease, another client set the worker owner to ${result.found ?? "nobody"}`,
        `check the owner: ${commands.lease}`,
      );
    case "interrupted":
      return inconclusiveOutcome("interrupted", `run the same command again: ${commands.run}`);
  }
}

/** Passes only if exactly one worker runs, on `side` (legacy or Nomad), and that side holds the worker lease. */
export function checkExactlyOneWorkerRuns(
  { seen, hidden }: WorkerInventory,
  side: "legacy" | "nomad",
  holder: string | undefined,
  { commands }: CutoverSettings,
): CheckOutcome & { readonly facts: { readonly writers: number; readonly sockets: number } } {
  const facts = {
    writers: seen.length,
    sockets: seen.reduce((sum, { exchangeSockets = 0 }) => sum + exchangeSockets, 0),
  };
  const where = seen
    .map(
      ({ where: at, side: of, exchangeSockets: n }) =>
        `${at} (${of}, ${n ?? "an unknown number of"} connection${n === 1 ? "" : "s"} to the exchange)`,
    )
    .join("; ");
  const wrong = seen.filter((writer) => writer.side !== side);
  const stop = `stop the extra worker (legacy's by its pid file; ${commands.seeLegacyWorker}), then check: ${commands.lease}; or roll back: ${commands.rollBack}`;
  if (seen.length > 1 || wrong.length > 0)
    return { ...failedOutcome(`${seen.length} workers run, expected exactly one on ${side}: ${where}`, stop), facts };
  if (hidden.length > 0)
    return {
      ...inconclusiveOutcome(
        `not every machine could be checked: ${hidden.join("; ")}`,
        "restore SSH access, and run the same command again",
      ),
      facts,
    };
  if (seen.length === 0 || holder !== side)
    return {
      ...failedOutcome(
        `${seen.length === 0 ? "no worker runs" : `the lease is held by ${holder ?? "nobody"}`}; expected one worker on ${side} that holds the lease`,
        `find the cause: ${commands.why}; ${commands.lease}`,
      ),
      facts,
    };
  return {
    verdict: "pass",
    detail: `exactly one: ${where}`,
    facts,
  };
}
