/** Computes how long each step of a data move may keep the trading worker stopped before the operator is alerted. */
import { Duration } from "../../contracts/units";
import type { PlannedDowntime } from "../../scripts/procedure/step";
import { selectLatestTradingHaltEstimate } from "./measurements";
import { MOVE_STEPS } from "./plan";
import type { DataMoveStep, DataMoveStepContext } from "./step";

/**
 * Minimum downtime allowed per step. Covers stopping or starting the worker and the API over SSH, and any data step on
 * a small database.
 */
const BASE_DOWNTIME = Duration.minutes(10);
/**
 * Downtime allowed per step, as a multiple of the trial export's duration. An import also builds indexes, so it takes
 * several times as long as an export.
 */
const TRIAL_EXPORT_MULTIPLIER = 10;
/**
 * Downtime allowed per step, as a multiple of its estimated duration. Covers what the trial export cannot predict: the
 * Postgres copy, and an import that was slow in an earlier move.
 */
const ESTIMATE_MULTIPLIER = 3;

const stepIndex = (id: DataMoveStep["id"]): number => MOVE_STEPS.findIndex((step) => step.id === id);

/**
 * Returns the downtime allowed for a step or its undo. Returns undefined for steps that run before the legacy worker is
 * stopped, or after the restarted worker has written its first row.
 */
export function computeStepDowntimeAllowance(
  { id }: DataMoveStep,
  { settings, optionalFact: maybe }: DataMoveStepContext,
  reason: string,
): PlannedDowntime | undefined {
  if (stepIndex(id) < stepIndex("stop") || stepIndex(id) > stepIndex("writing")) return undefined;
  if (id === "writing") return { reason, atMost: settings.writesWithin };
  const trial = maybe("trial");
  const estimated = selectLatestTradingHaltEstimate({ trial, preflight: maybe("preflight") })?.steps.find(
    ({ step }) => step === id,
  );
  const seconds = Math.max(
    TRIAL_EXPORT_MULTIPLIER * (trial?.seconds ?? 0),
    ESTIMATE_MULTIPLIER * (estimated?.seconds ?? 0),
  );
  return { reason, atMost: BASE_DOWNTIME.plus(Duration.seconds(Math.ceil(seconds))) };
}
