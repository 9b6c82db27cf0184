/**
 * Alerts when the gvfx-backup-stream job stops reporting. That job sends its own alerts for lag and for a broken WAL
 * chain, even before a guardian is deployed, but cannot alert when it is not running.
 */
import { describe } from "./http";
import type { NomadApi, Variable } from "./ledger";
import { NomadJobs } from "./nomad-jobs";
import type { Runtime } from "./watch";

const REMIND_MS = 3_600_000;
/**
 * Age at which a report is stale. The job reports every 10 s, and the guardian reads at least every 15 s, which leaves
 * room for a Nomad leader election.
 */
const STALE_MS = 60_000;

export interface StreamSettings {
  job: string;
  /** Path of the Nomad variable that holds the job's report. */
  variable: string;
  maxLagMs: number;
}

export class StreamWatch {
  private readonly nomad: NomadJobs;
  /** The most recently read report. */
  private report: Record<string, string> = {};
  /**
   * Earliest time from which missing reports count, so that the job gets the full time limit to recover after an
   * outage.
   */
  private excusedUntil: number;
  private alertedAt: number | undefined;
  private reading = false;

  /**
   * @param isSilenceExplained Returns whether a planned downtime, or an outage that has its own alert, explains a
   * missing report.
   */
  constructor(
    private readonly settings: StreamSettings & { namespace: string },
    nomad: NomadApi,
    private readonly runtime: Runtime,
    private readonly alert: (severity: string, summary: string, facts: Record<string, string>) => void,
    private readonly explained: () => boolean,
  ) {
    this.nomad = new NomadJobs(nomad, settings.namespace);
    this.excusedUntil = runtime.now();
  }

  /**
   * Reads the job's report, and alerts if it is overdue. While Nomad is unreachable, the last report is used and
   * continues to age.
   */
  async look(): Promise<void> {
    if (this.reading) return;
    this.reading = true;
    try {
      this.report = (await this.nomad.get<Variable>(`/v1/var/${this.settings.variable}`))?.Items ?? {};
    } catch (error) {
      this.runtime.log("warning", `the report of ${this.settings.job} cannot be read: ${describe(error)}`);
    } finally {
      this.reading = false;
    }
    this.judge();
  }

  private judge(): void {
    const { job, namespace, maxLagMs } = this.settings;
    const now = this.runtime.now();
    const silentMs = now - (Date.parse(this.report.reportedAt ?? "") || -Infinity);
    if (this.explained()) this.excusedUntil = now;
    if (silentMs <= STALE_MS && this.alertedAt !== undefined) {
      this.alertedAt = undefined;
      this.runtime.log("info", `${job} reports again`);
      this.alert("info", `${job} reports again`, this.report);
    }
    if (Math.min(silentMs, now - this.excusedUntil) <= Math.max(maxLagMs, STALE_MS)) return;
    if (this.alertedAt !== undefined && now - this.alertedAt < REMIND_MS) return;
    this.alertedAt = now;
    const silence = Number.isFinite(silentMs)
      ? `has not reported for ${Math.floor(silentMs / 60_000)} min`
      : "has never reported";
    const summary = `${job} ${silence}: if the data node is lost, so is everything written since the last backup run. See: nomad job status -namespace ${namespace} ${job}, and docs/guides/backup.md`;
    this.runtime.log("error", summary);
    this.alert("critical", summary, this.report);
  }

  /**
   * Returns the stream's gauges, keyed by metric name without prefix. Omits the lag if there is no base backup, because
   * nothing can be restored without one.
   */
  gauges(): Record<string, number> {
    const now = this.runtime.now();
    const [reportedAt, until] = [this.report.reportedAt, this.report.until].map((text) => Date.parse(text ?? ""));
    const lagMs = (now - reportedAt <= STALE_MS ? reportedAt : now) - until;
    return {
      ...(this.report.base && !Number.isNaN(lagMs) ? { lag_seconds: Math.max(0, lagMs) / 1000 } : {}),
      max_lag_seconds: this.settings.maxLagMs / 1000,
    };
  }
}
