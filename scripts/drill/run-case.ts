/**
 * Runs one repetition of a case: records a healthy baseline, injects and heals the fault, waits for recovery, and
 * evaluates what the workers wrote.
 */
import { Duration } from "../../contracts/units";
import { measuresOf, silenceOf } from "./analysis";
import type { DrillCase, Step } from "./case";
import { judge } from "./expectations";
import { STALLED_FOR_MS, type CaseRun, type DrillEvent } from "./result";
import type { Mark, Scene } from "./scene";
import { Interrupted } from "../command/errors";

/** Baseline period before the fault, in which both workers are seen running. */
const CALM = Duration.seconds(3);
/** How long the lab must stay healthy. Anything about to fail does so within one health check interval. */
const STAYS_WELL = Duration.seconds(3);
/**
 * Observation time after recovery. A second worker would start within 4 s; the rest shows that the worker outlived that
 * time even if its last ticks stall.
 */
const SETTLE = Duration.seconds(4).plus(Duration.ms(STALLED_FOR_MS));
const LOOK_EVERY = Duration.ms(500);
/**
 * Time allowed for recovery, as in scripts/lab/outages: twice a template's longest retry interval, plus the follow-up.
 */
export const WELL_WITHIN = Duration.minutes(3);
/** Time allowed for a replacement worker to start. After that, the fault is healed and the run is evaluated anyway. */
export const REPLACED_WITHIN = Duration.seconds(75);
/** How long a new worker must keep running to count as a replacement. */
const REPLACED_FOR = Duration.seconds(2);

export interface CaseOptions {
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
  scene: Scene,
  { repetition, say, startedAt }: CaseOptions,
): Promise<CaseRun> {
  const { id: caseId, title, group } = drillCase;
  const events: DrillEvent[] = [];
  const mark: Mark = (kind, what) => {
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
      await scene.wait(CALM);
      for (const step of drillCase.steps) {
        const done = await perform(step, scene, mark);
        [refused, healedAt] = [done.refused ?? refused, done.healedAt ?? healedAt];
      }
    } catch (error) {
      broke = error;
    } finally {
      // Heal first, even after an error, so that nothing stays broken.
      await scene.healAll();
    }
    let recoveredMs: number | null;
    try {
      if (broke) throw broke;
      recoveredMs = await untilWell(scene, mark, healedAt);
      await scene.wait(SETTLE);
    } catch (error) {
      await observation.abandon();
      throw error;
    }
    const to = scene.now();
    const { overlapBeforeMs, lastWorkerRuns, workerOrders, ...evidence } = await observation.end(to);
    const observed = { from, to, events, ...evidence };
    const measures = { lease: measuresOf("lease", observed), plain: measuresOf("plain", observed) };
    return {
      ...known,
      ...observed,
      measures,
      recoveredMs,
      expectations: judge(drillCase.expect, {
        measures,
        duplicates: evidence.duplicates,
        recoveredMs,
        refused,
        overlapBeforeMs,
        lastWorkerRuns,
        silentForMs: silenceOf(workerOrders, events),
      }),
      error: null,
    };
  } catch (error) {
    if (error instanceof Interrupted) throw error;
    const observed = { from, to: scene.now(), events, stretches: [], connections: [], phases: [] };
    const measures = { lease: measuresOf("lease", observed), plain: measuresOf("plain", observed) };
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
 * Performs one step of a case.
 * @returns Nomad's rejection message, if any, and the heal time if the step then waited for a replacement worker
 */
async function perform(
  step: Step,
  scene: Scene,
  mark: Mark,
): Promise<{ readonly refused?: string; readonly healedAt?: number }> {
  if ("wait" in step) {
    await scene.wait(step.wait);
    return {};
  }
  const before = new Set(scene.running("lease").map(({ instance }) => instance));
  const { refused, confirm, heal } = await scene.perform(step, mark);
  const replaced = (): Promise<void> => untilReplaced(scene, before, mark);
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

async function untilReplaced(scene: Scene, before: ReadonlySet<string>, mark: Mark): Promise<void> {
  const began = scene.now();
  let since: number | undefined;
  while (scene.now() - began < REPLACED_WITHIN.milliseconds) {
    const other = scene.running("lease").find(({ instance }) => !before.has(instance));
    since = other ? (since ?? scene.now()) : undefined;
    if (other && since !== undefined && scene.now() - since >= REPLACED_FOR.milliseconds)
      return mark("seen", `another worker runs on ${other.node}`);
    await scene.wait(LOOK_EVERY);
  }
  mark("seen", `no other worker within ${REPLACED_WITHIN}`);
}

/**
 * Waits until the lab stays healthy. Returns the milliseconds from `healedAt` until it became healthy, or null after a
 * timeout.
 */
async function untilWell(scene: Scene, mark: Mark, healedAt = scene.now()): Promise<number | null> {
  const began = scene.now();
  let since: number | undefined;
  let problems: readonly string[] = [];
  while (scene.now() - began <= WELL_WITHIN.milliseconds) {
    problems = await scene.problems();
    const at = scene.now();
    since = problems.length === 0 ? (since ?? at) : undefined;
    if (since !== undefined && at - since >= STAYS_WELL.milliseconds) {
      mark("seen", "the lab is healthy");
      return Math.max(0, since - healedAt);
    }
    await scene.wait(LOOK_EVERY);
  }
  mark("seen", `not healthy within ${WELL_WITHIN}: ${problems.join("; ") || "it did not stay healthy"}`);
  return null;
}
