/** The guardian's settings and credentials. */
import type { AppBatchJobAlertSettings } from "./declared-run-monitor";
import type { AlertSecrets, DestinationSettings } from "../shared/alert-formats";
import type { Severity } from "./paging/conditions";
import type { PrometheusSettings } from "./prometheus-alerts";
import type { BackupMonitorSettings } from "./backup-monitor";
import type { StreamMonitorSettings } from "./backup-stream-monitor";
import type { FailedDeploymentSettings } from "./failed-deployments";
import type { NodeBootInfo } from "./state-format";
import type { NomadConnection } from "../shared/nomad";
import type { RebalanceSettings } from "./rebalancer";
import type { SamplerSettings } from "./sampler";
import type { MonitoredService } from "./service-monitor";
import type { StorageMonitorSettings } from "./storage-monitor";
import type { SystemJobSettings } from "./system-jobs";
import type { RollbackTriggerRule } from "./verdict";
import type { LockReaperSettings } from "./lock-reaper";

export type RollbackTriggerName =
  "duplicateIngestionRuns" | "unresolvedConvexWriteFailures" | "apiErrorRatio" | "rlErrorRatio";

export const ROLLBACK_TRIGGER_NAMES: readonly RollbackTriggerName[] = [
  "duplicateIngestionRuns",
  "unresolvedConvexWriteFailures",
  "apiErrorRatio",
  "rlErrorRatio",
];

export interface GuardianConfig {
  environment: string;
  /** Nomad namespace. */
  namespace: string;
  mode: "advise" | "act";
  /** Port that serves /healthz and /metrics. */
  port: number;
  sources: SamplerSettings;
  triggers: Record<RollbackTriggerName, RollbackTriggerRule>;
  keys: { workerOwner: string; workerLease: string; traffic: string; claims: string; tradingHalt: string };
  /** Path prefix of the Nomad variables that hold the guardian's audit log (ledger). */
  ledger: string;
  /** Age at which routine entries, such as periodic summaries, are deleted from the guardian's audit log (ledger). */
  ledgerRetentionMs: number;
  /**
   * For each periodic job, the severity of the alert that the guardian sends if a run fails without reporting the
   * failure itself.
   */
  periodicJobs: Readonly<Record<string, Severity>>;
  declaredJobs?: AppBatchJobAlertSettings;
  /** The environment's `services`. @default none */
  services?: readonly MonitoredService[];
  /** IDs of the jobs that hold the exchange's key, and whose orders a halt cannot stop. @default none */
  keyHolders?: readonly string[];
  /**
   * ID of the job that exits if its node's public IP address is not on the exchange's allowlist. Omitted if the
   * environment file has no `egress` setting.
   */
  addressCheckingJob?: string;
  /** Consul node names of the nodes that run the port guard. @default none */
  guardedNodes?: readonly string[];
  /** Health check URL of the legacy API. Omitted once legacy is retired. */
  legacyHealthUrl?: string;
  alerts: AlertSettings;
  /** Omitted if the environment has no metrics. */
  prometheus?: PrometheusSettings;
  outages: OutageDetectionSettings;
  appWork: AppHealthMonitorSettings;
  /** Settings for comparing the app's trading positions with the exchange's. Omitted if they are not compared. */
  positions?: PositionComparisonSettings;
  backup: BackupMonitorSettings;
  backupStream: StreamMonitorSettings;
  storage: StorageMonitorSettings;
  /**
   * Settings for rescheduling system jobs. Rescheduling runs in both guardian modes (`advise` and `act`), because it
   * changes neither the worker's owner nor the traffic. The same applies to `givenUpJobs` (reverting failed
   * deployments) and `spread` (rebalancing replicas).
   */
  systemJobs: SystemJobSettings;
  givenUpJobs: FailedDeploymentSettings;
  spread: RebalanceSettings;
  /**
   * Interval between rounds of the main loop, each of which probes the services and evaluates the rollback triggers.
   */
  probeIntervalMs: number;
  /** Interval between reads of the app's market data ingestion runs and of its retry queue. */
  readIntervalMs: number;
  /** Interval between status summaries in the guardian's audit log (ledger). */
  summaryIntervalMs: number;
}

export interface AlertSettings extends DestinationSettings {
  deadManIntervalMs: number;
  /** Time between the reminders of an unresolved critical alert. */
  repeatIntervalMs: number;
}

export interface AppHealthMonitorSettings extends LockReaperSettings {
  /** Base URL of the frontend, where the operator resumes a paused run of the trading agent. */
  frontend: string;
  /** False if the app's settings disable the trading agent's data store. */
  hasAgent: boolean;
  intervalMs: number;
}

export interface PositionComparisonSettings {
  /** ID of the API's Nomad job. */
  job: string;
  /** Symbols that the operator trades by hand. */
  exclude: readonly string[];
  /** Consul key that is "pass" once the data migration from the legacy host is verified. Unset after its retirement. */
  dataMoveKey?: string;
}

export interface GuardianCredentials {
  apiToken: string;
  alertSecrets: AlertSecrets;
  writer: string;
  /** Describes the node that the guardian runs on. */
  readNode: () => NodeBootInfo;
  nomad: NomadConnection;
  consul: { address: string; token: string };
}

export interface OutageDetectionSettings {
  endpoints: readonly HealthCheckEndpoint[];
  workerJob: string;
  /** HTTP header that makes the gateway route a request to Nomad's services, regardless of the traffic switch. */
  sideHeader: string;
  /** Path of the Nomad variable that stores the guardian's state. */
  variable: string;
  checkIntervalMs: number;
  pageAfterMs: number;
  resolveAfterMs: number;
  /** Longest allowed time without new market data. Set only if the worker streams market data. */
  maxSilenceMs?: number;
}

interface HealthCheckEndpoint {
  /**
   * ID of the finding that is reported when this endpoint is down, such as "node:server-1", "service:postgres", "vault"
   * or "api".
   */
  id: string;
  title: string;
  url: string;
  /** Whether users reach this endpoint through the gateway. */
  gateway?: boolean;
}
