/**
 * Monitors the status that the backup job records. Exports the newest backup's age, and alerts when a backup is late.
 */
import { CLOCK_FIX, isInFuture, parsePastTime } from "../shared/clock-skew";
import { describeError } from "../shared/errors";
import { NomadClient, type NomadConnection } from "../shared/nomad";
import type { ClockAndLogger } from "./clock-and-logger";
import type { OpenPage, PageSource } from "./open-pages";

/** Interval between repeated alerts about a late backup. A newly started guardian also repeats the alert. */
const ALERT_REPEAT_MS = 3_600_000;

export interface BackupMonitorSettings {
  /** Path of the Nomad variable that holds the outcome of the latest backup runs. */
  variable: string;
  lateAfterMs: number;
  /** Whether an off-site copy of the backups is configured. If so, a late copy also causes an alert. */
  copies: boolean;
}

interface BackupAge {
  what: string;
  late: boolean;
  summary: string;
  at: number | undefined;
}

/**
 * Returns the age and lateness of the backup and, if configured, of its off-site copy.
 * @param status The backup job's status, or undefined if it has recorded none yet.
 * @param since When monitoring began. A new platform has no backup, which counts as late only `lateAfterMs` after this
 * time.
 */
function assessBackupAges(
  status: Record<string, string> | undefined,
  { lateAfterMs, copies, namespace }: BackupMonitorSettings & { namespace: string },
  now: number,
  since: number,
): BackupAge[] {
  const assess = (what: string, name: string, text: string | undefined, advice: string) => {
    const at = Date.parse(text ?? "");
    if (Number.isNaN(at))
      return {
        what,
        late: now - since > lateAfterMs,
        at: undefined,
        summary: `there is no ${name} yet: the data is only on the data node. ${advice}`,
      };
    if (isInFuture(at, now))
      return {
        what,
        late: true,
        at,
        summary: `the newest ${name} is dated ${text}, in the future, so its age is unknown. Fix: ${CLOCK_FIX}`,
      };
    const minutes = Math.floor((now - at) / 60_000);
    return now - at > lateAfterMs
      ? {
          what,
          late: true,
          at,
          summary:
            `the newest ${name} is ${minutes} min old, over the limit of ${Math.round(lateAfterMs / 60_000)} min: ` +
            `if the data node is lost, so is everything written since. ${advice}`,
        }
      : { what, late: false, at, summary: `the newest ${name} is ${minutes} min old` };
  };
  const failure =
    status?.failure && (status.lastFailure ?? "") > (status.lastSuccess ?? "")
      ? `The last run failed: ${status.failure}. `
      : "";
  return [
    assess(
      "backup",
      "backup",
      status?.recoveryPoint,
      `${failure}See: nomad job status -namespace ${namespace} gvfx-backup, and docs/guides/backup.md`,
    ),
    ...(copies
      ? [
          assess(
            "copy",
            "off-site copy of the backup",
            status?.copied,
            `${status?.warning ? `${status.warning}. ` : ""}See the log of gvfx-backup's restic task`,
          ),
        ]
      : []),
  ];
}

export class BackupMonitor implements PageSource {
  private readonly nomad: NomadClient;
  private readonly now: () => number;
  private readonly log: ClockAndLogger["log"];
  private status: Record<string, string> | undefined;
  private readonly since: number;
  private isReading = false;
  /** Time of the last lateness alert, by subject ("backup" or "copy"). */
  private readonly alertedAt = new Map<string, number>();

  constructor(
    private readonly settings: BackupMonitorSettings & { namespace: string },
    nomad: NomadConnection,
    { now, log }: ClockAndLogger,
    private readonly alert: (severity: string, summary: string, facts: Record<string, string | number>) => void,
  ) {
    this.nomad = new NomadClient(nomad, settings.namespace);
    this.now = now;
    this.log = log;
    this.since = now();
  }

  /**
   * Reads the backup status, and alerts if a backup is late. While Nomad is unreachable, the last status is used and
   * continues to age.
   */
  async check(): Promise<void> {
    if (this.isReading) return;
    this.isReading = true;
    try {
      this.status = (await this.nomad.readVariable(this.settings.variable))?.Items;
    } catch (error) {
      this.log("warning", `the backup's status cannot be read: ${describeError(error)}`);
    } finally {
      this.isReading = false;
    }
    this.updateAlerts();
  }

  private updateAlerts(): void {
    const now = this.now();
    for (const { what, late, summary } of assessBackupAges(this.status, this.settings, now, this.since)) {
      const said = this.alertedAt.get(what);
      if (late && (said === undefined || now - said >= ALERT_REPEAT_MS)) {
        this.alertedAt.set(what, now);
        this.log("error", summary);
        this.alert("critical", summary, { ...this.status });
      } else if (!late && said !== undefined) {
        this.alertedAt.delete(what);
        this.log("info", summary);
        this.alert("info", `Resolved: ${summary}`, { ...this.status });
      }
    }
  }

  /**
   * Returns the backup's gauges, keyed by metric name without prefix. Omits unknown values, so that an alert rule can
   * detect their absence.
   */
  gauges(): Record<string, number> {
    const now = this.now();
    const time = (text: string | undefined) => Date.parse(text ?? "") / 1000;
    const age = (text: string | undefined) => (now - parsePastTime(text, now)) / 1000;
    const all = {
      age_seconds: age(this.status?.recoveryPoint),
      last_success: time(this.status?.lastSuccess),
      last_failure: time(this.status?.lastFailure),
      last_check: time(this.status?.checked),
      copy_age_seconds: this.settings.copies ? age(this.status?.copied) : NaN,
      size_bytes: Number(this.status?.bytes ?? NaN),
      duration_seconds: Number(this.status?.seconds ?? NaN),
      late_after_seconds: this.settings.lateAfterMs / 1000,
    };
    return Object.fromEntries(Object.entries(all).filter(([, value]) => !Number.isNaN(value)));
  }

  listOpenPages(): OpenPage[] {
    return assessBackupAges(this.status, this.settings, this.now(), this.since)
      .filter(({ what, late }) => late && this.alertedAt.has(what))
      .map(({ what, summary }) => ({ id: `late:${what}`, severity: "critical", summary }));
  }
}
