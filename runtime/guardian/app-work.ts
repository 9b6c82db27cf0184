/**
 * Checks that the app does its job: its agent runs, no dead lock stops its feeds, its market data equals the
 * exchange's, and its processes report no problem.
 */
import { describeError } from "../shared/errors";
import { AgentPauseTracker } from "./agent-pauses";
import { readAgentRuns, type AgentRun } from "./agent-runs";
import type { ClockAndLogger } from "./clock-and-logger";
import type { AppWorkSettings } from "./config";
import type { IncidentNotifier } from "./incident";
import { IngestLockReaper } from "./lock-reaper";
import { listMarketDataPages, updateMarketDataPages } from "./market-data-pages";
import type { OutageMonitor } from "./outages";
import { checkEndpoint } from "./probes";
import { createThrottledCheck } from "./throttled-check";
import type { OpenPage, PageSource } from "./open-pages";

/** How long a check may fail, without an outage that explains it, before the operator is alerted. */
const ALERT_AFTER_MS = 300_000;

export class AppWorkMonitor implements PageSource {
  /** The agent's runs, or undefined while they cannot be read. */
  runs: AgentRun[] | undefined;
  private readonly pauses: AgentPauseTracker;
  private readonly reaper: IngestLockReaper;
  private readonly checks: (() => Promise<void>)[];
  private readonly failures = new Map<string, { since: number; text: string }>();
  /** The text of each problem that was alerted. */
  private readonly alerted = new Map<string, string>();

  constructor(
    private readonly settings: AppWorkSettings,
    private readonly outages: OutageMonitor,
    private readonly runtime: ClockAndLogger,
    private readonly notify: IncidentNotifier,
  ) {
    this.pauses = new AgentPauseTracker(settings.frontend, runtime.now, (...alert) => notify("agent", ...alert));
    this.reaper = new IngestLockReaper(settings, outages.observer.nomad, () => this.mayLegacyHoldLocks());
    this.checks = Object.entries({
      "agent runs": () => this.checkAgent(),
      "ingest locks": () => this.checkLocks(),
    }).map(([name, check]) =>
      createThrottledCheck([name], settings.intervalMs, runtime.now, () => this.runCheck(name, check)),
    );
  }

  async check(): Promise<void> {
    // Until Consul has been read, a data move or a restore may be running.
    if (this.outages.observer.latest.owner === undefined) return;
    await Promise.all(this.checks.map((check) => check()));
    this.alertOnProblems();
    const { observer, marketDataPages } = this.outages;
    const seen = { owner: observer.latest.owner, report: this.reaper.marketData, now: this.runtime.now() };
    if (this.outages.hasTriedToLoad())
      updateMarketDataPages(marketDataPages, seen, (...alert) => this.notify("market-data", ...alert));
  }

  private async runCheck(name: string, check: () => Promise<void>): Promise<void> {
    try {
      await check();
      this.failures.delete(name);
    } catch (error) {
      const text = `The guardian cannot check the ${name} (${describeError(error)}). Fix: run gvfx status`;
      const previous = this.failures.get(name);
      if (!previous) this.runtime.log("warning", text);
      this.failures.set(name, { since: previous?.since ?? this.runtime.now(), text });
    }
  }

  private async checkAgent(): Promise<void> {
    const { observer, handledPauses } = this.outages;
    try {
      this.runs = this.settings.hasAgent ? await readAgentRuns((path) => observer.readApi(path)) : [];
    } catch (error) {
      this.runs = undefined;
      throw error;
    }
    if (this.outages.hasTriedToLoad()) this.pauses.update(this.runs, handledPauses);
  }

  private async checkLocks(): Promise<void> {
    // A data move and a restore verify that nothing writes to Convex.
    if (this.outages.observer.claims.isInDowntime()) return;
    const released = await this.reaper.check();
    if (released.length > 0) this.runtime.log("info", `released ${released.length} ingest locks of a dead holder`);
    const manual = released.find(({ trigger }) => trigger === "manual");
    if (manual)
      this.notify(
        "ingest-lock",
        "warning",
        `The ${manual.source_type} ingest that was requested at ${manual.started_at} did not finish, and its lock was released. Fix: request it again`,
        {},
      );
  }

  private async mayLegacyHoldLocks(): Promise<boolean> {
    const { latest, settings } = this.outages.observer;
    if (settings.legacyHealthUrl === undefined) return false;
    if (latest.owner !== "nomad") return true;
    return checkEndpoint(settings.legacyHealthUrl, settings.sources.readTimeoutMs).then(
      () => true,
      () => false,
    );
  }

  private alertOnProblems(): void {
    const problems = new Map(Object.entries(this.reaper.problems));
    // Before the cutover, the platform's Convex may have no functions.
    if (this.outages.observer.latest.owner === "nomad")
      for (const [name, { since, text }] of this.failures)
        if (this.runtime.now() - since >= ALERT_AFTER_MS) problems.set(name, text);
    for (const problem of this.alerted.keys()) {
      if (problems.has(problem)) continue;
      this.alerted.delete(problem);
      this.notify("app", "info", `No longer reported: ${problem}.`, { problem });
    }
    for (const [problem, text] of problems) {
      if (this.alerted.has(problem) || this.outages.explainsErrors()) continue;
      this.alerted.set(problem, text);
      this.notify("app", "warning", text, { problem });
    }
  }

  /** The release of a lock is an event. */
  listOpenPages(): OpenPage[] {
    return [
      ...this.pauses.listOpenPages(this.runs ?? [], this.outages.handledPauses),
      ...listMarketDataPages(this.outages.marketDataPages),
      ...[...this.alerted].map(([problem, summary]) => ({ id: `app:${problem}`, severity: "warning", summary })),
    ];
  }
}
