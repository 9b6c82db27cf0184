/**
 * The last step of `gvfx lab up`: hands the worker to Nomad in a new lab. Consul's worker-owner key starts as "legacy",
 * which keeps Nomad's worker on standby. The handover happens only once per lab, so a later `up` does not override an
 * operator or a rollback. A key that was never changed is recognized by its ModifyIndex, which equals its CreateIndex.
 */
import { ProblemError } from "../../contracts/problem";
import type { Duration } from "../../contracts/units";
import { UserError } from "../../scripts/command/errors";
import { workerDisplayName, type LeaseCommandHints } from "../../scripts/worker/assess";
import { handOverWorker, type HandoverOptions } from "../../scripts/worker/handover";
import type { LeaseStateApi, WorkerOwnerConsulKey } from "../../scripts/worker/sources";
import type { CutoverSide } from "../../scripts/systems/sides";
import { formatHandoverResult } from "../../scripts/worker/format-lease";
import { formatDuration } from "../../scripts/command/format";

interface InitialHandoverOptions extends Pick<HandoverOptions, "now" | "wait" | "say" | "claim"> {
  readonly commands: LeaseCommandHints;
  /**
   * Value of `--owner`: "nomad" always hands the trading worker to Nomad, and "legacy" skips the handover.
   * @default hand the worker to Nomad only on the first `gvfx lab up`
   */
  readonly choice: CutoverSide | undefined;
  /**
   * Stops a legacy worker that runs without the worker lease, and would therefore keep running alongside Nomad's
   * worker. A newly created legacy host starts such a worker.
   */
  readonly stopLegacy: () => Promise<void>;
  /** How long to wait for the worker to run. @default the handover's default timeout */
  readonly timeout?: Duration;
}

/**
 * Hands the worker to Nomad, unless `choice` or an earlier change of owner prevents it.
 * @returns a summary for the step's progress line
 * @throws Error when Nomad owns the worker and it does not start in time
 */
export async function performInitialWorkerHandover(
  sources: LeaseStateApi,
  { choice, commands, stopLegacy, ...options }: InitialHandoverOptions,
): Promise<string> {
  const { owner } = await sources.readKeys();
  if (!owner)
    throw new ProblemError(
      "no-owner-key",
      { key: sources.keys.owner },
      `the key ${sources.keys.owner} does not exist although the cutover stack is deployed, so no worker may run; deploy that stack again: ${commands.deploy}`,
    );
  if (!shouldHandOverToNomad(owner, choice))
    return (
      `left with ${owner.value}: ${choice === "legacy" ? "--owner legacy" : "the owner was changed after the lab was created"}; ` +
      `Nomad's worker ${owner.value === "nomad" ? "runs" : "stands by"}. ` +
      `${owner.value === "nomad" ? `To hand it over: ${commands.give("legacy")}` : `To give it: ${commands.give("nomad", { legacyWorkerStopped: true })}`}`
    );
  await stopLegacy();
  const given = handOverWorker(sources, "nomad", { commands, legacyWorkerStopped: true, ...options });
  const result = await given.catch((error: unknown) => {
    if (error instanceof UserError && choice === undefined) return error;
    throw error;
  });
  if (result instanceof UserError) return `left with ${owner.value}: ${result.message}`;
  if (result.outcome === "already") return "nomad has it already";
  if (result.outcome === "given")
    return result.changed
      ? `${result.from} -> nomad; ${workerDisplayName("nomad")} runs after ${formatDuration(result.tookMs)}`
      : `nomad has it already; ${workerDisplayName("nomad")} runs after ${formatDuration(result.tookMs)}`;
  throw new Error(formatHandoverResult(result, "nomad", commands));
}

function shouldHandOverToNomad(owner: WorkerOwnerConsulKey, choice: CutoverSide | undefined): boolean {
  if (choice !== undefined) return choice === "nomad";
  return owner.value === "nomad" || (owner.value === "legacy" && owner.untouched);
}
