/**
 * Interfaces to the systems that a cutover inspects and changes. Tests implement them in memory. Queries have no side
 * effects, and every change is idempotent.
 */
import type { CheckOutcome } from "../../scripts/command/outcome";
import type { MarketDataReportOrError } from "../../scripts/data/backfill/worker-report";
import type { HandoverResult } from "../../scripts/worker/handover";
import type { FreshnessThresholds } from "../systems/thresholds";
import type { WorkerGuard } from "../../scripts/systems/legacy/worker-guard";
import type { CutoverSide } from "../../scripts/systems/sides";
import type { PlannedDowntimeAnnouncer } from "../downtime";
import type { GuardianLedgerEntry } from "./guardian-entry";
import type { StepOutcome } from "./step";

const LEGACY_PROCESSES = ["worker", "api", "frontend"] as const;
export type LegacyProcess = (typeof LEGACY_PROCESSES)[number];

export interface LegacyWorkerStatus {
  /** Whether the pid file's process is the wrapper that starts the worker only while it holds the Consul lease. */
  readonly underLease: boolean;
  /**
   * The process in the pid file, such as "process 4711 (bun run src/jobs/worker.ts)", or undefined if it is not
   * running.
   */
  readonly running: string | undefined;
  /** Whether the process in the pid file is the worker, and not another program that has reused its pid. */
  readonly ours: boolean;
  /** Other worker processes that run from the same checkout but are not in the pid file. */
  readonly foreign: readonly string[];
}

/** Controls the app's processes on the legacy host. Every method throws if the host is unreachable. */
export interface LegacyProcessControl {
  worker(): Promise<LegacyWorkerStatus>;
  /**
   * Verifies the identity of the process in the pid file, stops it, and waits until it has exited.
   * @throws Error if the pid belongs to another program, or the process does not exit
   */
  stop(process: LegacyProcess): Promise<void>;
  /**
   * Starts the process unless it is already running. For the worker, first removes the worker guard.
   * @throws Error if it is not running afterwards
   */
  start(process: LegacyProcess): Promise<void>;
  /** Returns the CONVEX_URL of each running process, or "unknown" if the process's environment cannot be read. */
  convexUrls(): Promise<ReadonlyMap<string, string>>;
}

export interface CutoverConsulKeyValues {
  readonly owner: string | undefined;
  readonly traffic: string | undefined;
  readonly sections: string | undefined;
}

/** Reads and changes whether legacy or Nomad may run the worker. */
export interface CutoverLeaseClient {
  /**
   * Returns the side whose worker holds the lease, "other" if the holder's side is unknown, or undefined if the lease
   * is free.
   */
  holder(): Promise<CutoverSide | "other" | undefined>;
  /** Sets the worker's owner by check-and-set, and waits until that side's worker holds the lease. */
  give(
    to: CutoverSide,
    options: { readonly legacyWorkerStopped: boolean },
    signal: AbortSignal,
  ): Promise<HandoverResult>;
  /**
   * Assigns the worker to legacy or Nomad in Consul, without waiting for it to acquire the lease. Used for a worker
   * that runs without the lease.
   * @throws Error if another client sets the owner concurrently
   */
  assign(to: CutoverSide): Promise<void>;
  /**
   * Clears the worker's owner, and waits until the lease is free.
   * @throws Error if the lease is not released
   */
  giveToNobody(signal: AbortSignal): Promise<void>;
}

/** A worker found in a machine's process list. */
export interface WorkerProcess {
  readonly side: CutoverSide;
  /** The worker's location, such as "server-1, allocation 8a3f" or "legacy, process 4711". */
  readonly where: string;
  /** Number of connections that the worker's processes have to the exchange, or undefined if they cannot be listed. */
  readonly exchangeSockets: number | undefined;
}

/** The workers found in the process lists of all machines. */
export interface WorkerInventory {
  readonly seen: readonly WorkerProcess[];
  /** Machines that could not be inspected, each with the reason. They may be running a worker. */
  readonly hidden: readonly string[];
}

/** Results of test requests sent through the gateways. */
export interface TrafficCheckResult {
  readonly requests: number;
  readonly failed: number;
  readonly bySide: Readonly<Record<CutoverSide, number>>;
}

export interface RollbackTriggerStatus {
  /**
   * The combined verdict of all rollback triggers, as last logged by the guardian (the monitoring job). Undefined if it
   * has logged nothing.
   */
  readonly verdict: string | undefined;
  /**
   * ISO 8601 time since which no rollback trigger has failed, and the event log of the guardian (the monitoring job)
   * has had no gap. Undefined while a trigger fails or the guardian is not logging.
   */
  readonly healthySince: string | undefined;
  /**
   * Seconds since the guardian (the monitoring job) last wrote to its event log, or Infinity if it never has. The
   * platform is unmonitored while the guardian writes nothing.
   */
  readonly silentFor: number;
  /** The rollback triggers whose latest verdict is "fail", each as "<trigger>: <reason>". */
  readonly failing: readonly string[];
  /** The names of those triggers. */
  readonly failedTriggers: readonly string[];
}

/** The verdict of the rollback triggers, and the names of those that fail. */
export type RollbackTriggerOutcome = CheckOutcome & { readonly failedTriggers?: readonly string[] };

export interface CandleAndFundingCoverage {
  readonly outcome: CheckOutcome;
  /** Number of missing candles, plus one for each gap in the funding rates. */
  readonly missingRows: number;
}

export interface CutoverClients {
  readonly legacy: LegacyProcessControl;
  readonly workerGuard: Pick<WorkerGuard, "install">;
  readonly lease: CutoverLeaseClient;
  /** Undefined if the app stores no agent in Postgres, and so has none. */
  readonly thresholds: FreshnessThresholds | undefined;
  switches(): Promise<CutoverConsulKeyValues>;
  /**
   * Sets a Consul key by check-and-set: "traffic" (whether the gateways route to legacy or Nomad) or "sections"
   * (whether the app's market sections are open or closed).
   * @throws Error if another client changed it in between
   */
  setSwitch(name: "traffic" | "sections", to: string): Promise<void>;
  /** Runs the checks of `gvfx doctor` and the cutover's own preflight checks. */
  doctor(signal: AbortSignal): Promise<CheckOutcome>;
  /** Runs `terraform plan` for each stack, and returns whether the plan is empty or why planning failed. */
  plans(signal: AbortSignal): Promise<ReadonlyMap<string, "empty" | "changes" | { readonly problem: string }>>;
  /** URL at which the legacy host reaches the platform's Convex. */
  readonly convexUrl: string;
  /** Returns the data move's recorded verdict, and the local path of its snapshot. */
  dataMove(): Promise<{ readonly verdict: string | undefined; readonly snapshot: string | undefined }>;
  /** Returns whether the snapshot file exists and passes validation. */
  isSnapshotIntact(path: string): Promise<boolean>;
  smoke(side: CutoverSide, signal: AbortSignal): Promise<CheckOutcome>;
  /** Checks the market data that Nomad's worker will not backfill: the live feeds, and how far back candles reach. */
  feeds(signal: AbortSignal): Promise<CheckOutcome>;
  /** Checks that no candle or funding rate is missing, unless the exchange lacks it too. */
  coverage(signal: AbortSignal): Promise<CandleAndFundingCoverage>;
  /** Reads the report in which Nomad's worker compares its stored market data with the exchange's. */
  workerReport(signal: AbortSignal): Promise<MarketDataReportOrError>;
  sections(expected: "open" | "closed", signal: AbortSignal): Promise<CheckOutcome>;
  workers(): Promise<WorkerInventory>;
  traffic(requests: number, signal: AbortSignal): Promise<TrafficCheckResult>;
  /** Checks in the platform's database that every live feed has recent rows, and that new rows arrive. */
  freshData(signal: AbortSignal): Promise<CheckOutcome>;
  /**
   * Returns the event log entries of the guardian (the monitoring job) from `since` onwards, and the last entry before
   * that time.
   */
  guardianEntries(since: Date): Promise<readonly GuardianLedgerEntry[]>;
  /** Evaluates the rollback triggers from the latest event log entries of the guardian (the monitoring job). */
  triggers(): Promise<RollbackTriggerOutcome>;
  /** Undoes the data move, as `gvfx data move undo` does, so that legacy uses its own Convex again. */
  undoDataMove(signal: AbortSignal, claim?: PlannedDowntimeAnnouncer): Promise<StepOutcome>;
  /** Records in Consul whether post-cutover monitoring passed. Terraform checks this before legacy is retired. */
  recordWatch(verdict: "pass" | "none"): Promise<void>;
  readonly clock: { now(): Date; wait(ms: number, signal: AbortSignal): Promise<void> };
}
