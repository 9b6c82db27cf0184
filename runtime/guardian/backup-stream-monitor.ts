/**
 * Alerts when the gvfx-backup-stream job stops reporting. That job sends its own alerts for lag and for a broken WAL
 * chain, even before a guardian is deployed, but cannot alert when it is not running.
 */
import { isInFuture, parsePastTime } from "../shared/clock-skew";
import { describeError } from "../shared/errors";
import { type NomadConnection, NomadClient } from "../shared/nomad";
import type { ClockAndLogger } from "./clock-and-logger";
import type { OpenPage, PageSource } from "./open-pages";

const ALERT_REPEAT_MS = 3_600_000;
/**
 * Age at which a report is stale. The job reports every 10 s, and the guardian reads at least every 15 s, which leaves
 * room for a Nomad leader election.
 */
const REPORT_STALE_AFTER_MS = 60_000;

export interface StreamMonitorSettings {
  job: string;
  /** Path of the Nomad variable that holds the backup stream's status. */
  variable: string;
  maxLagMs: number;
}

export class BackupStreamMonitor implements PageSource {
  private readonly nomad: NomadClient;
  /** The backup stream's status report, as last read from its Nomad variable. */
  private report: Record<string, string> = {};
  /**
   * Earliest time from which missing status reports count toward an alert, so that the backup stream job gets the full
   * time limit to recover after an outage.
   */
  private silenceCountsFrom: number;
  private alertedAt: number | undefined;
  private summary = "";
  private isReading = false;

  /**
   * @param isSilenceExplained Returns whether a planned downtime, or an outage that has its own alert, explains a
   * missing report.
   */
  constructor(
    private readonly settings: StreamMonitorSettings & { namespace: string },
    nomad: NomadConnection,
    private readonly runtime: ClockAndLogger,
    private readonly alert: (severity: string, summary: string, facts: Record<string, string>) => void,
    private readonly isSilenceExplained: () => boolean,
  ) {
    this.nomad = new NomadClient(nomad, settings.namespace);
    this.silenceCountsFrom = runtime.now();
  }

  /**
   * Reads the backup stream's status, and alerts if it has not been updated in time. While Nomad is unreachable, the
   * last status is used and continues to age.
   */
  async check(): Promise<void> {
    if (this.isReading) return;
    this.isReading = true;
    try {
      this.report = (await this.nomad.readVariable(this.settings.variable))?.Items ?? {};
    } catch (error) {
      this.runtime.log("warning", `the report of ${this.settings.job} cannot be read: ${describeError(error)}`);
    } finally {
      this.isReading = false;
    }
    this.updateAlert();
  }

  private updateAlert(): void {
    const { job, namespace, maxLagMs } = this.settings;
    const now = this.runtime.now();
    const silentMs = now - (parsePastTime(this.report.reportedAt, now) || -Infinity);
    if (this.isSilenceExplained() || now < this.silenceCountsFrom) this.silenceCountsFrom = now;
    if (silentMs <= REPORT_STALE_AFTER_MS && this.alertedAt !== undefined) {
      this.alertedAt = undefined;
      this.runtime.log("info", `${job} reports again`);
      this.alert("info", `${job} reports again`, this.report);
    }
    if (Math.min(silentMs, now - this.silenceCountsFrom) <= Math.max(maxLagMs, REPORT_STALE_AFTER_MS)) return;
    if (this.alertedAt !== undefined && now - this.alertedAt < ALERT_REPEAT_MS) return;
    this.alertedAt = now;
    const silence = Number.isFinite(silentMs)
      ? `has not reported for ${Math.floor(silentMs / 60_000)} min`
      : isInFuture(Date.parse(this.report.reportedAt ?? ""), now)
        ? `may have stopped, because a wrong clock dated its last report in the future (${this.report.reportedAt})`
        : "has never reported";
    this.summary =
      `${job} ${silence}: if the data node is lost, so is everything written since the last backup run. ` +
      `See: nomad job status -namespace ${namespace} ${job}, and docs/guides/backup.md`;
    this.runtime.log("error", this.summary);
    this.alert("critical", this.summary, this.report);
  }

  /**
   * Returns the stream's gauges, keyed by metric name without prefix. Omits the lag if there is no base backup, because
   * nothing can be restored without one.
   */
  gauges(): Record<string, number> {
    const now = this.runtime.now();
    const [reportedAt, until] = [this.report.reportedAt, this.report.until].map((text) => parsePastTime(text, now));
    const lagMs = (now - reportedAt <= REPORT_STALE_AFTER_MS ? reportedAt : now) - until;
    return {
      ...(this.report.base && !Number.isNaN(lagMs) ? { lag_seconds: Math.max(0, lagMs) / 1000 } : {}),
      max_lag_seconds: this.settings.maxLagMs / 1000,
    };
  }

  listOpenPages(): OpenPage[] {
    return this.alertedAt === undefined ? [] : [{ id: "backup-stream", severity: "critical", summary: this.summary }];
  }
}
