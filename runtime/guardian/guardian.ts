/**
 * The guardian's main loop. Collects samples, evaluates the rollback triggers, records and alerts on each verdict
 * change, and rolls back if permitted.
 */
import { resolveUrl } from "../shared/alert-destination";
import { AlertQueue, HeartbeatSender } from "./alerts";
import { AutoRollback } from "./auto-rollback";
import { BackupMonitor } from "./backup-monitor";
import { BackupStreamMonitor } from "./backup-stream-monitor";
import { ProcedureClaimTracker } from "./claims";
import type { GuardianConfig, GuardianCredentials } from "./config";
import type { ClockAndLogger } from "./clock-and-logger";
import { CutoverSwitches } from "./cutover-switches";
import { DeclaredRunMonitor } from "./declared-run-monitor";
import { DuplicateWorkerGuard } from "./duplicate-workers";
import type { IncidentNotifier } from "./incident";
import { JobRepairs } from "./job-repairs";
import { CutoverLedgerWriter } from "./ledger";
import { LedgerRetention } from "./ledger-retention";
import type { MetricsSnapshot } from "./metrics";
import { createNodeReader, MonitoringGapMonitor } from "./monitoring-gaps";
import { NomadClient } from "../shared/nomad";
import { HealthObserver } from "./observer";
import { OpenPageRegister, type AlertSender, type OpenPage } from "./open-pages";
import { OutageMonitor } from "./outages";
import { PositionMonitor } from "./position-monitor";
import { PrometheusAlertForwarder } from "./prometheus-alerts";
import { PeriodicRunMonitor } from "./run-monitor";
import { createUnlistedAddressCheck } from "./unlisted-address";
import { StorageMonitor } from "./storage-monitor";
import { SwitchTracker } from "./switch-tracker";
import { TradingHaltEnforcer } from "./trading-halt";
import { TriggerEvaluator } from "./trigger-evaluator";
import { TriggerSampleCollector } from "./trigger-samples";
import type { TriggerVerdict } from "./verdict";
import { AppWorkMonitor } from "./app-work";

function createAlertSender(
  { environment, namespace, mode }: GuardianConfig,
  queue: AlertQueue,
  { now }: ClockAndLogger,
): AlertSender {
  return (kind, severity, summary, facts) => {
    const at = new Date(now()).toISOString();
    queue.send({ source: "gvfx-guardian", environment, namespace, mode, at, kind, severity, summary, ...facts });
  };
}

export class Guardian {
  private readonly samples: TriggerSampleCollector;
  private readonly switches: SwitchTracker;
  readonly ledger: CutoverLedgerWriter;
  private readonly alerts: AlertQueue;
  private readonly pages: OpenPageRegister;
  private readonly heartbeat: HeartbeatSender;
  private readonly backup: BackupMonitor;
  private readonly duplicateWorkerGuard: DuplicateWorkerGuard;
  private readonly claims: ProcedureClaimTracker;
  private readonly observer: HealthObserver;
  readonly tradingHalt: TradingHaltEnforcer;
  private readonly outages: OutageMonitor;
  private readonly gaps: MonitoringGapMonitor;
  readonly appWork: AppWorkMonitor;
  readonly positions: PositionMonitor;
  private readonly backupStream: BackupStreamMonitor;
  private readonly storage: StorageMonitor;
  private readonly runs: PeriodicRunMonitor;
  private readonly declaredRuns: DeclaredRunMonitor;
  private readonly checkAddresses: () => Promise<void>;
  private readonly ledgerRetention: LedgerRetention;
  private readonly rollback: AutoRollback;
  private readonly triggers: TriggerEvaluator;
  private readonly jobRepairs: JobRepairs;
  readonly prometheusAlerts: PrometheusAlertForwarder;
  private rounds = 0;
  private readonly startedAt: number;
  private lastRoundAt = NaN;
  private lastReadAt = -Infinity;
  private nextSummaryAt: number;

  constructor(
    private readonly settings: GuardianConfig,
    access: GuardianCredentials,
    private readonly runtime: ClockAndLogger,
  ) {
    // Throws if the alert destination is missing or invalid, which fails the guardian's deployment.
    resolveUrl(settings.alerts.destination, access.alertSecrets);
    const switches = new CutoverSwitches(access.consul, settings.keys);
    this.switches = new SwitchTracker(switches, runtime);
    this.ledger = new CutoverLedgerWriter(
      { folder: settings.ledger, namespace: settings.namespace, writer: access.writer },
      access.nomad,
      runtime,
    );
    this.alerts = new AlertQueue(settings.alerts, access.alertSecrets, runtime);
    this.heartbeat = new HeartbeatSender(settings.alerts, access.alertSecrets, runtime);
    const pages = (this.pages = new OpenPageRegister(runtime.now, createAlertSender(settings, this.alerts, runtime)));
    const { namespace } = settings;
    this.backup = pages.register(
      (alert) =>
        new BackupMonitor({ ...settings.backup, namespace }, access.nomad, runtime, alert.bind(null, "backup")),
    );
    const withLedger =
      (alert: AlertSender): IncidentNotifier =>
      (kind, severity, summary, facts) => {
        runtime.log(severity === "critical" ? "error" : "info", summary);
        this.ledger.append(kind, { severity, summary, ...facts });
        alert(kind, severity, summary, { owner: this.switches.currentValues().workerOwner, ...facts });
      };
    this.duplicateWorkerGuard = pages.register(
      (alert) =>
        new DuplicateWorkerGuard(settings.sources, access.apiToken, withLedger(alert).bind(null, "one-worker")),
    );
    this.claims = new ProcedureClaimTracker(runtime.now);
    this.samples = new TriggerSampleCollector(settings, access, runtime, this.switches, this.claims);
    this.observer = new HealthObserver(settings, access, runtime.now, switches, this.claims);
    const haltSettings = {
      api: settings.sources.api,
      apiToken: access.apiToken,
      key: settings.keys.tradingHalt,
      idleIntervalMs: settings.outages.checkIntervalMs,
    };
    this.tradingHalt = pages.register(
      (alert) => new TradingHaltEnforcer(haltSettings, switches, runtime, withLedger(alert)),
    );
    this.outages = pages.register(
      (alert) =>
        new OutageMonitor(this.observer, runtime, withLedger(alert), this.ledger, this.tradingHalt, pages, () =>
          this.positions.describeKnownPositions(),
        ),
    );
    this.positions = pages.register(
      (alert) => new PositionMonitor(settings.positions, access.apiToken, this.outages, runtime, alert),
    );
    this.appWork = pages.register((alert) => new AppWorkMonitor(settings.appWork, this.outages, runtime, alert));
    const silenceExplained = () =>
      this.claims.isInDowntime() || this.outages.findings.some(({ id }) => id === "nomad" || id.startsWith("node:"));
    this.backupStream = pages.register(
      (alert) =>
        new BackupStreamMonitor(
          { ...settings.backupStream, namespace },
          access.nomad,
          runtime,
          alert.bind(null, "backup"),
          silenceExplained,
        ),
    );
    this.storage = pages.register(
      (alert) => new StorageMonitor({ ...settings.storage, namespace }, access.nomad, runtime, alert, silenceExplained),
    );
    const nomad = new NomadClient(access.nomad, namespace);
    this.gaps = new MonitoringGapMonitor(
      {
        readNode: createNodeReader(access.node),
        readStoredState: async () => (await nomad.readVariable(settings.outages.variable))?.Items?.state,
        findDowntimeEnd: () => this.claims.findDowntimeEnd(),
        listPaged: () => this.outages.listReportedFindings(),
      },
      runtime,
      withLedger((...alert) => pages.sendEvent(...alert)),
    );
    this.runs = pages.register(
      (alert) => new PeriodicRunMonitor(settings.periodicJobs, nomad, runtime, alert.bind(null, "failed-run")),
    );
    this.declaredRuns = pages.register(
      (alert) => new DeclaredRunMonitor(settings.declaredJobs ?? {}, nomad, runtime, alert.bind(null, "failed-run")),
    );
    this.checkAddresses = pages.register((alert) =>
      createUnlistedAddressCheck(settings.addressCheckingJob, nomad, runtime, alert.bind(null, "egress")),
    ).check;
    this.ledgerRetention = new LedgerRetention(settings, nomad, runtime);
    this.rollback = pages.register((alert) => new AutoRollback(this.observer, runtime, alert, this.ledger));
    this.triggers = pages.register(
      (alert) =>
        new TriggerEvaluator(
          settings,
          runtime,
          this.samples.byTrigger,
          this.switches,
          this.rollback,
          this.outages,
          this.ledger,
          alert.bind(null, "verdict"),
        ),
    );
    this.jobRepairs = pages.register((alert) => new JobRepairs(settings, access.nomad, runtime, this.claims, alert));
    this.prometheusAlerts = pages.register(
      (alert) =>
        new PrometheusAlertForwarder(runtime.now, alert.bind(null, "measured"), (labels) =>
          this.outages.coversAlert(labels),
        ),
    );
    this.startedAt = runtime.now();
    this.nextSummaryAt = runtime.now() + settings.summaryIntervalMs;
    this.ledger.append("start", { mode: settings.mode, environment: settings.environment });
  }

  /**
   * Runs one round of sampling and trigger evaluation. Starts delivering ledger entries, alerts and the heartbeat, but
   * does not wait for them.
   */
  async runRound(): Promise<void> {
    // Repair Nomad jobs in the background, in both `advise` and `act` mode, because repairs change neither the worker's
    // owner nor the traffic switch.
    this.jobRepairs.startChecks();
    await this.switches.refresh();
    await this.collectSamples();
    // Before a rollback, check again whether a data plane outage explains the errors: the periodic health check may
    // still be waiting for its timeout.
    if (this.triggers.samplesRequireRollback()) await this.observer.checkDataPlane();
    this.triggers.evaluate();
    // A second worker halts trading in both `advise` and `act` mode.
    void this.duplicateWorkerGuard.check(
      this.triggers.judgements.duplicateIngestionRuns,
      this.switches.currentValues().workerOwner,
    );
    if (this.settings.mode === "act") await this.rollBackIfRequired();
    this.appendSummaryIfDue();
    this.rounds += 1;
    this.lastRoundAt = this.runtime.now();
    void this.flushDeliveries();
  }

  /** Sends the queued ledger entries and alerts, and the heartbeat. */
  flushDeliveries(): Promise<[void, void, void]> {
    return Promise.all([this.ledger.backlog.flush(), this.alerts.backlog.flush(), this.signalHeartbeat()]);
  }

  /**
   * Sends the heartbeat to the dead man's switch, unless alerts cannot be delivered or Consul or Nomad cannot be read.
   * A newly started guardian also waits until it has reported existing outages: it cannot know how long they have
   * lasted, and an earlier heartbeat would silence the dead man's switch, their only other alarm.
   */
  private signalHeartbeat({ isTest = false }: { isTest?: boolean } = {}): Promise<void> {
    const ready = this.heartbeat.sent > 0 || (this.outages.caughtUp && this.alerts.backlog.waiting.length === 0);
    const starting =
      ready || isTest ? undefined : "the guardian has just started, and has not confirmed the platform's health yet";
    return this.heartbeat.sendIfDue(
      this.alerts.failure ? "alerts cannot be delivered" : (this.outages.findObservationFailure() ?? starting),
    );
  }

  /**
   * Runs the health checks and pages for outages. Has its own timer, because a round takes half a minute while the API
   * hangs.
   */
  async checkOutages(): Promise<void> {
    const checks = Promise.all([this.observer.poll(), this.gaps.check(), this.syncIncidents()]);
    await Promise.race([
      checks,
      new Promise((resolve) => setTimeout(resolve, this.settings.outages.checkIntervalMs / 4)),
    ]);
    this.outages.evaluate();
    this.prometheusAlerts.sendDueAlerts();
    await Promise.all([this.alerts.backlog.flush(), this.ledger.backlog.flush()]);
    // Send a new guardian's first heartbeat now: after a redeploy, waiting for the main loop's next round could trip
    // the dead man's switch.
    if (this.heartbeat.sent === 0 && this.rounds > 0) await this.signalHeartbeat();
  }

  /** Stores when the guardian stopped, from which its successor measures the time without one. */
  recordStop(): Promise<void> {
    this.gaps.stop();
    return this.syncIncidents();
  }

  private syncIncidents(): Promise<void> {
    const { hasRead, checkpoint } = this.gaps;
    return this.outages.syncIncidents(hasRead && this.alerts.backlog.waiting.length === 0, checkpoint);
  }

  async testAlerts(): Promise<{ alertError: string | null; heartbeatError: string | null; hasHeartbeat: boolean }> {
    this.pages.sendEvent("test", "critical", "This is a test alert. An outage reaches you the same way.", {});
    const alertError = (await this.alerts.flushNow()) ?? null;
    this.heartbeat.nextDueAt = -Infinity;
    await this.signalHeartbeat({ isTest: true });
    return {
      alertError,
      heartbeatError: this.heartbeat.failure ?? null,
      hasHeartbeat: this.settings.alerts.deadManUrl !== undefined,
    };
  }

  private async collectSamples(): Promise<void> {
    const fresh = await this.samples.probeServices();
    const now = this.runtime.now();
    // A clock that steps back must not suspend the checks.
    if (Math.abs(now - this.lastReadAt) < this.settings.readIntervalMs) return;
    this.lastReadAt = now;
    // Check backups in the background, so that an unresponsive Nomad does not delay the trigger evaluation.
    void this.backup.check();
    void this.backupStream.check();
    void this.storage.check();
    void this.runs.check();
    void this.declaredRuns.check();
    void this.checkAddresses();
    void this.ledgerRetention.pruneIfDue();
    await this.samples.readIngestion(fresh);
  }

  private async rollBackIfRequired(): Promise<void> {
    const reasons = this.triggers.listRollbackReasons();
    this.switches.last = (await this.rollback.rollBackIfRequired(reasons, this.switches.last)) ?? this.switches.last;
  }

  private appendSummaryIfDue(): void {
    if (this.runtime.now() < this.nextSummaryAt) return;
    this.nextSummaryAt = this.runtime.now() + this.settings.summaryIntervalMs;
    const { verdict, reason } = this.outages.trading ?? { verdict: "inconclusive", reason: "not checked yet" };
    this.ledger.append("summary", {
      verdict: this.verdict(),
      ...this.triggers.summarize(),
      trading: `${verdict}: ${reason}`,
      ...this.switches.currentValues(),
      mode: this.settings.mode,
    });
  }

  verdict(): TriggerVerdict {
    return this.triggers.verdict();
  }

  /** The list is incomplete until the previous guardian's pages have been read. */
  reportOpenPages(): { pages: OpenPage[]; isComplete: boolean } {
    return { pages: this.pages.list(), isComplete: this.outages.hasLoaded() };
  }

  /**
   * Reports whether a round has finished recently: within three intervals plus the longest time that a round's requests
   * can take.
   */
  checkHealth(): { ok: boolean; detail: string } {
    const { probeIntervalMs, sources } = this.settings;
    const allowed = 3 * probeIntervalMs + 4 * sources.readTimeoutMs + 30_000;
    const last = Number.isNaN(this.lastRoundAt) ? this.startedAt : this.lastRoundAt;
    const age = this.runtime.now() - last;
    return { ok: age <= allowed, detail: `${this.rounds} rounds, the last one ${Math.round(age / 1000)} s ago` };
  }

  collectMetrics(): MetricsSnapshot {
    return {
      triggers: this.triggers.collectMetrics(),
      overall: this.verdict(),
      switches: this.switches.currentValues(),
      backup: { ...this.backup.gauges(), ...this.backupStream.gauges(), ...this.storage.gauges() },
      ...this.jobRepairs.collectMetrics(),
      procedures: [...new Set(this.claims.listLive().map(({ kind }) => kind))],
      outages: this.outages.listReportedFindings(),
      agentRuns: this.appWork.runs,
      positions: this.positions.collectMetrics(),
      tradingHalt: this.tradingHalt.halt ?? (this.tradingHalt.hasReadRecord ? null : undefined),
      gauges: {
        last_round_timestamp_seconds: Number.isNaN(this.lastRoundAt) ? 0 : this.lastRoundAt / 1000,
        ledger_waiting: this.ledger.backlog.waiting.length,
        alerts_waiting: this.alerts.backlog.waiting.length,
      },
      counters: {
        rounds_total: this.rounds,
        rollback_moves_total: this.rollback.moves,
        ledger_entries_total: this.ledger.backlog.delivered,
        ledger_failures_total: this.ledger.backlog.failures,
        alerts_sent_total: this.alerts.backlog.delivered,
        alert_failures_total: this.alerts.backlog.failures,
        dropped_total: this.ledger.backlog.dropped + this.alerts.backlog.dropped,
        dead_man_signals_total: this.heartbeat.sent,
      },
    };
  }
}
