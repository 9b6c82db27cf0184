/**
 * Previews a plan's changes, and repeats the upkeep steps of a finished cutover. The ledger does not record a
 * repetition: each such step is idempotent, and a new plan would reopen the cutover.
 */
import type { CheckOutcome } from "../../scripts/command/outcome";
import { evaluateStep } from "./procedure";
import type { CutoverStepDefinition, CutoverStepContext } from "./step";
import { indentFurtherLines } from "../../scripts/command/plain-text";

/** The changes that steps would make, by step id. */
export type StepPreviews = Readonly<Record<string, readonly string[]>>;

/** Returns what the steps would change. A failed preview is shown, and does not block a rollback. */
export async function previewSteps<Clients>(
  steps: readonly CutoverStepDefinition<Clients>[],
  clients: () => Clients,
): Promise<StepPreviews> {
  const previews: Record<string, readonly string[]> = {};
  for (const { id, preview } of steps)
    if (preview) previews[id] = await preview(clients).catch((error: Error) => [`could not be read: ${error.message}`]);
  return previews;
}

/** Runs every upkeep step, and returns the first verdict that is neither a pass nor accepted. */
export async function repeatUpkeepSteps<Clients>(
  steps: readonly CutoverStepDefinition<Clients>[],
  accept: ReadonlyMap<string, string>,
  { say, ...context }: Omit<CutoverStepContext<Clients>, "fact">,
): Promise<CheckOutcome["verdict"]> {
  const verdicts: CheckOutcome["verdict"][] = [];
  for (const step of steps.filter(({ upkeep }) => upkeep)) {
    say(`Rechecking that ${step.title}`);
    const indent = (line: string): void => say(`     ${line}`);
    const outcome = await evaluateStep(step, { ...context, say: indent, fact: () => undefined });
    indent(`${outcome.verdict}: ${indentFurtherLines(outcome.detail)}`);
    if (outcome.verdict === "pass" || (outcome.verdict === "inconclusive" && accept.has(step.id))) continue;
    indent(`Fix: ${outcome.fix}`);
    verdicts.push(outcome.verdict);
  }
  return verdicts[0] ?? "pass";
}
