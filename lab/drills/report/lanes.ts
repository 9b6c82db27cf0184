/** Assigns workers to timeline lanes: one lane per node, plus another for each worker that ran there concurrently. */
import type { TimeInterval } from "../analysis-intervals";
import {
  WORKER_FREEZE_THRESHOLD_MS,
  HEARTBEAT_TICK_MS,
  type DrillCaseRun,
  type LeaseStateTransition,
  type WorkerJobVariant,
  type WorkerRunningInterval,
} from "../result";

export interface WorkerTimelineLane {
  readonly node: string;
  readonly stretches: readonly (WorkerRunningInterval & {
    /** The worker's number among the workers of the same job, from 1 in start order. */ readonly ordinal: number;
  })[];
  readonly phases: readonly (TimeInterval & Pick<LeaseStateTransition, "phase" | "reason" | "allocation">)[];
}

/**
 * Returns the timeline lanes of one worker job (with or without a lease) in one drill run.
 * @param nodes in display order, including nodes without a worker, so that the lanes of both worker jobs match
 */
export function assignTimelineLanes(
  policy: WorkerJobVariant,
  run: DrillCaseRun,
  nodes: readonly string[],
): WorkerTimelineLane[] {
  const own = run.stretches
    .filter((stretch) => stretch.policy === policy && stretch.to > run.from && stretch.from < run.to)
    .sort((a, b) => a.from - b.from);
  const instances = [...new Set(own.map(({ instance }) => instance))];
  return nodes.flatMap((node) => {
    const rows: WorkerTimelineLane["stretches"][number][][] = [[]];
    for (const instance of instances) {
      const times = own
        .filter((stretch) => stretch.node === node && stretch.instance === instance)
        .map((stretch) => ({ ...stretch, ordinal: instances.indexOf(instance) + 1 }));
      if (times.length === 0) continue;
      const free = rows.find(
        (row) => !row.some((other) => times.some((time) => time.from < other.to && other.from < time.to)),
      );
      if (free) free.push(...times);
      else rows.push(times);
    }
    return rows.map((stretches, index) => ({
      node,
      stretches,
      phases: policy === "lease" && index === 0 ? phaseIntervalsOnNode(node, run) : [],
    }));
  });
}

/** Returns the nodes on which any worker ran, or waited for the lease, during a drill run. */
export function workerNodeNames({ stretches, phases }: DrillCaseRun): string[] {
  return [...new Set([...stretches, ...phases].map(({ node }) => node))].sort();
}

/**
 * Returns the lease phases on a node as intervals. A phase lasts until its allocation's next phase. An active phase
 * also ends when its worker stopped, because a killed or paused lease wrapper logs no phase change. A final standby
 * phase lasts until the run ends.
 */
function phaseIntervalsOnNode(
  node: string,
  { phases, stretches, from, to }: DrillCaseRun,
): WorkerTimelineLane["phases"] {
  const own = phases.filter((phase) => phase.node === node).sort((a, b) => a.at - b.at);
  // Phases logged before the run are not recorded, so assume that a worker running at the start holds the lease.
  const held = stretches.find(
    (stretch) =>
      stretch.policy === "lease" &&
      stretch.node === node &&
      stretch.from <= from + WORKER_FREEZE_THRESHOLD_MS &&
      stretch.to > from,
  );
  const known = own.some(({ phase, at }) => phase === "active" && at <= from + WORKER_FREEZE_THRESHOLD_MS);
  const first = own.find(({ phase }) => phase !== "standby")?.at ?? to;
  const before: WorkerTimelineLane["phases"] =
    held && !known
      ? [{ from, to: Math.min(held.to, first, to), phase: "active", reason: null, allocation: "from before the run" }]
      : [];
  const within = own.flatMap((phase, index) => {
    const next = own.slice(index + 1).find(({ allocation }) => allocation === phase.allocation)?.at;
    const stopped = Math.min(
      ...stretches
        .filter((stretch) => stretch.policy === "lease" && stretch.node === node && stretch.to >= phase.at)
        .map((stretch) => stretch.to),
    );
    const end =
      phase.phase === "active"
        ? Math.min(next ?? to, stopped)
        : (next ?? (phase.phase === "standby" ? to : phase.at + HEARTBEAT_TICK_MS));
    const shown = { from: Math.max(from, phase.at), to: Math.min(to, end) };
    return shown.to > shown.from
      ? [{ ...shown, phase: phase.phase, reason: phase.reason, allocation: phase.allocation }]
      : [];
  });
  return [...before, ...within];
}
