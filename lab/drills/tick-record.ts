/** Stores the workers' heartbeat ticks by file, and derives from them which workers ran when. */
import { JOBS } from "../../contracts/services";
import { parseHeartbeatTicks, groupTicksIntoIntervals, type WorkerHeartbeatTick } from "./analysis-ticks";
import {
  WORKER_FREEZE_THRESHOLD_MS,
  WORKER_JOB_VARIANTS,
  type WorkerJobVariant,
  type WorkerRunningInterval,
} from "./result";
import type { RunningWorker } from "./drill-lab";

export const WORKER_WITHOUT_LEASE_JOB_ID = `${JOBS.worker}-plain`;
const POLICY_OF_JOB: Readonly<Record<string, WorkerJobVariant | undefined>> = {
  [JOBS.worker]: "lease",
  [WORKER_WITHOUT_LEASE_JOB_ID]: "plain",
};

/**
 * Maximum age of a worker's newest heartbeat tick for it to count as running. Ticks are written every 100 ms, read
 * every 200 ms, and piped through Docker.
 */
export const MAX_WORKER_HEARTBEAT_AGE_MS = 1_000;

interface TickFile {
  readonly node: string;
  readonly policy: WorkerJobVariant;
  ticks: WorkerHeartbeatTick[];
}

export function findWorkerVariantByJobId(job: string | undefined): WorkerJobVariant | undefined {
  return job === undefined ? undefined : POLICY_OF_JOB[job];
}

/**
 * Returns which worker job wrote a heartbeat file named `.../ticks.<job>.<instance>.log`: "lease" for the platform's,
 * "plain" for the lease-less comparison job, or undefined for any other.
 */
export function findWorkerVariantByHeartbeatFile(path: string): WorkerJobVariant | undefined {
  return findWorkerVariantByJobId(/\/ticks\.([^./]+)\.[^/]*\.log$/.exec(path)?.[1]);
}

export class WorkerHeartbeatStore {
  private readonly files = new Map<string, TickFile>();
  /** Invalid lines in each worker heartbeat file, and how many of them have already been reported. */
  private readonly unreadable = new Map<
    string,
    { readonly lines: readonly string[]; readonly reportedCount: number }
  >();

  /** Parses and stores complete lines that were appended to a worker's heartbeat file. */
  append(node: string, path: string, text: string): void {
    const policy = findWorkerVariantByHeartbeatFile(path);
    if (!policy) return;
    const key = `${node}:${path}`;
    const file = this.files.get(key) ?? { node, policy, ticks: [] };
    const { ticks, unreadable } = parseHeartbeatTicks(text);
    file.ticks.push(...ticks);
    this.files.set(key, file);
    if (unreadable.length === 0) return;
    const { lines, reportedCount } = this.unreadable.get(key) ?? { lines: [], reportedCount: 0 };
    this.unreadable.set(key, { lines: [...lines, ...unreadable], reportedCount });
  }

  /**
   * Checks the workers' heartbeat files for invalid lines. One per file is tolerated, because a line is truncated when
   * reading starts mid-file or a worker is killed mid-write.
   * @throws Error naming the files with more, since those lines could hide a running worker; each line is reported once
   */
  checkReadable(): void {
    const bad = [...this.unreadable].filter(
      ([, { lines, reportedCount }]) => lines.length > Math.max(1, reportedCount),
    );
    for (const [key, { lines }] of bad) this.unreadable.set(key, { lines, reportedCount: lines.length });
    if (bad.length > 0)
      throw new Error(
        "the heartbeat tick files contain invalid lines, so it is unknown when a worker ran: " +
          `${bad.map(([key, { lines }]) => `${lines.length} in ${key}, the last one "${lines[lines.length - 1].slice(0, 80)}"`).join("; ")}; ` +
          "check whether a process other than the worker's test double writes to these files",
      );
  }

  /** Discards the worker heartbeats older than `at`. */
  discardBefore(at: number): void {
    for (const [key, file] of this.files) {
      file.ticks = file.ticks.filter((tick) => tick.at >= at);
      if (file.ticks.length === 0) this.files.delete(key);
    }
  }

  /**
   * Returns every interval in which a worker ran that touches the given time window, without clipping it to the window.
   */
  stretches(from: number, to: number): WorkerRunningInterval[] {
    return WORKER_JOB_VARIANTS.flatMap((policy) =>
      [...this.files.values()]
        .filter((file) => file.policy === policy)
        .flatMap(({ node, ticks }) => groupTicksIntoIntervals(policy, node, ticks)),
    )
      .filter((stretch) => stretch.to >= from - WORKER_FREEZE_THRESHOLD_MS && stretch.from <= to)
      .sort((a, b) => a.from - b.from);
  }

  /**
   * Returns a worker job's wall clock minus its monotonic clock in milliseconds, from its newest heartbeat tick;
   * undefined if there is no tick.
   */
  wallClockOffset(policy: WorkerJobVariant): number | undefined {
    const last = [...this.files.values()]
      .flatMap((file) => (file.policy === policy ? (file.ticks.at(-1) ?? []) : []))
      .sort((a, b) => b.at - a.at)[0];
    return last && last.wall - last.at;
  }

  /** Returns one job's workers whose newest heartbeat is recent enough for them to count as running. */
  running(policy: WorkerJobVariant, now: number): RunningWorker[] {
    return [...this.files.values()].flatMap(({ node, policy: of, ticks }) => {
      const last = ticks.at(-1);
      return of === policy && last && now - last.at <= MAX_WORKER_HEARTBEAT_AGE_MS
        ? [{ policy, instance: last.instance, node }]
        : [];
    });
  }
}
