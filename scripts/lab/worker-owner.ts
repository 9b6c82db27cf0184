/**
 * The last step of `gvfx lab up`: a new lab's worker is Nomad's to run. The key
 * begins as "legacy", as before a cutover, and with it the worker only stands by.
 * The worker is given once in a lab's life: the next `up` does not overrule an
 * operator or a roll-back that changed the owner. Consul itself remembers it: an
 * unchanged key has the index with which it was made.
 */
import { ProblemError } from "../../contracts/problem";
import type { Duration } from "../../contracts/units";
import { UserError } from "../command/errors";
import { workerOf, type Commands } from "../worker/assess";
import { formatElapsed } from "../command/format";
import { giveWorker, type GiveOptions } from "../worker/give";
import type { LeaseSources, OwnerKey } from "../worker/sources";
import type { Side } from "../systems/sides";
import { textGiven } from "../worker/text";

export interface OwnerStepOptions extends Pick<GiveOptions, "now" | "wait" | "say" | "claim"> {
  readonly commands: Commands;
  /** Value of `--owner`: "nomad" always gives the worker to Nomad, "legacy" leaves the owner as it is. @default given once */
  readonly choice: Side | undefined;
  /** Stops a legacy worker without a lease, which would run beside Nomad's. A new legacy host starts one, too. */
  readonly stopLegacy: () => Promise<void>;
  /** @default that of a hand-over */
  readonly timeout?: Duration;
}

/**
 * @returns what was done, for the step's line
 * @throws Error when the worker is Nomad's and does not run in time
 */
export async function giveWorkerOnce(
  sources: LeaseSources,
  { choice, commands, stopLegacy, ...options }: OwnerStepOptions,
): Promise<string> {
  const { owner } = await sources.readKeys();
  if (!owner)
    throw new ProblemError(
      "no-owner-key",
      { key: sources.keys.owner },
      `the key ${sources.keys.owner} does not exist although the cutover stack is deployed, so nobody may run the worker; deploy it again: ${commands.deploy}`,
    );
  if (!giveable(owner, choice))
    return (
      `left with ${owner.value}: ${choice === "legacy" ? "--owner legacy" : "the owner was changed after the lab was created"}; ` +
      `Nomad's worker ${owner.value === "nomad" ? "runs" : "stands by"}. ` +
      `${owner.value === "nomad" ? `To hand it over: ${commands.give("legacy")}` : `To give it: ${commands.give("nomad", { legacyWorkerStopped: true })}`}`
    );
  await stopLegacy();
  const given = giveWorker(sources, "nomad", { commands, legacyWorkerStopped: true, ...options });
  const result = await given.catch((error: unknown) => {
    if (error instanceof UserError && choice === undefined) return error;
    throw error;
  });
  if (result instanceof UserError) return `left with ${owner.value}: ${result.message}`;
  if (result.outcome === "already") return "nomad has it already";
  if (result.outcome === "given")
    return result.changed
      ? `${result.from} -> nomad; ${workerOf("nomad")} runs after ${formatElapsed(result.tookMs)}`
      : `nomad has it already; ${workerOf("nomad")} runs after ${formatElapsed(result.tookMs)}`;
  throw new Error(textGiven(result, "nomad", commands));
}

function giveable(owner: OwnerKey, choice: Side | undefined): boolean {
  if (choice !== undefined) return choice === "nomad";
  return owner.value === "nomad" || (owner.value === "legacy" && owner.untouched);
}
