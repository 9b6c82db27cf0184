/**
 * Warns of an overdue restore rehearsal, and of a disk that is full soon. Neither is a rollback trigger or an outage.
 * The rehearsal's job alerts on its own failures, but cannot when it does not run.
 */
import { REHEARSAL_STATUS_VARIABLE } from "../../contracts/backup-rehearsal";
import { DISK_USAGE_VARIABLE, type Disk } from "../../contracts/disk-usage";
import type { ClockAndLogger } from "./clock-and-logger";
import {
  assessDiskTrends,
  describeDiskTrend,
  DISK_ALERT_DAYS,
  DISK_FIX,
  isFullSoon,
  type DiskLimits,
  type DiskTrend,
} from "../shared/disk-trend";
import { describeError } from "../shared/errors";
import { type NomadConnection, NomadClient } from "../shared/nomad";
import {
  assessRehearsals,
  REHEARSAL_GUIDE,
  REHEARSAL_TITLES,
  type RehearsalAssessment,
  type RehearsalIntervals,
} from "./rehearsals";
import type { OpenPage, PageSource } from "./open-pages";

const ALERT_REPEAT_MS = 86_400_000;
/** Time that the jobs get to catch up after an outage or the guardian's start: the hourly schedule, and a restore. */
const CATCH_UP_MS = 2 * 3_600_000;
/** A forecast must exceed this to resolve its alert, so that one near the threshold does not flap. */
const DISK_RESOLVE_DAYS = DISK_ALERT_DAYS + 2;

export interface StorageMonitorSettings {
  /** Path of the Nomad variable that holds the outcome of the latest backup runs. */
  readonly backupVariable: string;
  readonly rehearsals: RehearsalIntervals;
  readonly disks: Readonly<Record<Disk, DiskLimits>>;
}

const identifyPage = (subject: object): string => ["storage", ...Object.values(subject)].join(":");

export class StorageMonitor implements PageSource {
  private readonly nomad: NomadClient;
  /** The items last read, by variable. A variable that could never be read is absent. */
  private readonly variables = new Map<string, Record<string, string>>();
  /** The last warning, by page ID. */
  private readonly warnings = new Map<string, { at: number; summary: string }>();
  private catchUpFrom: number;
  private isReading = false;

  /** @param isSilenceExplained Returns whether a planned downtime, or an outage with its own alert, stops the jobs. */
  constructor(
    private readonly settings: StorageMonitorSettings & { namespace: string },
    nomad: NomadConnection,
    private readonly runtime: ClockAndLogger,
    private readonly alert: (kind: string, severity: string, summary: string, facts: object) => void,
    private readonly isSilenceExplained: () => boolean,
  ) {
    this.nomad = new NomadClient(nomad, settings.namespace);
    this.catchUpFrom = runtime.now();
  }

  /** Reads the reports, and alerts. While Nomad is unreachable, the last reports are used and continue to age. */
  async check(): Promise<void> {
    if (this.isReading) return;
    this.isReading = true;
    const paths = [this.settings.backupVariable, REHEARSAL_STATUS_VARIABLE, DISK_USAGE_VARIABLE];
    await Promise.all(paths.map((path) => this.read(path)));
    this.isReading = false;
    const now = this.runtime.now();
    if (this.isSilenceExplained() || now < this.catchUpFrom) this.catchUpFrom = now;
    const hadTime = now - this.catchUpFrom > CATCH_UP_MS;

    for (const { repository, state, overdue, problem } of this.assessRehearsals()) {
      const subject = { repository };
      if (overdue && hadTime) this.warn("backup", subject, `${problem}. Fix: see ${REHEARSAL_GUIDE}`);
      else if (state === "passed") this.resolve("backup", subject, `the ${REHEARSAL_TITLES[repository]} passed`);
    }
    for (const trend of this.assessDisks()) {
      const { disk, state, daysUntilFull = Infinity } = trend;
      const summary = describeDiskTrend(trend);
      const [unmeasured, filling] = ["unmeasured", "filling"].map((condition) => ({ disk, condition }));
      if (state === "unmeasured") {
        if (hadTime) this.warn("disk", unmeasured, `${summary}. Fix: gvfx logs backup-stream`);
        continue;
      }
      this.resolve("disk", unmeasured, `the ${disk} disk is measured again`);
      if (isFullSoon(trend)) this.warn("disk", filling, `${summary}. Fix: ${DISK_FIX}`);
      else if (daysUntilFull > DISK_RESOLVE_DAYS) this.resolve("disk", filling, summary);
    }
  }

  /** Returns the gauges, keyed by metric name without prefix, with labels. Omits unknown values. */
  gauges(): Record<string, number> {
    const gauges: Record<string, number> = {};
    if (this.variables.has(REHEARSAL_STATUS_VARIABLE))
      for (const { repository, state, lastSuccess = "" } of this.assessRehearsals())
        gauges[`rehearsal_last_success{repository="${repository}",state="${state}"}`] =
          Date.parse(lastSuccess) / 1000 || 0;
    for (const { disk, freeBytes, daysUntilFull } of this.assessDisks()) {
      if (freeBytes !== undefined) gauges[`disk_free_bytes{disk="${disk}"}`] = freeBytes;
      if (daysUntilFull !== undefined) gauges[`disk_days_until_full{disk="${disk}"}`] = daysUntilFull;
    }
    return gauges;
  }

  private async read(path: string): Promise<void> {
    try {
      this.variables.set(path, (await this.nomad.readVariable(path))?.Items ?? {});
    } catch (error) {
      this.runtime.log("warning", `${path} cannot be read: ${describeError(error)}`);
    }
  }

  private assessRehearsals(): RehearsalAssessment[] {
    const { backupVariable, rehearsals } = this.settings;
    const [results = {}, runs = {}] = [REHEARSAL_STATUS_VARIABLE, backupVariable].map((it) => this.variables.get(it));
    return assessRehearsals(results, runs, rehearsals, this.runtime.now());
  }

  private assessDisks(): DiskTrend[] {
    return assessDiskTrends(this.variables.get(DISK_USAGE_VARIABLE) ?? {}, this.settings.disks, this.runtime.now());
  }

  private warn(kind: string, subject: object, summary: string): void {
    const [key, now] = [identifyPage(subject), this.runtime.now()];
    if (Math.abs(now - (this.warnings.get(key)?.at ?? -Infinity)) < ALERT_REPEAT_MS) return;
    this.warnings.set(key, { at: now, summary });
    this.runtime.log("warning", summary);
    this.alert(kind, "warning", summary, subject);
  }

  private resolve(kind: string, subject: object, summary: string): void {
    if (!this.warnings.delete(identifyPage(subject))) return;
    this.runtime.log("info", summary);
    this.alert(kind, "info", `Resolved: ${summary}`, subject);
  }

  listOpenPages(): OpenPage[] {
    return [...this.warnings].map(([id, { summary }]) => ({ id, severity: "warning", summary }));
  }
}
