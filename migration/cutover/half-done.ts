/**
 * Determines from the cutover's event log (ledger) whether it has left the system partly on legacy and partly on Nomad.
 */
import type { CutoverDirection, LedgerEntry } from "./ledger-entry";
import { replayLedger } from "./state";
import type { CutoverStepDefinition } from "./step";

/**
 * Id of the claim (a lock in Consul) that a cutover and its rollback share, so that a rollback can take over the lock
 * of an unfinished cutover.
 */
export const CUTOVER_CLAIM_ID = "cutover";

/**
 * Returns whether an unfinished cutover or rollback may have changed something. A run that has only performed checks is
 * not half done, although its plan is unfinished.
 * @param steps the steps of both the cutover and the rollback
 */
export function isCutoverHalfDone(
  entries: readonly LedgerEntry[],
  steps: readonly Pick<CutoverStepDefinition<unknown>, "id" | "kind" | "restoresLegacy">[],
): boolean {
  const { plan, finished } = replayLedger(entries);
  if (!plan || finished) return false;
  const changes = steps.filter(({ kind, restoresLegacy }) => kind === "change" && !restoresLegacy).map(({ id }) => id);
  let direction: CutoverDirection | undefined;
  let changed = false;
  for (const [index, { body }] of entries.entries()) {
    if (body.kind === "plan") direction = body.plan.direction;
    if (body.kind === "finished" && direction === "roll-back") changed = false;
    if (body.kind !== "began" || !changes.includes(body.step)) continue;
    const next = entries.at(index + 1)?.body;
    changed ||= !(next?.kind === "ended" && next.facts.unchanged === true);
  }
  return changed;
}
