/** Reports a backup or off-site copy that is late, and a run that failed or is incomplete. Exports the backup's age. */
import { CLOCK_SKEW_FIX_HINT, isInFuture, parsePastTime } from "../shared/clock-skew";
import type { BackupStatusCache } from "./backup-variables";
import { fingerprintFailureCause, OUTAGE_PAGE_ID, type AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";

export interface BackupMonitorSettings {
  /** Path of the Nomad variable that holds the outcome of the latest backup runs. */
  variable: string;
  lateAfterMs: number;
  /** Whether an off-site copy of the backups is configured. If so, a late copy also causes an alert. */
  copies: boolean;
}

export class BackupMonitor {
  constructor(
    private readonly settings: BackupMonitorSettings & { namespace: string },
    private readonly variables: BackupStatusCache,
    private readonly now: () => number,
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
    this.reportAge("late:backup", "backup", status.recoveryPoint, advice.backup, status);
    if (copies) this.reportAge("late:copy", "off-site copy of the backup", status.copied, advice.copy, status);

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
    const warnings = (status.warning?.split("; ") ?? []).flatMap((summary): AlertCondition[] => {
      const key = summary.startsWith("the run was on the data node") ? "fallback" : fingerprintFailureCause(summary);
      return key === "fallback" && !isNodeDown ? [] : [{ key, severity: "warning", summary }];
    });
    this.pages.report("backup:incomplete", warnings, {
      kind: "backup",
      format: () => ({ summary: `the backup is incomplete: ${status.warning}`, facts }),
      describeRecovery: () =>
        status.lastSuccess && !failure ? "Resolved: the backup is no longer incomplete" : undefined,
    });
  }

  /** Alerts if the newest backup is older than `lateAfterMs`, or if there is still none after that long. */
  private reportAge(id: string, name: string, time: string | undefined, advice: string, facts: object): void {
    const { lateAfterMs } = this.settings;
    const [at, now] = [Date.parse(time ?? ""), this.now()];
    const age = `the newest ${name} is ${Math.floor((now - at) / 60_000)} min old`;
    const raise = (summary: string, delayMs: number = 0): void =>
      this.pages.raise(id, "backup", { severity: "critical", summary, facts, delayMs });
    if (Number.isNaN(at)) raise(`there is no ${name} yet: the data is only on the data node. ${advice}`, lateAfterMs);
    else if (isInFuture(at, now))
      raise(`the newest ${name} is dated ${time}, in the future, so its age is unknown. Fix: ${CLOCK_SKEW_FIX_HINT}`);
    else if (now - at <= lateAfterMs) this.pages.resolve(id, { summary: `Resolved: ${age}`, facts });
    else
      raise(
        `${age}, over the limit of ${Math.round(lateAfterMs / 60_000)} min: ` +
          `if the data node is lost, so is everything written since. ${advice}`,
      );
  }

  /**
   * Returns the backup's gauges, keyed by metric name without prefix. Omits unknown values, so that an alert rule can
   * detect their absence.
   */
  gauges(): Record<string, number> {
    const [now, status] = [this.now(), this.variables.get(this.settings.variable)];
    const time = (text: string | undefined) => Date.parse(text ?? "") / 1000;
    const age = (text: string | undefined) => (now - parsePastTime(text, now)) / 1000;
    const all = {
      age_seconds: age(status?.recoveryPoint),
      last_success: time(status?.lastSuccess),
      last_failure: time(status?.lastFailure),
      last_check: time(status?.checked),
      copy_age_seconds: this.settings.copies ? age(status?.copied) : NaN,
      size_bytes: Number(status?.bytes ?? NaN),
      duration_seconds: Number(status?.seconds ?? NaN),
      late_after_seconds: this.settings.lateAfterMs / 1000,
    };
    return Object.fromEntries(Object.entries(all).filter(([, value]) => !Number.isNaN(value)));
  }
}
