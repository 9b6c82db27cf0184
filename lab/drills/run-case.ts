/**
 * Runs one repetition of a case: records a healthy baseline, injects and heals the fault, waits for recovery, and
 * evaluates what the workers wrote.
 */
import { Duration } from "../../contracts/units";
import { measureWorkerUptime, longestEventGapDuringFault } from "./analysis";
import type { DrillCase, CaseStep } from "./case";
import { evaluateExpectations } from "./expectations";
import { MAX_TOLERATED_WORKER_STALL_MS, type DrillCaseRun, type DrillEvent } from "./result";
import type { TimelineEventRecorder, DrillLab } from "./drill-lab";
import { CommandInterrupted } from "../../scripts/command/errors";

/** Baseline period before the fault, in which the workers with and without a lease are both seen running. */
const BASELINE_PERIOD = Duration.seconds(3);
/** How long the lab must stay healthy to count as recovered. A failing job shows within one health check interval. */
const MIN_HEALTHY_TIME = Duration.seconds(3);
/**
 * How long to keep observing after the lab has recovered. A duplicate worker would start within 4 s. The added
 * `MAX_TOLERATED_WORKER_STALL_MS` ensures that heartbeat ticks cover those 4 s even if the worker stalls.
 */
const POST_RECOVERY_PERIOD = Duration.seconds(4).plus(Duration.ms(MAX_TOLERATED_WORKER_STALL_MS));
const POLL_INTERVAL = Duration.ms(500);
/**
 * Time allowed for the lab to become healthy after a fault: twice the longest retry interval of a Nomad template, plus
 * time for the rest of the recovery. `gvfx lab outages` allows the same.
 */
export const RECOVERY_TIMEOUT = Duration.minutes(3);
/** Time allowed for a replacement worker to start. After that, the fault is healed and the run is evaluated anyway. */
export const WORKER_REPLACEMENT_TIMEOUT = Duration.seconds(75);
/** How long a new worker must keep running to count as a replacement. */
const MIN_REPLACEMENT_UPTIME = Duration.seconds(2);

interface DrillCaseRunOptions {
  readonly repetition: number;
  readonly say: (line: string) => void;
  /** Wall clock start time, in ISO 8601. */
  readonly startedAt: string;
}

/**
 * Runs one repetition of a case. An error in the drill is recorded in the result.
 * @throws Interrupted, after healing all faults
 */
export async function runCase(
  drillCase: DrillCase,
  scene: DrillLab,
  { repetition, say, startedAt }: DrillCaseRunOptions,
): Promise<DrillCaseRun> {
  const { id: caseId, title, group } = drillCase;
  const events: DrillEvent[] = [];
  const mark: TimelineEventRecorder = (kind, what) => {
    events.push({ at: scene.now(), kind, what });
    say(what);
  };
  const known = { caseId, title, group, repetition, startedAt };
  let from = scene.now();
  try {
    await scene.arrange(drillCase.given ?? {});
    const observation = await scene.observe();
    from = observation.from;
    let refused: string | undefined;
    let healedAt: number | undefined;
    let broke: unknown;
    try {
      await scene.wait(BASELINE_PERIOD);
      for (const step of drillCase.steps) {
        const done = await performStep(step, scene, mark);
        [refused, healedAt] = [done.refused ?? refused, done.healedAt ?? healedAt];
      }
    } catch (error) {
      broke = error;
    } finally {
      // Revert all faults first, even after an error, so that the lab is not left broken.
      await scene.healAll();
    }
    let recoveredMs: number | null;
    try {
      if (broke) throw broke;
      recoveredMs = await waitUntilHealthy(scene, mark, healedAt);
      await scene.wait(POST_RECOVERY_PERIOD);
    } catch (error) {
      await observation.abandon();
      throw error;
    }
    const to = scene.now();
    const { overlapBeforeMs, lastWorkerRuns, workerOrders, ...evidence } = await observation.end(to);
    const observed = { from, to, events, ...evidence };
    const measures = { lease: measureWorkerUptime("lease", observed), plain: measureWorkerUptime("plain", observed) };
    return {
      ...known,
      ...observed,
      measures,
      recoveredMs,
      expectations: evaluateExpectations(drillCase.expect, {
        measures,
        duplicates: evidence.duplicates,
        recoveredMs,
        refused,
        overlapBeforeMs,
        lastWorkerRuns,
        silentForMs: longestEventGapDuringFault(workerOrders, events),
      }),
      error: null,
    };
  } catch (error) {
    if (error instanceof CommandInterrupted) throw error;
    const observed = { from, to: scene.now(), events, stretches: [], connections: [], phases: [] };
    const measures = { lease: measureWorkerUptime("lease", observed), plain: measureWorkerUptime("plain", observed) };
    return {
      ...known,
      ...observed,
      measures,
      duplicates: { orders: 0, ordersSent: 0, ordersInOverlap: 0, plainOrders: 0, runs: 0, rows: 0 },
      recoveredMs: null,
      expectations: [],
      error: (error as Error).message,
    };
  } finally {
    await scene.healAll();
    await scene.restore();
  }
}

/**
 * Performs one step of a drill case.
 * @returns Nomad's rejection message, if any, and the time at which the fault was reverted (only if the step went on to
 * wait for a replacement worker)
 */
async function performStep(
  step: CaseStep,
  scene: DrillLab,
  mark: TimelineEventRecorder,
): Promise<{ readonly refused?: string; readonly healedAt?: number }> {
  if ("wait" in step) {
    await scene.wait(step.wait);
    return {};
  }
  const before = new Set(scene.running("lease").map(({ instance }) => instance));
  const { refused, confirm, heal } = await scene.perform(step, mark);
  const replaced = (): Promise<void> => waitForReplacement(scene, before, mark);
  const lasts = "for" in step ? step.for : undefined;
  try {
    if (lasts === "until replaced") await replaced();
    else if (lasts !== undefined) await scene.wait(lasts);
    else if ("replaces" in step && step.replaces) await replaced();
    await confirm?.();
  } finally {
    await heal?.();
  }
  if (lasts === undefined || !("replaces" in step && step.replaces)) return { refused };
  const healedAt = scene.now();
  await replaced();
  return { refused, healedAt };
}

async function waitForReplacement(
  scene: DrillLab,
  before: ReadonlySet<string>,
  mark: TimelineEventRecorder,
): Promise<void> {
  const began = scene.now();
  let since: number | undefined;
  while (scene.now() - began < WORKER_REPLACEMENT_TIMEOUT.milliseconds) {
    const other = scene.running("lease").find(({ instance }) => !before.has(instance));
    since = other ? (since ?? scene.now()) : undefined;
    if (other && since !== undefined && scene.now() - since >= MIN_REPLACEMENT_UPTIME.milliseconds)
      return mark("seen", `another worker runs on ${other.node}`);
    await scene.wait(POLL_INTERVAL);
  }
  mark("seen", `no other worker within ${WORKER_REPLACEMENT_TIMEOUT}`);
}

/**
 * Waits until the lab stays healthy. Returns the milliseconds from `healedAt` until it became healthy, or null after a
 * timeout.
 */
async function waitUntilHealthy(
  scene: DrillLab,
  mark: TimelineEventRecorder,
  healedAt = scene.now(),
): Promise<number | null> {
  const began = scene.now();
  let since: number | undefined;
  let problems: readonly string[] = [];
  while (scene.now() - began <= RECOVERY_TIMEOUT.milliseconds) {
    problems = await scene.problems();
    const at = scene.now();
    since = problems.length === 0 ? (since ?? at) : undefined;
    if (since !== undefined && at - since >= MIN_HEALTHY_TIME.milliseconds) {
      mark("seen", "the lab is healthy");
      return Math.max(0, since - healedAt);
    }
    await scene.wait(POLL_INTERVAL);
  }
  mark("seen", `not healthy within ${RECOVERY_TIMEOUT}: ${problems.join("; ") || "it did not stay healthy"}`);
  return null;
}
