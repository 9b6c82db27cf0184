/**
 * Releases the ingestion locks of dead processes, which would otherwise block the polled market data feeds for 30
 * minutes. Queries each API and worker allocation for the locks that it holds. An unresponsive allocation keeps its
 * locks while Nomad reports it as running.
 */
import type { MarketDataReport } from "../../contracts/market-data-report";
import { sendHttpRequest, tryParseJson } from "../shared/http";
import {
  markIngestionRunAbandoned,
  MANUAL_UNLOCK_RUN_ERROR_SUMMARY,
  listRecentIngestionRuns,
  type IngestLock,
} from "../shared/ingest-locks";
import type { NomadClient } from "../shared/nomad";
import type { AllocationWithPorts } from "../shared/nomad-types";
import { formatMarketDataIngestionId, APP_STATUS_REPORT_HTTP_PATH, type AppStatusReport } from "../shared/work-report";
import { isRunningAllocation } from "./allocations";

export interface LockReaperSettings {
  /** Base URL of Convex. */
  convex: string;
  /** The jobs whose processes take ingest locks. */
  jobs: readonly string[];
}

const REPORT_TIMEOUT_MS = 5_000;
const RELEASED_SUMMARY = "released by the guardian: its holder is dead";

export class IngestLockReaper {
  /** The Nomad allocation that last reported holding the locks of each unfinished data ingestion. */
  private readonly holders = new Map<string, string>();
  /** IDs of the ingestion runs whose lock no live process held in the previous check. */
  private suspects = new Set<string>();
  /** The problems that the app's processes reported in the last check, by ID. */
  problems: Record<string, string> = {};
  /** The worker's market data report from the last check. */
  marketData: MarketDataReport | undefined;

  /**
   * @param mayLegacyHoldLocks Returns whether legacy's processes may be running. They share Convex after the data move,
   *   but do not report their locks.
   */
  constructor(
    private readonly settings: LockReaperSettings,
    private readonly nomad: Pick<NomadClient, "listAllocationsWithPorts">,
    private readonly mayLegacyHoldLocks: () => Promise<boolean>,
  ) {}

  /** Releases the ingest locks whose holder is dead. @returns the ingestion runs that were released */
  async check(): Promise<IngestLock[]> {
    const { convex } = this.settings;
    // List the ingestion runs before querying the allocations. Otherwise a lock taken between the two requests would
    // appear to have no holder.
    const runs = await listRecentIngestionRuns(convex);
    const dead = await this.findDead(runs.filter(({ status }) => status === "running"));
    // Release a lock only if it had no live holder in two consecutive checks: its run may just have finished.
    const released = dead.filter(({ id }) => this.suspects.has(id));
    this.suspects = new Set(dead.map(({ id }) => id));
    for (const run of released) await markIngestionRunAbandoned(convex, run, RELEASED_SUMMARY);
    // The app's fix_locks.ts marks hung ingestion runs as failed, which starts a five-minute backoff. Mark them as
    // abandoned instead, to end that backoff.
    for (const run of runs)
      if (run.status === "failed" && run.error_summary === MANUAL_UNLOCK_RUN_ERROR_SUMMARY)
        await markIngestionRunAbandoned(convex, run, MANUAL_UNLOCK_RUN_ERROR_SUMMARY);
    return released;
  }

  private async findDead(open: readonly IngestLock[]): Promise<IngestLock[]> {
    const reports: AppStatusReport[] = [];
    const silent = new Set<string>();
    const allocations = await this.nomad.listAllocationsWithPorts(this.settings.jobs);
    await Promise.all(
      allocations.map(async (allocation) => {
        const report = await requestReport(allocation);
        if (report) {
          reports.push(report);
          for (const ingest of [...report.held, ...report.dropped]) this.holders.set(ingest, allocation.ID);
        } else if (isRunningAllocation(allocation)) silent.add(allocation.ID);
      }),
    );
    this.problems = Object.assign(silent.size > 0 ? this.problems : {}, ...reports.map(({ problems }) => problems));
    this.marketData = reports.find(({ marketData }) => marketData)?.marketData;
    const openIngests = new Set(open.map(formatMarketDataIngestionId));
    for (const ingest of this.holders.keys()) if (!openIngests.has(ingest)) this.holders.delete(ingest);

    const unclaimed = open.filter(
      (run) => !reports.some(({ held }) => held.includes(formatMarketDataIngestionId(run))),
    );
    const haveAllAnswered = unclaimed.length > 0 && silent.size === 0 && !(await this.mayLegacyHoldLocks());
    return unclaimed.filter((run) => {
      const holder = this.holders.get(formatMarketDataIngestionId(run));
      if (holder) return !silent.has(holder);
      return haveAllAnswered && !reports.some(({ acquiring }) => acquiring.includes(run.source_type));
    });
  }
}

/** Queries an allocation for its ingest locks and problems, even if Nomad marks it lost: tasks outlive their agent. */
async function requestReport({ AllocatedResources }: AllocationWithPorts): Promise<AppStatusReport | undefined> {
  const [port] = AllocatedResources?.Shared.Ports ?? [];
  if (!port) return undefined;
  const url = `http://${port.HostIP}:${port.Value}${APP_STATUS_REPORT_HTTP_PATH}`;
  const response = await sendHttpRequest(url, { timeoutMs: REPORT_TIMEOUT_MS }).catch(() => undefined);
  const report = tryParseJson<AppStatusReport>(response?.text ?? "");
  return Array.isArray(report?.held) ? report : undefined;
}
