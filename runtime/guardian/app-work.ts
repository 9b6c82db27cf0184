/**
 * Checks the app's health: its trading agent is running, no abandoned ingest lock blocks its feeds, its market data
 * matches the exchange's, and its processes report no problem.
 */
import { describeError } from "../shared/errors";
import { reportTradingAgentPauses } from "./agent-pauses";
import { readTradingAgentRuns, type TradingAgentRun } from "./agent-runs";
import type { ClockAndLogger } from "./clock-and-logger";
import type { AppHealthMonitorSettings } from "./config";
import { IngestLockReaper } from "./lock-reaper";
import { updateMarketDataAlerts } from "./market-data-pages";
import type { HealthObserver } from "./observer";
import { fingerprintFailureCause, type AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import { checkEndpoint } from "./probes";
import type { PersistedMonitorState } from "./state";
import { createThrottledCheck } from "./throttled-check";
import { EventAges } from "./timestamp-ages";

/** How long a check may fail before the operator is alerted. */
const ALERT_AFTER_MS = 300_000;
const CHECK_NAMES = ["agent runs", "ingest locks"] as const;

export class AppHealthMonitor {
  /** The trading agent's runs, or undefined while they cannot be read. */
  runs: TradingAgentRun[] | undefined;
  private readonly reaper: IngestLockReaper;
  private readonly workerStarts: EventAges;
  private readonly checks: (() => Promise<void>)[];

  constructor(
    private readonly settings: AppHealthMonitorSettings,
    private readonly observer: HealthObserver,
    private readonly runtime: ClockAndLogger,
    private readonly pages: PageStore,
    private readonly memory: PersistedMonitorState,
  ) {
    this.reaper = new IngestLockReaper(settings, observer.nomad, () => this.mayLegacyHoldLocks());
    this.workerStarts = new EventAges(runtime);
    this.checks = CHECK_NAMES.map((name) =>
      createThrottledCheck([name], settings.intervalMs, runtime.steadyNow, () => this.runCheck(name)),
    );
  }

  async check(): Promise<void> {
    // Skip the checks until Consul has been read, because a data move or a restore may be running.
    if (this.observer.latest.owner !== undefined) await Promise.all(this.checks.map((check) => check()));
  }

  private async runCheck(problem: (typeof CHECK_NAMES)[number]): Promise<void> {
    const error = await (problem === "agent runs" ? this.checkAgent() : this.checkLocks()).catch(describeError);
    const id = `app:${problem}`;
    // Alert only once the worker runs on Nomad. Before the cutover, the app's Convex functions may not be deployed.
    if (!error || this.observer.latest.owner !== "nomad")
      return this.pages.resolve(id, `No longer reported: ${problem}.`);
    const summary = `The guardian cannot check the ${problem} (${error}). Fix: run gvfx status`;
    if (this.pages.listIds(id).length === 0) this.runtime.log("warning", summary);
    this.pages.raise(id, "app", { severity: "warning", summary, facts: { problem }, delayMs: ALERT_AFTER_MS });
  }

  private async checkAgent(): Promise<void> {
    try {
      this.runs = this.settings.hasAgent ? await readTradingAgentRuns((path) => this.observer.readApi(path)) : [];
    } catch (error) {
      this.runs = undefined;
      throw error;
    }
    reportTradingAgentPauses(this.pages, this.memory, this.runs, this.settings.frontend);
  }

  private async checkLocks(): Promise<void> {
    // Do not release abandoned ingest locks during planned downtime: a release writes to Convex, and a data move or a
    // restore verifies that nothing does.
    if (this.observer.claims.isInDowntime()) return;
    const released = await this.reaper.check();
    const { marketData: report } = this.reaper;
    const uptimeMs = report ? this.workerStarts.observe([report.startedAt])(report.startedAt) : 0;
    updateMarketDataAlerts(this.pages, {
      owner: this.observer.latest.owner,
      report,
      now: this.runtime.now(),
      uptimeMs,
    });
    this.reportProblems();
    if (released.length > 0) this.runtime.log("info", `released ${released.length} ingest locks of a dead holder`);
    const manual = released.find(({ trigger }) => trigger === "manual");
    if (manual)
      this.pages.notify({
        kind: "ingest-lock",
        severity: "warning",
        summary: `The ${manual.source_type} ingest that was requested at ${manual.started_at} did not finish, and its lock was released. Fix: request it again`,
      });
  }

  private async mayLegacyHoldLocks(): Promise<boolean> {
    const { latest, settings } = this.observer;
    if (settings.legacyHealthUrl === undefined) return false;
    if (latest.owner !== "nomad") return true;
    return checkEndpoint(settings.legacyHealthUrl, settings.sources.readTimeoutMs).then(
      () => true,
      () => false,
    );
  }

  /** Reports the problems of the app's processes. A problem alerts again if its cause changes. */
  private reportProblems(): void {
    const { problems } = this.reaper;
    for (const problem of this.pages.listIds("app:").map((id) => id.slice("app:".length)))
      if (!(problem in problems) && !CHECK_NAMES.some((name) => name === problem))
        this.pages.resolve(`app:${problem}`, `No longer reported: ${problem}.`);
    for (const [problem, summary] of Object.entries(problems)) {
      const condition: AlertCondition = {
        key: fingerprintFailureCause(summary),
        severity: "warning",
        summary,
        facts: { problem },
      };
      this.pages.report(`app:${problem}`, [condition], { kind: "app", minIntervalMs: ALERT_AFTER_MS });
    }
  }
}
