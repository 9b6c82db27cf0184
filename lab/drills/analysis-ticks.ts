/**
 * Derives when each worker ran from its heartbeat ticks, the lines that it writes while running: `<seq> <monotonic ms>
 * <wall ms> <instance>`.
 */
import { groupBy } from "../../scripts/command/collections";
import { WORKER_FREEZE_THRESHOLD_MS, type WorkerJobVariant, type WorkerRunningInterval } from "./result";

export interface WorkerHeartbeatTick {
  readonly seq: number;
  /** Milliseconds of CLOCK_MONOTONIC. */
  readonly at: number;
  /** Epoch milliseconds on the worker's wall clock, which a drill case may shift. */
  readonly wall: number;
  readonly instance: string;
}

interface ParsedHeartbeatTicks {
  readonly ticks: readonly WorkerHeartbeatTick[];
  /** Lines that are not valid ticks. The only expected one is the last line of a worker that was killed mid-write. */
  readonly unreadable: readonly string[];
}

const TICK_LINE_PATTERN = /^(\d+) (\d+(?:\.\d+)?) (\d+(?:\.\d+)?) (\S+)$/;

export function parseHeartbeatTicks(text: string): ParsedHeartbeatTicks {
  const ticks: WorkerHeartbeatTick[] = [];
  const unreadable: string[] = [];
  // Text after the last newline is a truncated line, which could parse as a valid tick with wrong values.
  const lines = text.split("\n");
  const half = lines.pop();
  for (const line of lines) {
    const [, seq, at, wall, instance] = TICK_LINE_PATTERN.exec(line) ?? [];
    if (instance !== undefined) ticks.push({ seq: Number(seq), at: Number(at), wall: Number(wall), instance });
    else if (line !== "") unreadable.push(line);
  }
  if (half) unreadable.push(half);
  return { ticks, unreadable };
}

/**
 * Groups the heartbeat lines (ticks) of one worker job on one node into intervals of continuous running, ordered by
 * start. A single tick counts as one millisecond, so that it still shows as an overlap if another worker was running.
 * @param frozenAfterMs longest pause between two ticks that does not end an interval
 */
export function groupTicksIntoIntervals(
  policy: WorkerJobVariant,
  node: string,
  ticks: readonly WorkerHeartbeatTick[],
  frozenAfterMs = WORKER_FREEZE_THRESHOLD_MS,
): WorkerRunningInterval[] {
  const stretches: WorkerRunningInterval[] = [];
  for (const [instance, group] of groupBy(ticks, (tick) => tick.instance)) {
    const own = group.map(({ at }) => at).sort((a, b) => a - b);
    let first = 0;
    for (let next = 1; next <= own.length; next += 1) {
      if (next < own.length && own[next] - own[next - 1] <= frozenAfterMs) continue;
      stretches.push({
        policy,
        instance,
        node,
        from: own[first],
        to: Math.max(own[next - 1], own[first] + 1),
        ticks: next - first,
      });
      first = next;
    }
  }
  return stretches.sort((a, b) => a.from - b.from || (a.instance < b.instance ? -1 : 1));
}
