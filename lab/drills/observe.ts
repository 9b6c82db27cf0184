/** Records a drill case while it runs, and collects the evidence from all sources when it ends. */
import { JOBS } from "../../contracts/services";
import type { WorkerOverlapBetweenRunsTracker } from "./between-runs";
import type { DrillClock } from "./clock";
import type { DuplicateRowCounter } from "./database";
import { countOrders, listOrderTimesOfWorkersWithLease, type ExchangeTestDoubleClient } from "./exchange";
import { startSendingTestOrders } from "./order-stream";
import { parseLeaseStateTransitions, type LeaseWrapperLog } from "./phases";
import { WORKER_FREEZE_THRESHOLD_MS, type LeaseStateTransition } from "./result";
import type { ActiveDrillCaseRecording } from "./drill-lab";
import type { WorkerHeartbeatReader } from "./tick-reader";
import type { WorkerHeartbeatStore } from "./tick-record";
import type { DrillWorkerJobController } from "./worker-jobs";

export interface DrillObservationSources {
  readonly clock: Pick<DrillClock, "now" | "toWall" | "fromWall">;
  readonly record: WorkerHeartbeatStore;
  readonly reader: Pick<WorkerHeartbeatReader, "waitUntilCaughtUp">;
  readonly between: WorkerOverlapBetweenRunsTracker;
  readonly jobs: Pick<DrillWorkerJobController, "allocations" | "log">;
  readonly exchange: Pick<ExchangeTestDoubleClient, "connections" | "orders" | "repeatedRequests">;
  readonly database: Pick<DuplicateRowCounter, "count">;
  /** API addresses, one per node. */
  readonly gateways: readonly string[];
  readonly token: string;
  readonly say: (line: string) => void;
}

/**
 * How far before a drill case the workers' heartbeat ticks are kept, so that a running worker is not mistaken for a new
 * one.
 */
const TICK_HISTORY_MS = 10_000;
/** Bytes to read from the end of a worker task's log: enough for several hours of output. */
const LOG_BYTES = 400_000;
/** Number of recent allocations whose logs are read, each from its own node. Covers all that one case can create. */
const MAX_ALLOCATION_LOGS = 8;

export async function startDrillCaseRecording(sources: DrillObservationSources): Promise<ActiveDrillCaseRecording> {
  const { clock, record, reader, between, exchange, database, gateways, token } = sources;
  const from = clock.now();
  between.begin(from);
  record.discardBefore(Math.min(between.earliestPendingTime(), from - TICK_HISTORY_MS));
  const orders = startSendingTestOrders(gateways, token);
  return {
    from,
    abandon: async () => {
      between.end(clock.now());
      await orders.stop();
    },
    end: async (to) => {
      between.end(to);
      await orders.stop();
      await reader.waitUntilCaughtUp();
      record.checkReadable();
      const stretches = record.stretches(from, to);
      const leased = stretches.filter(({ policy }) => policy === "lease").sort((a, b) => a.to - b.to);
      const instances = new Set(leased.map(({ instance }) => instance));
      const [connections, seen, repeated, { runWriters, ...counted }, phases] = await Promise.all([
        exchange.connections(from - WORKER_FREEZE_THRESHOLD_MS),
        exchange.orders(from),
        Promise.all(orders.loads.map((load) => exchange.repeatedRequests(load))),
        database.count({ from: clock.toWall(from), to: clock.toWall(to), instances }),
        readLeasePhases(sources, from, to),
      ]);
      return {
        stretches,
        connections,
        phases,
        overlapBeforeMs: between.measureOverlap(record),
        lastWorkerRuns: runWriters.filter((instance) => instance === leased.at(-1)?.instance).length,
        workerOrders: listOrderTimesOfWorkersWithLease(seen, { from, to }),
        duplicates: {
          ...countOrders(
            seen,
            stretches,
            { from, to },
            repeated.reduce((sum, count) => sum + count, 0),
          ),
          ...counted,
        },
      };
    },
  };
}

/**
 * Returns the lease state changes (standby, active and so on) that the worker tasks logged between two times. An
 * unreadable log is skipped, because the drill's verdict does not depend on these changes.
 */
async function readLeasePhases(
  { jobs, clock, say }: DrillObservationSources,
  from: number,
  to: number,
): Promise<LeaseStateTransition[]> {
  const allocations = (await jobs.allocations(JOBS.worker))
    .sort((a, b) => b.createdAt - a.createdAt)
    .slice(0, MAX_ALLOCATION_LOGS);
  const logs = await Promise.all(
    allocations.flatMap(({ id, node }) =>
      (["stdout", "stderr"] as const).map(async (stream): Promise<LeaseWrapperLog | undefined> => {
        const text = await jobs.log(id, stream, LOG_BYTES).catch(() => undefined);
        return text === undefined
          ? undefined
          : { node, allocation: id, text, whole: Buffer.byteLength(text) < LOG_BYTES };
      }),
    ),
  );
  const phases = logs
    .flatMap((log) => (log ? parseLeaseStateTransitions(log, (wall) => clock.fromWall(wall)) : []))
    .filter(({ at }) => at >= from && at <= to);
  if (phases.length === 0 && logs.every((log) => log === undefined))
    say("no worker task's log could be read, so the report will not show when each worker acquired or lost the lease");
  return phases.sort((a, b) => a.at - b.at);
}
