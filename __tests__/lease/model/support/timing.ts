/** The model's durations in milliseconds: production's settings, and assumptions about the machine. */
import { parseEnvironment } from "../../../../environments/parse";
import { production } from "../../../../environments/example";

const { lease } = parseEnvironment("production", production);

export const TIMING = {
  ttlMs: lease.ttl.milliseconds,
  lockDelayMs: lease.lockDelay.milliseconds,
  renewEveryMs: lease.renewEvery.milliseconds,
  requestTimeoutMs: lease.requestTimeout.milliseconds,
  terminateAfterMs: lease.terminateAfter.milliseconds,
  killAfterMs: lease.killAfter.milliseconds,
  deadAfterMs: lease.deadAfter.milliseconds,
  stopGraceMs: lease.stopGrace.milliseconds,
} as const;

/** Interval between the modelled wrapper's deadline checks. The real program checks twice as often. */
export const TICK_MS = 200;
/** Maximum delay of the fence's timer after killAfter (see runtime/worker-lease/fence.ts). */
export const FENCE_ROUNDING_MS = 20;
/**
 * How long the worker's processes may run before the wrapper does when a paused machine resumes. The drill measures
 * this.
 */
export const RESUME_MS = 250;
/**
 * Maximum time from the decision to kill until all processes are confirmed dead: the time between killAfter and
 * deadAfter, minus the delay of a late decision.
 */
export const KILL_MS = TIMING.deadAfterMs - TIMING.killAfterMs - Math.max(TICK_MS, RESUME_MS);
/** Maximum relative difference between the clock rates of two machines. */
export const DRIFT = 0.001;
