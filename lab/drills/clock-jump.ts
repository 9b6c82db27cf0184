/** Sets the wall clock in the drill's worker containers an hour ahead, then an hour behind, then back to normal. */
import { ProblemError } from "../../contracts/problem";
import { Duration } from "../../contracts/units";
import { sh } from "../../contracts/shell";
import type { OperatorActionDependencies } from "./action-dependencies";
import { FAKETIME_CLOCK_FILE } from "./job-variants";
import type { TimelineEventRecorder } from "./drill-lab";

const HOUR_SECONDS = 3_600;
/**
 * How long each clock offset stays. It exceeds every lease timing, so code that relies on the wall clock would have
 * dropped or acquired a lease by then.
 */
const CLOCK_OFFSET_DURATION = Duration.seconds(12);
/** Tolerance for the measured clock offset, because the host's own clock may be adjusted meanwhile. */
const CLOCK_OFFSET_TOLERANCE = Duration.minutes(1);

/**
 * Applies each clock offset in turn.
 * @throws Error when the worker's clock does not change, because the case would then test nothing
 */
export async function injectClockJumps(at: OperatorActionDependencies, mark: TimelineEventRecorder): Promise<void> {
  const before = at.wallClockOffset();
  for (const [seconds, what] of [
    [HOUR_SECONDS, "an hour ahead"],
    [-HOUR_SECONDS, "an hour behind"],
    [0, "right again"],
  ] as const) {
    mark(seconds === 0 ? "heal" : "fault", `the wall clock of both workers' containers is ${what}`);
    await setClocks(at, seconds);
    await at.wait(CLOCK_OFFSET_DURATION);
    const moved = ((at.wallClockOffset() ?? Number.NaN) - (before ?? Number.NaN)) / 1_000;
    if (!(Math.abs(moved - seconds) < CLOCK_OFFSET_TOLERANCE.seconds))
      throw new ProblemError(
        "no-fault",
        { at: "clock", seconds },
        `the worker's wall clock should be ${what} (${seconds} s) but shifted by ${moved.toFixed(1)} s: its image lacks libfaketime, or the worker does not read the time through libfaketime`,
      );
  }
}

/**
 * Shifts the workers' wall clocks by writing their libfaketime offset files. Writes from the node, so that no foreign
 * process appears in a container that the lease wrapper supervises.
 */
async function setClocks({ jobs, engine, dataDir }: OperatorActionDependencies, seconds: number): Promise<void> {
  const tasks = await jobs.tasksOfBoth();
  await Promise.all(
    tasks.map(({ allocation, node }) =>
      engine.text([
        "exec",
        node.container,
        "sh",
        "-c",
        sh`f=${dataDir}/alloc/${allocation}${FAKETIME_CLOCK_FILE}; echo '${seconds < 0 ? "" : "+"}${seconds}' > "$f.new" && chmod 644 "$f.new" && mv "$f.new" "$f"`,
      ]),
    ),
  );
}
