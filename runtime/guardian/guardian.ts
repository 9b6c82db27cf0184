/**
 * The guardian's main loop. Runs the monitors, evaluates the rollback triggers, rolls back the cutover if permitted,
 * and delivers alerts.
 */
import { REHEARSAL_STATUS_VARIABLE } from "../../contracts/backup-rehearsal";
import { DISK_USAGE_VARIABLE } from "../../contracts/disk-usage";
import type { PageStateChange } from "../shared/alert-formats";
import { describeError } from "../shared/errors";
import { AutoRollback } from "./auto-rollback";
import { BackupMonitor } from "./backup-monitor";
import { BackupStreamMonitor } from "./backup-stream-monitor";
import { BackupStatusCache } from "./backup-variables";
import { ProcedureClaimTracker } from "./claims";
import type { GuardianConfig, GuardianCredentials } from "./config";
import type { ClockAndLogger } from "./clock-and-logger";
import { CutoverSwitches } from "./cutover-switches";
import { AppBatchJobMonitor } from "./declared-run-monitor";
import { DuplicateWorkerGuard } from "./duplicate-workers";
import { HeartbeatSender } from "./heartbeat";
import { NomadJobRemediator } from "./job-repairs";
import { CutoverLedgerWriter } from "./ledger";
import { LedgerEntryPruner } from "./ledger-retention";
import type { MetricsSnapshot } from "./metrics";
import { MonitoringGapMonitor } from "./monitoring-gaps";
import { NomadClient } from "../shared/nomad";
import { HealthObserver } from "./observer";
import { OutageMonitor } from "./outages";
import type { AlertMessage } from "./paging/conditions";
import { Outbox } from "./paging/outbox";
import type { OpenPagesResponse } from "./paging/silences";
import { PageStore } from "./paging/store";
import { resolvePagesOfRemovedChecks } from "./unmonitored-pages";
import { createPortGuardCheck } from "./port-guard-monitor";
import { PositionMonitor } from "./position-monitor";
import { PrometheusAlertMonitor } from "./prometheus-alerts";
import { PeriodicRunMonitor } from "./run-monitor";
import { ServiceMonitor } from "./service-monitor";
import { createIpAllowlistCheck } from "./unlisted-address";
import { GuardianState } from "./state";
import { StorageMonitor } from "./storage-monitor";
import { CutoverSwitchTracker } from "./switch-tracker";
import { HALT_CHECK_INTERVAL_MS, TradingHaltEnforcer } from "./trading-halt";
import { RollbackTriggerEvaluator } from "./trigger-evaluator";
import { RollbackTriggerSampleCollector } from "./trigger-samples";
import type { TriggerVerdict } from "./verdict";
import { AppHealthMonitor } from "./app-work";

/** The kinds of alert that are also written to the guardian's audit log (ledger), for `gvfx status --since`. */
const RECORDED_KINDS = ["outage", "one-worker", "kill-switch", "trading-halt", "monitoring-gap"];
/** Timeout for loading the open alerts that the previous guardian stored. The monitors start only afterwards. */
const STATE_TIMEOUT_MS = 5_000;
const TEST_TIMEOUT_MS = 30_000;
/** Time that a stopping guardian waits for the destination, before it stores what remains. */
const STOP_TIMEOUT_MS = 2_000;

export class Guardian {
  private readonly samples: RollbackTriggerSampleCollector;
  private readonly switches: CutoverSwitchTracker;
  private readonly ledger: CutoverLedgerWriter;
  private readonly outbox: Outbox;
  private readonly pages: PageStore;
  private readonly state: GuardianState;
  private readonly heartbeat: HeartbeatSender;
  private readonly backupVariables: BackupStatusCache;
  private readonly backup: BackupMonitor;
  private readonly duplicateWorkerGuard: DuplicateWorkerGuard;
  private readonly claims: ProcedureClaimTracker;
  private readonly observer: HealthObserver;
  private readonly tradingHalt: TradingHaltEnforcer;
  private readonly outages: OutageMonitor;
  private readonly gaps: MonitoringGapMonitor;
  private readonly appWork: AppHealthMonitor;
  private readonly positions: PositionMonitor;
  private readonly backupStream: BackupStreamMonitor;
  private readonly storage: StorageMonitor;
  private readonly runs: PeriodicRunMonitor;
  private readonly declaredRuns: AppBatchJobMonitor;
  private readonly services: ServiceMonitor;
  private readonly checkAddresses: () => Promise<void>;
  private readonly checkPortGuards: () => Promise<void>;
  private readonly ledgerRetention: LedgerEntryPruner;
  private readonly rollback: AutoRollback;
  private readonly triggers: RollbackTriggerEvaluator;
  private readonly jobRepairs: NomadJobRemediator;
  private readonly prometheusAlerts?: PrometheusAlertMonitor;
  private timers: NodeJS.Timeout[] = [];
  private isStopped = false;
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
    const switches = new CutoverSwitches(access.consul, settings.keys);
    this.switches = new CutoverSwitchTracker(switches, runtime);
    this.ledger = new CutoverLedgerWriter(
      { folder: settings.ledger, namespace: settings.namespace, writer: access.writer },
      access.nomad,
      runtime,
    );
    const [{ namespace, alerts }, { now, steadyNow }] = [settings, runtime];
    const sink = { send: this.send.bind(this), isQueued: (id: string): boolean => this.outbox.queue.hasOpen(id) };
    const pages = (this.pages = new PageStore(alerts.repeatIntervalMs, sink, runtime));
    // Throws if the alert destination is missing or invalid, which fails the guardian's deployment.
    const outbox = (this.outbox = new Outbox(alerts, access.alertSecrets, runtime, settings.environment, pages));
    const stateClient = new NomadClient(access.nomad, namespace, STATE_TIMEOUT_MS);
    const { memory } = (this.state = new GuardianState(settings.outages.variable, stateClient, pages, outbox, runtime));
    this.heartbeat = new HeartbeatSender(alerts, access.alertSecrets, runtime, pages);
    this.claims = new ProcedureClaimTracker(runtime);
    this.samples = new RollbackTriggerSampleCollector(settings, access, runtime, this.switches, this.claims);
    const observer = (this.observer = new HealthObserver(settings, access, runtime, switches, this.claims));
    const { nomad } = observer;
    const { apiToken, readNode } = access;
    const idleIntervalMs = settings.outages.checkIntervalMs;
    const haltSettings = { api: settings.sources.api, apiToken, key: settings.keys.tradingHalt, idleIntervalMs };
    this.tradingHalt = new TradingHaltEnforcer(haltSettings, switches, runtime, pages, memory);
    this.duplicateWorkerGuard = new DuplicateWorkerGuard(settings.sources, apiToken, pages, steadyNow);
    this.positions = new PositionMonitor(settings.positions, apiToken, observer, runtime, pages, memory);
    this.appWork = new AppHealthMonitor(settings.appWork, observer, runtime, pages, memory);
    const isHalted = (): boolean => this.tradingHalt.halt !== undefined;
    const describePositions = (): string | undefined => this.positions.describeKnownPositions();
    const findDataNode = (): string | undefined => this.storage.findDataNode();
    this.outages = new OutageMonitor(
      { observer, pages, memory, ledger: this.ledger, isHalted, readNode, findDataNode, describePositions },
      runtime,
    );
    const { backup, backupStream } = settings;
    const paths = [backup.variable, backupStream.variable, REHEARSAL_STATUS_VARIABLE, DISK_USAGE_VARIABLE];
    const variables = (this.backupVariables = new BackupStatusCache(paths, nomad, runtime.log));
    this.backup = new BackupMonitor({ ...backup, namespace }, variables, runtime, pages);
    const streamSettings = { ...backupStream, namespace, backupVariable: backup.variable };
    this.backupStream = new BackupStreamMonitor(streamSettings, variables, runtime, pages);
    this.storage = new StorageMonitor(settings.storage, variables, now, pages);
    const readStoredState = async (): Promise<string | undefined> =>
      (await stateClient.readVariable(settings.outages.variable))?.Items?.state;
    const findDowntimeEnd = (): number | undefined => this.claims.findDowntimeEnd();
    this.gaps = new MonitoringGapMonitor({ readNode, readStoredState, findDowntimeEnd }, runtime, pages);
    this.runs = new PeriodicRunMonitor(settings.periodicJobs, nomad, runtime, pages);
    this.declaredRuns = new AppBatchJobMonitor(settings.declaredJobs ?? {}, nomad, runtime, pages, memory);
    const serviceSources = { nomad, consul: access.consul, claims: this.claims };
    this.services = new ServiceMonitor(settings.services ?? [], serviceSources, runtime, pages);
    this.checkAddresses = createIpAllowlistCheck(settings.addressCheckingJob, nomad, runtime, pages);
    this.checkPortGuards = createPortGuardCheck(settings.guardedNodes ?? [], access.consul, steadyNow, pages);
    this.ledgerRetention = new LedgerEntryPruner(settings, nomad, runtime);
    const rollback = (this.rollback = new AutoRollback(observer, runtime, pages, this.ledger));
    const { byTrigger } = this.samples;
    this.triggers = new RollbackTriggerEvaluator(
      settings,
      runtime,
      byTrigger,
      this.switches,
      rollback,
      this.ledger,
      pages,
    );
    this.jobRepairs = new NomadJobRemediator(settings, access.nomad, runtime, this.claims, pages);
    this.prometheusAlerts = settings.prometheus && new PrometheusAlertMonitor(settings.prometheus, pages, steadyNow);
    this.startedAt = steadyNow();
    this.nextSummaryAt = steadyNow() + settings.summaryIntervalMs;
    this.ledger.append("start", { mode: settings.mode, environment: settings.environment });
  }

  /** Runs until `stop` is called. */
  async run(): Promise<void> {
    const { outages, probeIntervalMs } = this.settings;
    const repeat = (ms: number, action: () => Promise<unknown>): void =>
      void (this.isStopped || this.timers.push(setInterval(() => void action(), ms)));
    repeat(HALT_CHECK_INTERVAL_MS, () => this.tradingHalt.check());
    // Load the stored alerts first, or the monitors would resend those that the previous guardian has sent.
    await this.state.read();
    void Promise.all([this.checkOutages(), this.checkBackups()]);
    repeat(outages.checkIntervalMs, () =>
      Promise.all([this.checkOutages(), this.appWork.check(), this.positions.check(), this.checkBackups()]),
    );
    repeat(outages.checkIntervalMs, () => this.checkPrometheus());
    repeat(outages.checkIntervalMs, () => this.services.check());
    repeat(outages.checkIntervalMs / 4, () => this.deliver());
    while (!this.isStopped) {
      const due = this.runtime.steadyNow() + probeIntervalMs;
      await this.runRound().catch((error: unknown) =>
        this.runtime.log("error", `a round failed: ${describeError(error)}`),
      );
      await new Promise((resolve) => setTimeout(resolve, Math.max(0, due - this.runtime.steadyNow())));
    }
  }

  /** Stops the timers, tries to deliver the queued alerts, and stores the undelivered ones with the stop time. */
  async stop(): Promise<void> {
    this.isStopped = true;
    for (const timer of this.timers) clearInterval(timer);
    this.ledger.append("stop", { verdict: this.verdict(), mode: this.settings.mode });
    this.gaps.stop();
    const drained = this.observer.isOrphaned() || this.outbox.drain(STOP_TIMEOUT_MS).then(() => this.deliver());
    await Promise.all([this.deliver(), drained, this.signalHeartbeat()]);
  }

  /** Runs one round of sampling and trigger evaluation. Does not wait for the heartbeat. */
  private async runRound(): Promise<void> {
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
    this.lastRoundAt = this.runtime.steadyNow();
    void this.signalHeartbeat();
  }

  private send({ facts, ...message }: AlertMessage, update?: PageStateChange): void {
    const { environment, namespace, mode } = this.settings;
    const { kind, severity, summary } = message;
    this.runtime.log(severity === "critical" ? "error" : severity, summary);
    const isRecorded = RECORDED_KINDS.includes(kind);
    if (isRecorded && update?.change !== "reminder") this.ledger.append(kind, { severity, summary, ...facts });
    const owner = isRecorded && { owner: this.switches.currentValues().workerOwner };
    const at = new Date(this.runtime.now()).toISOString();
    const alert = { source: "gvfx-guardian", environment, namespace, mode, at, ...message, ...owner, ...facts };
    this.outbox.add({ ...alert, ...update });
  }

  /** Persists and sends alerts concurrently, so that a slow Nomad and a slow alert receiver do not delay each other. */
  private async deliver(): Promise<void> {
    if (this.observer.isOrphaned()) return;
    const save = async (): Promise<void> => {
      if (this.gaps.hasRead) await this.state.save(() => this.gaps.checkpoint);
    };
    await Promise.all([save(), this.outbox.flush().then(save), this.ledger.backlog.flush()]);
  }

  /**
   * Sends the heartbeat to the dead man's switch, unless alerts cannot be delivered or Consul or Nomad cannot be read.
   * A newly started guardian sends none until it has reported any existing outages: they may have lasted long, and
   * until then the dead man's switch is the only alarm for them.
   */
  private signalHeartbeat({ isTest = false }: { isTest?: boolean } = {}): Promise<void> {
    const ready = this.heartbeat.sent > 0 || (this.outages.caughtUp && this.outbox.queue.size === 0);
    const starting =
      ready || isTest ? undefined : "the guardian has just started, and has not confirmed the platform's health yet";
    return this.heartbeat.sendIfDue(
      this.outbox.failure ? "alerts cannot be delivered" : (this.observer.findFailure() ?? starting),
    );
  }

  /**
   * Runs the health checks and alerts on outages. Has its own timer, because an iteration of the main loop takes half a
   * minute while the API hangs.
   */
  private async checkOutages(): Promise<void> {
    const checks = Promise.all([this.observer.poll(), this.gaps.check(), this.state.read()]);
    await Promise.race([
      checks,
      new Promise((resolve) => setTimeout(resolve, this.settings.outages.checkIntervalMs / 4)),
    ]);
    if (this.isStopped || this.observer.isOrphaned()) return;
    this.outages.evaluate();
    this.tradingHalt.announce(this.settings.keyHolders);
    resolvePagesOfRemovedChecks(this.pages, this.settings);
    this.pages.remind();
    await this.deliver();
    // Send a new guardian's first heartbeat now: after a redeploy, waiting for the main loop's next round could trip
    // the dead man's switch.
    if (this.heartbeat.sent === 0 && this.rounds > 0) await this.signalHeartbeat();
  }

  private async checkPrometheus(): Promise<void> {
    if (!this.observer.isOrphaned()) await this.prometheusAlerts?.check();
  }

  private async checkBackups(): Promise<void> {
    await this.backupVariables.refresh();
    for (const monitor of [this.backup, this.backupStream, this.storage]) monitor.report();
  }

  async testAlerts(): Promise<{ alertError: string | null; heartbeatError: string | null; hasHeartbeat: boolean }> {
    const summary = "This is a test alert. An outage reaches you the same way.";
    this.pages.notify({ kind: "test", severity: "critical", summary });
    await this.outbox.drain(TEST_TIMEOUT_MS);
    const isWaiting = this.outbox.queue.list().some(({ alert }) => alert.kind === "test");
    const alertError = isWaiting ? (this.outbox.failure ?? `no response within ${TEST_TIMEOUT_MS} ms`) : null;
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
    const now = this.runtime.steadyNow();
    if (now - this.lastReadAt < this.settings.readIntervalMs) return;
    this.lastReadAt = now;
    // Check in the background, so that an unresponsive Nomad does not delay the trigger evaluation.
    void this.runs.check();
    if (this.state.hasLoaded()) void this.declaredRuns.check();
    void this.checkAddresses();
    void this.checkPortGuards();
    void this.ledgerRetention.pruneIfDue();
    await this.samples.readIngestion(fresh);
  }

  private async rollBackIfRequired(): Promise<void> {
    const reasons = this.triggers.listRollbackReasons();
    this.switches.last = (await this.rollback.rollBackIfRequired(reasons, this.switches.last)) ?? this.switches.last;
  }

  private appendSummaryIfDue(): void {
    if (this.runtime.steadyNow() < this.nextSummaryAt) return;
    this.nextSummaryAt = this.runtime.steadyNow() + this.settings.summaryIntervalMs;
    const { verdict, reason } = this.outages.trading ?? { verdict: "inconclusive", reason: "not checked yet" };
    this.ledger.append("summary", {
      verdict: this.verdict(),
      ...this.triggers.summarize(),
      trading: `${verdict}: ${reason}`,
      ...this.switches.currentValues(),
      mode: this.settings.mode,
    });
  }

  private verdict(): TriggerVerdict {
    return this.triggers.verdict();
  }

  /** Returns the open alerts and active silences. Incomplete until the previous guardian's state has been loaded. */
  reportOpenPages(): OpenPagesResponse {
    const { queue, incidents, failure } = this.outbox;
    return {
      pages: this.pages.list(),
      isComplete: this.state.hasLoaded(),
      silences: this.pages.silences.listActive(),
      ...(failure && {
        undelivered: { count: queue.size || (incidents?.backlog.waiting.length ?? 0), error: failure },
      }),
    };
  }

  /**
   * Reports whether a round has finished recently: within three intervals plus the longest time that a round's requests
   * can take.
   */
  checkHealth(): { ok: boolean; detail: string } {
    const { probeIntervalMs, sources } = this.settings;
    const allowed = 3 * probeIntervalMs + 4 * sources.readTimeoutMs + 30_000;
    const last = Number.isNaN(this.lastRoundAt) ? this.startedAt : this.lastRoundAt;
    const age = this.runtime.steadyNow() - last;
    return { ok: age <= allowed, detail: `${this.rounds} rounds, the last one ${Math.round(age / 1000)} s ago` };
  }

  collectMetrics(): MetricsSnapshot {
    const lastRoundTime = this.runtime.now() - (this.runtime.steadyNow() - this.lastRoundAt);
    return {
      triggers: this.triggers.collectMetrics(),
      overall: this.verdict(),
      switches: this.switches.currentValues(),
      backup: { ...this.backup.gauges(), ...this.backupStream.gauges(), ...this.storage.gauges() },
      ...this.jobRepairs.collectMetrics(),
      procedures: [...new Set(this.claims.listLive().map(({ kind }) => kind))],
      outages: this.outages.listOpenFindings(),
      pages: this.state.hasLoaded() ? this.pages.list() : undefined,
      agentRuns: this.appWork.runs,
      positions: this.positions.collectMetrics(),
      tradingHalt: this.tradingHalt.halt ?? (this.tradingHalt.hasReadRecord ? null : undefined),
      gauges: {
        last_round_timestamp_seconds: lastRoundTime / 1000 || 0,
        ledger_waiting: this.ledger.backlog.waiting.length,
        alerts_waiting: this.outbox.queue.size,
      },
      counters: {
        rounds_total: this.rounds,
        rollback_moves_total: this.rollback.moves,
        ledger_entries_total: this.ledger.backlog.delivered,
        ledger_failures_total: this.ledger.backlog.failures,
        alerts_sent_total: this.outbox.counts.delivered,
        alert_failures_total: this.outbox.counts.failures,
        dropped_total: this.ledger.backlog.dropped + this.outbox.queue.dropped + this.outbox.counts.rejected,
        dead_man_signals_total: this.heartbeat.sent,
      },
    };
  }
}
