/** Reports a backup or off-site copy that is late, and a run that failed or is incomplete. Exports the backup's age. */
import { splitBackupWarnings } from "../shared/backup-warnings";
import { CLOCK_SKEW_FIX_HINT, parsePastTime } from "../shared/clock-skew";
import type { BackupStatusCache } from "./backup-variables";
import type { Clocks } from "./clock-and-logger";
import { fingerprintFailureCause, OUTAGE_PAGE_ID, type AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";

export interface BackupMonitorSettings {
  /** Path of the Nomad variable that holds the outcome of the latest backup runs. */
  variable: string;
  lateAfterMs: number;
  /** Whether an off-site copy of the backups is configured. If so, a late copy also causes an alert. */
  copies: boolean;
}

type Recorded = "recoveryPoint" | "copied";

export class BackupMonitor {
  /** The steady clock's time of the newest backup and copy, as determined when each was first read. */
  private readonly newest = new Map<Recorded, { time: string | undefined; steadyAt: number; isFirst: boolean }>();

  constructor(
    private readonly settings: BackupMonitorSettings & { namespace: string },
    private readonly variables: BackupStatusCache,
    private readonly clocks: Clocks,
    private readonly pages: PageStore,
  ) {}

  report(): void {
    const { variable, namespace, copies } = this.settings;
    const status = this.variables.get(variable) ?? {};
    const failure = (status.lastFailure ?? "") > (status.lastSuccess ?? "") ? status.failure : undefined;
    const see = `See: nomad job status -namespace ${namespace} gvfx-backup, and docs/guides/backup.md`;
    const advice = {
      backup: `${failure ? `The last run failed: ${failure}. ` : ""}${see}`,
      copy: `${status.warning ? `${status.warning}. ` : ""}See the log of gvfx-backup's restic task`,
    };
    this.reportAge("late:backup", "backup", "recoveryPoint", advice.backup, status);
    if (copies) this.reportAge("late:copy", "off-site copy of the backup", "copied", advice.copy, status);

    const facts = { source: "gvfx-backup", ...status };
    if (failure) {
      const summary = `the backup failed: ${failure}`;
      this.pages.raise("backup:failed", "backup", {
        key: fingerprintFailureCause(failure),
        severity: "critical",
        summary,
        facts,
      });
    } else if (status.lastSuccess) this.pages.resolve("backup:failed", { summary: "the backup works again", facts });
    // Once no node is down, drop the warning that the last backup ran on the data node instead of the backup node.
    const isNodeDown = this.pages.listOpenKeys(OUTAGE_PAGE_ID).some((key) => key.startsWith("node:"));
    const { fallback, others } = splitBackupWarnings(status);
    const warnings = [
      ...(fallback && isNodeDown ? [{ key: "fallback", summary: fallback }] : []),
      ...others.map((summary) => ({ key: fingerprintFailureCause(summary), summary })),
    ].map((it): AlertCondition => ({ ...it, severity: "warning" }));
    this.pages.report("backup:incomplete", warnings, {
      kind: "backup",
      format: () => ({ summary: `the backup is incomplete: ${status.warning}`, facts }),
      describeRecovery: () =>
        status.lastSuccess && !failure ? "Resolved: the backup is no longer incomplete" : undefined,
    });
  }

  /** Alerts if the newest backup is older than `lateAfterMs`, or if there is still none after that long. */
  private reportAge(id: string, name: string, field: Recorded, advice: string, facts: Record<string, string>): void {
    const { lateAfterMs } = this.settings;
    const [time, ageMs] = [facts[field], this.measureAge(field)];
    const age = `the newest ${name} is ${Math.floor(ageMs / 60_000)} min old`;
    const raise = (summary: string, delayMs: number = 0): void =>
      this.pages.raise(id, "backup", { severity: "critical", summary, facts, delayMs });
    if (Number.isNaN(Date.parse(time)))
      raise(`there is no ${name} yet: the data is only on the data node. ${advice}`, lateAfterMs);
    else if (Number.isNaN(ageMs))
      raise(`the newest ${name} is dated ${time}, in the future, so its age is unknown. Fix: ${CLOCK_SKEW_FIX_HINT}`);
    else if (ageMs <= lateAfterMs) this.pages.resolve(id, { summary: `Resolved: ${age}`, facts });
    else
      raise(
        `${age}, over the limit of ${Math.round(lateAfterMs / 60_000)} min: ` +
          `if the data node is lost, so is everything written since. ${advice}`,
      );
  }

  /** Returns the age of the newest backup or copy, or NaN if it is unknown. A later clock step never lowers it. */
  private measureAge(field: Recorded): number {
    const [now, steadyNow] = [this.clocks.now(), this.clocks.steadyNow()];
    const [time, known] = [this.variables.get(this.settings.variable)?.[field], this.newest.get(field)];
    const ageMs = now - parsePastTime(time, now);
    // A node's clock may be behind at boot, so its correction may still raise the age of the first time that was read.
    if (known && known.time === time && !Number.isNaN(known.steadyAt))
      return Math.max(steadyNow - known.steadyAt, (known.isFirst && ageMs) || -Infinity);
    this.newest.set(field, { time, steadyAt: steadyNow - ageMs, isFirst: !known || Number.isNaN(known.steadyAt) });
    return ageMs;
  }

  /**
   * Returns the backup's gauges, keyed by metric name without prefix. Omits unknown values, so that an alert rule can
   * detect their absence.
   */
  gauges(): Record<string, number> {
    const status = this.variables.get(this.settings.variable);
    const time = (text: string | undefined) => Date.parse(text ?? "") / 1000;
    const all = {
      age_seconds: this.measureAge("recoveryPoint") / 1000,
      last_success: time(status?.lastSuccess),
      last_failure: time(status?.lastFailure),
      last_check: time(status?.checked),
      copy_age_seconds: this.settings.copies ? this.measureAge("copied") / 1000 : NaN,
      size_bytes: Number(status?.bytes ?? NaN),
      duration_seconds: Number(status?.seconds ?? NaN),
      late_after_seconds: this.settings.lateAfterMs / 1000,
    };
    return Object.fromEntries(Object.entries(all).filter(([, value]) => !Number.isNaN(value)));
  }
}
