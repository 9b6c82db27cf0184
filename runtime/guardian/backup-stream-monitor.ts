/** Reports that the gvfx-backup-stream job has stopped reporting, that it lags, or that its WAL chain broke. */
import { parsePastTime } from "../shared/clock-skew";
import type { BackupStatusCache } from "./backup-variables";
import type { Clocks } from "./clock-and-logger";
import type { AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import { RenewalAge } from "./timestamp-ages";

/**
 * Age at which the backup stream's status report is stale. The job writes it every 10 s, and the guardian reads it
 * every 4 s, which leaves room for a Nomad leader election.
 */
const REPORT_STALE_AFTER_MS = 60_000;
/**
 * Maximum age of the recovery point at which the backup stream counts as caught up. In a healthy stream, it is a few
 * seconds old.
 */
const CAUGHT_UP_WITHIN_MS = 10_000;

export interface StreamMonitorSettings {
  job: string;
  /** Path of the Nomad variable that holds the backup stream's status. */
  variable: string;
  maxLagMs: number;
}

export class BackupStreamMonitor {
  private readonly reportAge: RenewalAge;

  constructor(
    private readonly settings: StreamMonitorSettings & { namespace: string; backupVariable: string },
    private readonly variables: BackupStatusCache,
    clocks: Clocks,
    private readonly pages: PageStore,
  ) {
    this.reportAge = new RenewalAge(clocks);
  }

  /** Returns the report, its times by the stream's own clock, and its age, which is infinite if it is unknown. */
  private read(): { report: Record<string, string>; reportedAt: number; until: number; silentMs: number } {
    const report = this.variables.get(this.settings.variable) ?? {};
    const reportedAt = Date.parse(report.reportedAt);
    const ageMs = this.reportAge.measure(reportedAt);
    const silentMs = Number.isNaN(ageMs) ? Infinity : ageMs;
    return { report, reportedAt, until: parsePastTime(report.until, reportedAt), silentMs };
  }

  report(): void {
    const { job, backupVariable, maxLagMs } = this.settings;
    const { report, reportedAt, until, silentMs } = this.read();
    const { late, base, brokenAt, broken } = report;
    const isFresh = silentMs <= REPORT_STALE_AFTER_MS;
    const common = { severity: "critical", facts: { ...report, source: job } } as const;
    const conditions: AlertCondition[] = [];
    if (!isFresh) {
      const summary = this.describeSilence(silentMs, report.reportedAt);
      conditions.push({
        key: "silent",
        severity: "critical",
        summary,
        facts: report,
        ageMs: silentMs,
        delayMs: Math.max(maxLagMs, REPORT_STALE_AFTER_MS),
      });
    } else if (late) conditions.push({ ...common, key: "lag", summary: late });
    // The backup stream's status keeps the latest WAL chain break indefinitely. So alert only if the break is recent,
    // or no base backup has followed it.
    const brokeAt = Date.parse(brokenAt ?? "");
    const isRecoverable = base || brokeAt < Date.parse(this.variables.get(backupVariable)?.recoverableFrom ?? "");
    if (isFresh && brokenAt && (!isRecoverable || Math.abs(reportedAt - brokeAt) < REPORT_STALE_AFTER_MS)) {
      const summary = `the WAL chain broke at ${brokenAt}: ${broken}. Newer writes cannot be restored until the next base backup, which starts by itself. See docs/guides/backup.md`;
      conditions.push({ ...common, key: "chain", level: brokeAt, levelKind: "time", summary });
    }
    const recoveries: Record<string, string | undefined> = {
      lag: reportedAt - until <= CAUGHT_UP_WITHIN_MS ? "continuous backup has caught up" : undefined,
      chain: "Resolved: continuous backup has a new base backup",
    };
    this.pages.report("backup-stream", conditions, {
      kind: "backup",
      describeRecovery: (key) => (!isFresh ? undefined : key in recoveries ? recoveries[key] : `${job} reports again`),
    });
  }

  private describeSilence(silentMs: number, reportedAt: string = ""): string {
    const { job, namespace } = this.settings;
    const silence = Number.isFinite(silentMs)
      ? `has not reported for ${Math.floor(silentMs / 60_000)} min`
      : Date.parse(reportedAt)
        ? `may have stopped, because a wrong clock dated its last report in the future (${reportedAt})`
        : "has never reported";
    return (
      `${job} ${silence}: if the data node is lost, so is everything written since the last backup run. ` +
      `See: nomad job status -namespace ${namespace} ${job}, and docs/guides/backup.md`
    );
  }

  /**
   * Returns the stream's gauges, keyed by metric name without prefix. Omits the lag if there is no base backup, because
   * nothing can be restored without one.
   */
  gauges(): Record<string, number> {
    const { report, reportedAt, until, silentMs } = this.read();
    const lagMs = reportedAt - until + (silentMs <= REPORT_STALE_AFTER_MS ? 0 : silentMs);
    return {
      ...(report.base && Number.isFinite(lagMs) ? { lag_seconds: Math.max(0, lagMs) / 1000 } : {}),
      max_lag_seconds: this.settings.maxLagMs / 1000,
    };
  }
}
