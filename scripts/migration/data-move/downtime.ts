/** How long each step of a move may keep the worker stopped before the guardian pages. */
import { Duration } from "../../../contracts/units";
import type { Downtime } from "../../procedure/step";
import { latestEstimate } from "./measurements";
import { PLAN } from "./plan";
import type { Step, StepContext } from "./step";

/** Covers stopping or starting both processes over SSH, and any data step on a small database. */
const BASE = Duration.minutes(10);
/** An import also builds indexes, so it takes several times as long as the trial export. */
const TRIAL_EXPORTS = 10;
/** The trial export says nothing about the Postgres copy, or about an import that an earlier move found slow. */
const ESTIMATES = 3;

const indexOf = (id: Step["id"]): number => PLAN.findIndex((step) => step.id === id);

/** Also bounds the step's undo. @returns undefined outside the span from the worker's stop to its first write */
export function downtimeOf({ id }: Step, { settings, maybe }: StepContext, reason: string): Downtime | undefined {
  if (indexOf(id) < indexOf("stop") || indexOf(id) > indexOf("writing")) return undefined;
  if (id === "writing") return { reason, atMost: settings.writesWithin };
  const trial = maybe("trial");
  const estimated = latestEstimate({ trial, preflight: maybe("preflight") })?.steps.find(({ step }) => step === id);
  const seconds = Math.max(TRIAL_EXPORTS * (trial?.seconds ?? 0), ESTIMATES * (estimated?.seconds ?? 0));
  return { reason, atMost: BASE.plus(Duration.seconds(Math.ceil(seconds))) };
}
