/** Collects the forward and rollback steps of the cutover. */
import type { CutoverAndRollbackStepOrder } from "../planner";
import type { CutoverSettings } from "../settings";
import type { CutoverStepDefinition } from "../step";
import type { CutoverClients } from "../clients";
import { buildForwardCutoverSteps } from "./forward";
import { buildCutoverRollbackSteps } from "./roll-back";

export interface CutoverSteps {
  readonly order: CutoverAndRollbackStepOrder;
  readonly all: readonly CutoverStepDefinition<CutoverClients>[];
}

export function buildAllCutoverSteps(settings: CutoverSettings): CutoverSteps {
  const [forward, back] = [buildForwardCutoverSteps(settings), buildCutoverRollbackSteps(settings)];
  return { order: { forward, "roll-back": back }, all: [...forward, ...back] };
}
