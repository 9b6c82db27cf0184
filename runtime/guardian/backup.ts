/**
 * Monitors the status that the backup job records. Exports the newest backup's age, and alerts when a backup is late.
 */
import { call, describe, parsed } from "./http";
import type { NomadApi, Variable } from "./ledger";
import type { Runtime } from "./watch";

const TIMEOUT_MS = 10_000;
/** Interval between repeated alerts about a late backup. A newly started guardian also repeats the alert. */
const REMIND_MS = 3_600_000;

export interface BackupSettings {
  /** Path of the Nomad variable that holds the outcome of the latest backup runs. */
  variable: string;
  lateAfterMs: number;
  /** Whether an off-site copy is configured. If so, its age is checked too. */
  copies: boolean;
}

export interface Finding {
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
export function findings(
  status: Record<string, string> | undefined,
  { lateAfterMs, copies, namespace }: BackupSettings & { namespace: string },
  now: number,
  since: number,
): Finding[] {
  const one = (what: string, name: string, text: string | undefined, look: string) => {
    const at = Date.parse(text ?? "");
    if (Number.isNaN(at))
      return {
        what,
        late: now - since > lateAfterMs,
        at: undefined,
        summary: `there is no ${name} yet: the data is only on the data node. ${look}`,
      };
    const minutes = Math.floor((now - at) / 60_000);
    return now - at > lateAfterMs
      ? {
          what,
          late: true,
          at,
          summary:
            `the newest ${name} is ${minutes} min old, over the limit of ${Math.round(lateAfterMs / 60_000)} min: ` +
            `if the data node is lost, so is everything written since. ${look}`,
        }
      : { what, late: false, at, summary: `the newest ${name} is ${minutes} min old` };
  };
  const failure =
    status?.failure && (status.lastFailure ?? "") > (status.lastSuccess ?? "")
      ? `The last run failed: ${status.failure}. `
      : "";
  return [
    one(
      "backup",
      "backup",
      status?.recoveryPoint,
      `${failure}See: nomad job status -namespace ${namespace} gvfx-backup, and docs/guides/backup.md`,
    ),
    ...(copies
      ? [
          one(
            "copy",
            "off-site copy of the backup",
            status?.copied,
            `${status?.warning ? `${status.warning}. ` : ""}See the log of gvfx-backup's restic task`,
          ),
        ]
      : []),
  ];
}

export class BackupWatch {
  private readonly now: () => number;
  private readonly log: Runtime["log"];
  private status: Record<string, string> | undefined;
  private readonly since: number;
  private reading = false;
  /** Time of the last lateness alert, by subject ("backup" or "copy"). */
  private readonly said = new Map<string, number>();

  constructor(
    private readonly settings: BackupSettings & { namespace: string },
    private readonly nomad: NomadApi,
    { now, log }: Runtime,
    private readonly alert: (severity: string, summary: string, facts: Record<string, string | number>) => void,
  ) {
    this.now = now;
    this.log = log;
    this.since = now();
  }

  /**
   * Reads the backup status, and alerts if a backup is late. While Nomad is unreachable, the last status is used and
   * continues to age.
   */
  async look(): Promise<void> {
    if (this.reading) return;
    this.reading = true;
    try {
      await this.read();
    } catch (error) {
      this.log("warning", `the backup's status cannot be read: ${describe(error)}`);
    } finally {
      this.reading = false;
    }
    this.judge();
  }

  private async read(): Promise<void> {
    const { socketPath, address, token } = this.nomad;
    const { variable, namespace } = this.settings;
    const { status, text } = await call(
      `${socketPath ? "http://localhost" : address}/v1/var/${variable}?namespace=${encodeURIComponent(namespace)}`,
      { headers: { "x-nomad-token": token }, socketPath, timeoutMs: TIMEOUT_MS },
    );
    if (status === 404) {
      this.status = undefined;
      return;
    }
    const items = status === 200 ? parsed<Variable>(text)?.Items : undefined;
    if (!items) throw new Error(`GET of ${variable} answered ${status}`);
    this.status = items;
  }

  private judge(): void {
    const now = this.now();
    for (const { what, late, summary } of findings(this.status, this.settings, now, this.since)) {
      const said = this.said.get(what);
      if (late && (said === undefined || now - said >= REMIND_MS)) {
        this.said.set(what, now);
        this.log("error", summary);
        this.alert("critical", summary, { ...this.status });
      } else if (!late && said !== undefined) {
        this.said.delete(what);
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
    const all = {
      age_seconds: now / 1000 - time(this.status?.recoveryPoint),
      last_success: time(this.status?.lastSuccess),
      last_failure: time(this.status?.lastFailure),
      last_check: time(this.status?.checked),
      copy_age_seconds: this.settings.copies ? now / 1000 - time(this.status?.copied) : NaN,
      size_bytes: Number(this.status?.bytes ?? NaN),
      duration_seconds: Number(this.status?.seconds ?? NaN),
      late_after_seconds: this.settings.lateAfterMs / 1000,
    };
    return Object.fromEntries(Object.entries(all).filter(([, value]) => !Number.isNaN(value)));
  }
}
