/** The result of `gvfx status`. */
import type { OpenPage } from "../../../runtime/guardian/paging/conditions";
import type { OpenPagesResponse } from "../../../runtime/guardian/paging/silences";
import type { KitFreshnessStatus } from "../../keys/kit/status";
import type { PositionsStatus } from "../../trading/positions";
import type { TradingHaltState } from "../../trading/state";
import type { ObservedProcedureClaims } from "./claims";
import type { ContinuousBackupStatus } from "./continuous-backup";
import type { MarketDataStatus } from "./market-data";
import type { DataFreshness, ExpiringItem, JobStatus, ObservedPlatform, StatusProblem, QueryResult } from "./report";
import type { ReleaseStatus } from "./release";
import type { StorageStatus } from "./storage";
import type { TradingAgentStatus } from "../../trading/agent";

export interface PlatformStatus extends ObservedPlatform {
  readonly environment: string;
  readonly at: Date;
  readonly jobs: readonly JobStatus[];
  readonly ages: readonly DataFreshness[];
  readonly ends: readonly ExpiringItem[];
  readonly claims: ObservedProcedureClaims["claims"];
  readonly continuousBackup: QueryResult<ContinuousBackupStatus>;
  readonly storage: QueryResult<StorageStatus>;
  /** Status of the recovery kit. A missing or stale kit is only a warning, because the platform runs without one. */
  readonly kit: KitFreshnessStatus;
  /**
   * The trading halt's state; absent if Consul records no halt. A halt that is fully in effect is not reported as a
   * problem, because the operator ordered it.
   */
  readonly trading?: TradingHaltState;
  readonly agent?: TradingAgentStatus;
  readonly positions?: PositionsStatus;
  /** The commit of the app that runs. Absent if Nomad cannot be read, or the app is not deployed. */
  readonly release?: ReleaseStatus;
  /** Warning about a vulnerable image in the lock file, with its fix. It does not make the platform unhealthy. */
  readonly imageAdvisory?: string;
  /**
   * The worker's market data report: whether the stored rows match the exchange's, and the progress of their repair.
   * Absent if no worker runs on Nomad.
   */
  readonly marketData?: QueryResult<MarketDataStatus>;
  /**
   * The guardian's open pages (unresolved alerts). Each is added to `problems`, unless that already reports its
   * condition.
   */
  readonly pages: QueryResult<readonly OpenPage[]>;
  /** The alert silences that the guardian applies. Absent if its open pages could not be read. */
  readonly silences?: OpenPagesResponse["silences"];
  readonly undeliveredAlerts?: OpenPagesResponse["undelivered"];
  readonly problems: readonly StatusProblem[];
  /** One message for each item that could not be checked, with the reason. */
  readonly unchecked: readonly string[];
  /** Vault's display name. Absent in an environment without Vault. */
  readonly vaultName?: string;
}
