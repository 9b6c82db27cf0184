/**
 * Reports a test restore (rehearsal) that failed or is overdue, and a disk that will soon be full. Neither counts as an
 * outage.
 */
import { REHEARSAL_JOB, REHEARSAL_STATUS_VARIABLE } from "../../contracts/backup-rehearsal";
import { DISK_USAGE_VARIABLE, type Disk } from "../../contracts/disk-usage";
import type { BackupStatusCache } from "./backup-variables";
import { fingerprintFailureCause, type AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import {
  assessDiskTrends,
  describeDiskTrend,
  DISK_FULL_ALERT_WITHIN_DAYS,
  DISK_FULL_FIX_HINT,
  isDiskFullSoon,
  type DiskLimits,
  type DiskTrend,
} from "../shared/disk-trend";
import {
  assessRestoreRehearsals,
  RESTORE_REHEARSAL_DOCS_PATH,
  type RestoreRehearsalAssessment,
  type RestoreRehearsalIntervals,
} from "./rehearsals";

/**
 * After an outage or the guardian's start, delays alerts about an overdue restore rehearsal or disk measurement until
 * the hourly job has had time to run and to finish a restore.
 */
const AFTER_CATCHING_UP = { ageMs: Infinity, delayMs: 2 * 3_600_000 };
/** A disk's alert resolves once it is more than this many days from full. The extra two days prevent flapping. */
const DISK_RESOLVE_DAYS = DISK_FULL_ALERT_WITHIN_DAYS + 2;
/** Thresholds, in days until a disk is full, at which its alert escalates. */
const DISK_WORSE_DAYS = [7, 2, 0];

export interface StorageMonitorSettings {
  /** Path of the Nomad variable that holds the outcome of the latest backup runs. */
  readonly backupVariable: string;
  readonly rehearsals: RestoreRehearsalIntervals;
  readonly disks: Readonly<Record<Disk, DiskLimits>>;
}

export class StorageMonitor {
  constructor(
    private readonly settings: StorageMonitorSettings,
    private readonly variables: BackupStatusCache,
    private readonly now: () => number,
    private readonly pages: PageStore,
  ) {}

  report(): void {
    for (const rehearsal of this.assessRehearsals()) this.reportRehearsal(rehearsal);
    for (const trend of this.assessDisks()) this.reportDisk(trend);
  }

  private reportRehearsal({ repository, state, overdue, problem }: RestoreRehearsalAssessment): void {
    const subject = `the restore rehearsal from the ${repository === "s3" ? "off-site" : "local"} repository`;
    const failure = this.variables.get(REHEARSAL_STATUS_VARIABLE)?.[`${repository}Failure`] ?? "no cause was recorded";
    const facts = { repository };
    // Identify a restore rehearsal's failure by its task and step only, because the remaining text varies by run.
    const failed: AlertCondition = {
      key: fingerprintFailureCause(failure.split(": ", 2).join()),
      severity: "critical",
      summary: `${subject} failed: ${failure}. See ${RESTORE_REHEARSAL_DOCS_PATH}`,
      facts: { ...facts, source: REHEARSAL_JOB },
    };
    const summary = `${problem}. Fix: see ${RESTORE_REHEARSAL_DOCS_PATH}`;
    const late: AlertCondition = { key: "overdue", severity: "warning", summary, facts, ...AFTER_CATCHING_UP };
    this.pages.report(`storage:${repository}`, state === "failed" ? [failed] : overdue ? [late] : [], {
      kind: "backup",
      describeRecovery: () => (state === "passed" ? `Resolved: ${subject} passes again` : undefined),
    });
  }

  private reportDisk(trend: DiskTrend): void {
    const { disk, state, daysUntilFull = Infinity } = trend;
    const summary = describeDiskTrend(trend);
    const raise = (condition: string, fix: string, more: Partial<AlertCondition>): void =>
      this.pages.raise(`storage:${disk}:${condition}`, "disk", {
        severity: "warning",
        summary: `${summary}. Fix: ${fix}`,
        facts: { disk, condition },
        ...more,
      });
    if (state === "unmeasured") return raise("unmeasured", "gvfx logs backup-stream", AFTER_CATCHING_UP);
    this.pages.resolve(`storage:${disk}:unmeasured`, `Resolved: the ${disk} disk is measured again`);
    const level = DISK_WORSE_DAYS.filter((days) => daysUntilFull <= days).length;
    if (isDiskFullSoon(trend)) raise("filling", DISK_FULL_FIX_HINT, { level, levelKind: "step" });
    else if (daysUntilFull > DISK_RESOLVE_DAYS) this.pages.resolve(`storage:${disk}:filling`, `Resolved: ${summary}`);
  }

  /**
   * Returns the data node's name from the disk usage reports. The guardian's settings omit it, because the guardian is
   * not redeployed when the data moves to another node.
   */
  findDataNode(): string | undefined {
    return this.assessDisks().find(({ disk }) => disk === "data")?.node;
  }

  /** Returns the gauges, keyed by metric name without prefix, with labels. Omits unknown values. */
  gauges(): Record<string, number> {
    const gauges: Record<string, number> = {};
    if (this.variables.get(REHEARSAL_STATUS_VARIABLE))
      for (const { repository, state, lastSuccess = "" } of this.assessRehearsals())
        gauges[`rehearsal_last_success{repository="${repository}",state="${state}"}`] =
          Date.parse(lastSuccess) / 1000 || 0;
    for (const { disk, freeBytes, daysUntilFull } of this.assessDisks()) {
      if (freeBytes !== undefined) gauges[`disk_free_bytes{disk="${disk}"}`] = freeBytes;
      if (daysUntilFull !== undefined) gauges[`disk_days_until_full{disk="${disk}"}`] = daysUntilFull;
    }
    return gauges;
  }

  private assessRehearsals(): RestoreRehearsalAssessment[] {
    const { backupVariable, rehearsals } = this.settings;
    const [results = {}, runs = {}] = [REHEARSAL_STATUS_VARIABLE, backupVariable].map((it) => this.variables.get(it));
    return assessRestoreRehearsals(results, runs, rehearsals, this.now());
  }

  private assessDisks(): DiskTrend[] {
    return assessDiskTrends(this.variables.get(DISK_USAGE_VARIABLE) ?? {}, this.settings.disks, this.now());
  }
}
