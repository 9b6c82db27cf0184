/**
 * The guardian's main loop. Collects samples, evaluates the rollback triggers, records and alerts on each verdict
 * change, and rolls back if permitted.
 */
import { AlertQueue, HeartbeatSender, type AlertSettings } from "./alerts";
import { AutoRollback, type CutoverSwitchValues } from "./auto-rollback";
import { BackupMonitor, type BackupMonitorSettings } from "./backup-monitor";
import { BackupStreamMonitor, type StreamMonitorSettings } from "./backup-stream-monitor";
import { ProcedureClaimTracker } from "./claims";
import { resolveUrl, type AlertSecrets } from "./alert-destination";
import { FailedDeploymentReverter, type FailedDeploymentSettings } from "./failed-deployments";
import { describeError } from "./http";
import type { IncidentNotifier } from "./incident";
import { CutoverLedgerWriter, type NomadConnection } from "./ledger";
import { PrometheusAlertForwarder } from "./prometheus-alerts";
import type { MetricsSnapshot } from "./metrics";
import { HealthObserver, type OutageDetectionSettings } from "./observer";
import { DuplicateWorkerGuard } from "./duplicate-workers";
import { OutageMonitor } from "./outages";
import { CutoverSwitches } from "./cutover-switches";
import { RollbackTriggerSampler, type SamplerSettings } from "./sampler";
import { ReplicaRebalancer, type RebalanceSettings } from "./rebalancer";
import { StuckAllocationReplacer } from "./stuck-allocations";
import { SystemJobRescheduler, type SystemJobSettings } from "./system-jobs";
import { TradingHaltEnforcer } from "./trading-halt";
import {
  evaluateTrigger,
  combineVerdicts,
  samplesInWindow,
  type TriggerResult,
  type TriggerSample,
  type RollbackTriggerRule,
  type TriggerVerdict,
} from "./verdict";

export type RollbackTriggerName =
  "duplicateIngestionRuns" | "unresolvedConvexWriteFailures" | "apiErrorRatio" | "rlErrorRatio";

export const ROLLBACK_TRIGGER_NAMES: readonly RollbackTriggerName[] = [
  "duplicateIngestionRuns",
  "unresolvedConvexWriteFailures",
  "apiErrorRatio",
  "rlErrorRatio",
];

export interface GuardianConfig {
  environment: string;
  /** Nomad namespace. */
  namespace: string;
  mode: "advise" | "act";
  /** Port that serves /healthz and /metrics. */
  port: number;
  sources: SamplerSettings;
  triggers: Record<RollbackTriggerName, RollbackTriggerRule>;
  keys: { workerOwner: string; workerLease: string; traffic: string; claims: string; tradingHalt: string };
  /** Nomad variable path prefix for the guardian's ledger entries. */
  ledger: string;
  /** Health check URL of the legacy API. Omitted once legacy is retired. */
  legacyHealthUrl?: string;
  alerts: AlertSettings;
  outages: OutageDetectionSettings;
  backup: BackupMonitorSettings;
  backupStream: StreamMonitorSettings;
  systemJobs: SystemJobSettings;
  givenUpJobs: FailedDeploymentSettings;
  spread: RebalanceSettings;
  /**
   * Interval between rounds of the main loop, each of which probes the services and evaluates the rollback triggers.
   */
  probeIntervalMs: number;
  /** Interval between reads of the ingestion runs and the retry queue. */
  readIntervalMs: number;
  /** Interval between summary entries in the ledger. */
  summaryIntervalMs: number;
}

export interface ClockAndLogger {
  now: () => number;
  log: (level: string, message: string) => void;
}

export interface GuardianCredentials {
  apiToken: string;
  alertSecrets: AlertSecrets;
  writer: string;
  nomad: NomadConnection;
  consul: { address: string; token: string };
}

const SEVERITY_BY_VERDICT = { fail: "critical", inconclusive: "warning", pass: "info" };

export class Guardian {
  private readonly sources: RollbackTriggerSampler;
  private readonly switches: CutoverSwitches;
  readonly ledger: CutoverLedgerWriter;
  private readonly alerts: AlertQueue;
  private readonly heartbeat: HeartbeatSender;
  private readonly backup: BackupMonitor;
  private readonly systemJobs: SystemJobRescheduler;
  private readonly duplicateWorkerGuard: DuplicateWorkerGuard;
  private readonly claims: ProcedureClaimTracker;
  private readonly observer: HealthObserver;
  readonly tradingHalt: TradingHaltEnforcer;
  private readonly outages: OutageMonitor;
  private readonly backupStream: BackupStreamMonitor;
  private readonly rollback: AutoRollback;
  private readonly givenUpJobs: FailedDeploymentReverter;
  private readonly stuckAllocations: StuckAllocationReplacer;
  private readonly spread: ReplicaRebalancer;
  readonly prometheusAlerts: PrometheusAlertForwarder;
  /**
   * The verdict last reported to the operator, by rollback trigger. A trigger's first pass is stored without being
   * reported.
   */
  private readonly reported: Partial<Record<RollbackTriggerName, string>> = {};
  private readonly samples: Record<RollbackTriggerName, TriggerSample[]> = {
    duplicateIngestionRuns: [],
    unresolvedConvexWriteFailures: [],
    apiErrorRatio: [],
    rlErrorRatio: [],
  };
  private readonly judgements: Partial<Record<RollbackTriggerName, TriggerResult>> = {};
  private lastSwitches: CutoverSwitchValues | undefined;
  /** Whether Consul responded in the current round of the main loop. */
  private isConsulReachable = false;
  private rounds = 0;
  private readonly startedAt: number;
  private lastRoundAt = NaN;
  private nextReadAt = -Infinity;
  private nextSummaryAt: number;

  constructor(
    private readonly settings: GuardianConfig,
    access: GuardianCredentials,
    private readonly runtime: ClockAndLogger,
  ) {
    // Throws if the alert destination is missing or invalid, which fails the guardian's deployment.
    resolveUrl(settings.alerts.destination, access.alertSecrets);
    this.sources = new RollbackTriggerSampler(settings.sources, access, runtime.now);
    this.switches = new CutoverSwitches(access.consul, settings.keys);
    this.ledger = new CutoverLedgerWriter(
      { folder: settings.ledger, namespace: settings.namespace, writer: access.writer },
      access.nomad,
      runtime,
    );
    this.alerts = new AlertQueue(settings.alerts, access.alertSecrets, runtime);
    this.heartbeat = new HeartbeatSender(settings.alerts, access.alertSecrets, runtime);
    this.backup = new BackupMonitor(
      { ...settings.backup, namespace: settings.namespace },
      access.nomad,
      runtime,
      (severity, summary, facts) => this.alert("backup", severity, summary, facts),
    );
    this.systemJobs = new SystemJobRescheduler(
      { ...settings.systemJobs, namespace: settings.namespace },
      access.nomad,
      runtime,
      (severity, summary, facts) => this.alert("system-job", severity, summary, facts),
    );
    const notify: IncidentNotifier = (kind, severity, summary, facts) => {
      runtime.log(severity === "critical" ? "error" : "info", summary);
      this.ledger.append(kind, { severity, summary, ...facts });
      this.alert(kind, severity, summary, { owner: this.currentSwitchValues().workerOwner, ...facts });
    };
    this.duplicateWorkerGuard = new DuplicateWorkerGuard(
      settings.sources,
      access.apiToken,
      (severity, summary, facts) => notify("one-worker", severity, summary, facts),
    );
    this.claims = new ProcedureClaimTracker(runtime.now);
    this.observer = new HealthObserver(settings, access, runtime.now, this.switches, this.claims);
    const haltSettings = {
      api: settings.sources.api,
      apiToken: access.apiToken,
      key: settings.keys.tradingHalt,
      idleIntervalMs: settings.outages.checkIntervalMs,
    };
    this.tradingHalt = new TradingHaltEnforcer(haltSettings, this.switches, runtime, notify);
    this.outages = new OutageMonitor(this.observer, runtime, notify, this.ledger, this.tradingHalt);
    const silenceExplained = () =>
      this.claims.isInDowntime() || this.outages.findings.some(({ id }) => id === "nomad" || id.startsWith("node:"));
    this.backupStream = new BackupStreamMonitor(
      { ...settings.backupStream, namespace: settings.namespace },
      access.nomad,
      runtime,
      (severity, summary, facts) => this.alert("backup", severity, summary, facts),
      silenceExplained,
    );
    this.rollback = new AutoRollback(this.observer, runtime, (...alert) => this.alert(...alert), this.ledger);
    this.givenUpJobs = new FailedDeploymentReverter(
      { ...settings.givenUpJobs, namespace: settings.namespace },
      access.nomad,
      runtime,
      (severity, summary, facts) => this.alert("given-up", severity, summary, facts),
      async () => this.claims.isInDowntime(),
    );
    this.stuckAllocations = new StuckAllocationReplacer(
      { ...settings.givenUpJobs, namespace: settings.namespace },
      access.nomad,
      runtime,
      async () => this.claims.isInDowntime(),
    );
    this.spread = new ReplicaRebalancer(
      { ...settings.spread, namespace: settings.namespace },
      access.nomad,
      runtime,
      async () => this.claims.findConflict() !== undefined,
    );
    this.prometheusAlerts = new PrometheusAlertForwarder(
      runtime.now,
      (severity, summary, facts) => this.alert("measured", severity, summary, facts),
      (labels) => this.outages.coversAlert(labels),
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
    void this.systemJobs.check();
    void this.givenUpJobs.check();
    void this.stuckAllocations.checkJobs();
    void this.spread.check();
    await this.readSwitches();
    await this.collectSamples();
    // Before a rollback, check again whether a data plane outage explains the errors: the periodic health check may
    // still be waiting for its timeout.
    if (
      ROLLBACK_TRIGGER_NAMES.some((name) =>
        this.rollback.isRollbackRequired(this.settings.triggers[name], this.samples[name]),
      )
    )
      await this.observer.checkDataPlane();
    this.evaluateTriggers();
    // A second worker halts trading in both `advise` and `act` mode.
    void this.duplicateWorkerGuard.check(
      this.judgements.duplicateIngestionRuns,
      this.currentSwitchValues().workerOwner,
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
    const checks = Promise.all([
      this.observer.poll(),
      this.outages.syncIncidents(this.alerts.backlog.waiting.length === 0),
    ]);
    await Promise.race([
      checks,
      new Promise((resolve) => setTimeout(resolve, this.settings.outages.checkIntervalMs / 4)),
    ]);
    this.outages.evaluate();
    await Promise.all([this.alerts.backlog.flush(), this.ledger.backlog.flush()]);
    // Send a new guardian's first heartbeat now: after a redeploy, waiting for the main loop's next round could trip
    // the dead man's switch.
    if (this.heartbeat.sent === 0 && this.rounds > 0) await this.signalHeartbeat();
  }

  async testAlerts(): Promise<{ alertError: string | null; heartbeatError: string | null; hasHeartbeat: boolean }> {
    this.alert("test", "critical", "This is a test alert. An outage reaches you the same way.", {});
    const alertError = (await this.alerts.flushNow()) ?? null;
    this.heartbeat.nextDueAt = -Infinity;
    await this.signalHeartbeat({ isTest: true });
    return {
      alertError,
      heartbeatError: this.heartbeat.failure ?? null,
      hasHeartbeat: this.settings.alerts.deadManUrl !== undefined,
    };
  }

  /**
   * Reads the cutover switches (worker owner and traffic) from Consul. While Consul is unreachable, keeps the last
   * values, as the gateway does.
   */
  private async readSwitches(): Promise<void> {
    try {
      this.lastSwitches = await this.switches.read();
      this.isConsulReachable = true;
    } catch (error) {
      this.isConsulReachable = false;
      this.runtime.log("warning", `the switches cannot be read: ${describeError(error)}`);
    }
  }

  private async collectSamples(): Promise<void> {
    const { triggers, readIntervalMs } = this.settings;
    const [api, rl] = await Promise.all([this.sources.probeApi(), this.sources.probeRlService()]);
    this.addSamples(
      "apiErrorRatio",
      api.samples.map((sample) => this.attributeSample(sample)),
    );
    this.addSamples("rlErrorRatio", [this.attributeSample(rl)]);
    const now = this.runtime.now();
    if (now < this.nextReadAt) return;
    this.nextReadAt = now + readIntervalMs;
    // Check backups in the background, so that an unresponsive Nomad does not delay the trigger evaluation.
    void this.backup.check();
    void this.backupStream.check();
    const windows = {
      duplicates: triggers.duplicateIngestionRuns.windowMs,
      failures: triggers.unresolvedConvexWriteFailures.windowMs,
    };
    const { duplicates, failures } = await this.sources.readIngestion(windows, api.fresh);
    this.addSamples("duplicateIngestionRuns", [duplicates]);
    this.addSamples("unresolvedConvexWriteFailures", [failures]);
  }

  /**
   * Returns a probe sample as it applies to Nomad's services, or undefined if it does not apply. Probes go through the
   * gateway, so they do not measure Nomad's services while traffic goes to legacy. An error while Consul is also
   * unreachable becomes missing data: the fault may be this node's network, and an isolated guardian must not roll back
   * healthy services.
   */
  private attributeSample(sample: TriggerSample): TriggerSample | undefined {
    if (!this.lastSwitches) return { at: sample.at, missing: "it is not known yet where traffic goes" };
    if (this.lastSwitches.traffic.value !== "nomad" || this.claims.isInDowntime()) return undefined;
    return "error" in sample && sample.error && !this.isConsulReachable
      ? {
          at: sample.at,
          missing: "it failed while Consul did not answer either, so the fault may be this node's own network",
        }
      : sample;
  }

  private addSamples(name: RollbackTriggerName, taken: (TriggerSample | undefined)[]): void {
    this.samples[name].push(...taken.filter((sample) => sample !== undefined));
    this.samples[name] = samplesInWindow(this.samples[name], this.settings.triggers[name].windowMs, this.runtime.now());
  }

  private evaluateTriggers(): void {
    for (const name of ROLLBACK_TRIGGER_NAMES) {
      const before = this.judgements[name]?.verdict;
      const judgement = evaluateTrigger(this.settings.triggers[name], this.samples[name], this.runtime.now());
      this.judgements[name] = judgement;
      const facts = {
        trigger: name,
        previous: before ?? "none",
        ...judgement,
        threshold: this.settings.triggers[name].threshold,
        ...this.currentSwitchValues(),
      };
      if (judgement.verdict !== before) {
        this.runtime.log(
          judgement.verdict === "fail" ? "error" : "info",
          `${name}: ${facts.previous} -> ${judgement.verdict}: ${judgement.reason}`,
        );
        this.ledger.append("verdict", { ...facts, mode: this.settings.mode });
      }
      this.reportVerdict(name, facts);
    }
  }

  private reportVerdict(name: RollbackTriggerName, facts: TriggerResult): void {
    const { verdict, reason } = facts;
    const previous = this.reported[name];
    // A guardian always starts with too few samples, so neither the initial inconclusive verdict nor the first pass is
    // alerted.
    if (previous === undefined && verdict !== "fail")
      return void (this.reported[name] = verdict === "pass" ? verdict : undefined);
    // An inconclusive error ratio is expected while traffic goes to legacy, because Nomad's services are then not
    // sampled.
    if (verdict === "inconclusive" && name.endsWith("ErrorRatio") && this.lastSwitches?.traffic.value === "legacy")
      return;
    // Do not alert on a trigger verdict that an outage explains, because the outage has its own page. A failing trigger
    // is still reported if a rollback can help.
    const advice =
      this.lastSwitches?.owner.value === "nomad" && this.requiresRollback(name) ? this.rollback.formatAdvice() : "";
    const explained = this.outages.explainsErrors() || (verdict === "fail" && !this.requiresRollback(name));
    if (verdict === previous || (previous !== "fail" && !advice && explained)) return;
    this.reported[name] = verdict;
    this.alert("verdict", SEVERITY_BY_VERDICT[verdict], `${name} is ${verdict}: ${reason}. ${advice}`.trim(), {
      ...facts,
      previous: previous ?? "none",
    });
  }

  private requiresRollback(name: RollbackTriggerName): boolean {
    return (
      this.judgements[name]?.verdict === "fail" &&
      this.rollback.isRollbackRequired(this.settings.triggers[name], this.samples[name])
    );
  }

  private async rollBackIfRequired(): Promise<void> {
    const reasons = ROLLBACK_TRIGGER_NAMES.filter((name) => this.requiresRollback(name)).map(
      (name) => `${name}: ${this.judgements[name]?.reason}`,
    );
    this.lastSwitches = (await this.rollback.rollBackIfRequired(reasons, this.lastSwitches)) ?? this.lastSwitches;
  }

  private appendSummaryIfDue(): void {
    if (this.runtime.now() < this.nextSummaryAt) return;
    this.nextSummaryAt = this.runtime.now() + this.settings.summaryIntervalMs;
    const each = Object.fromEntries(
      ROLLBACK_TRIGGER_NAMES.map((name) => [
        name,
        `${this.judgements[name]?.verdict}: ${this.judgements[name]?.reason}`,
      ]),
    );
    const { verdict, reason } = this.outages.trading ?? { verdict: "inconclusive", reason: "not checked yet" };
    this.ledger.append("summary", {
      verdict: this.verdict(),
      ...each,
      trading: `${verdict}: ${reason}`,
      ...this.currentSwitchValues(),
      mode: this.settings.mode,
    });
  }

  verdict(): TriggerVerdict {
    return combineVerdicts(ROLLBACK_TRIGGER_NAMES.map((name) => this.judgements[name]?.verdict ?? "inconclusive"));
  }

  private currentSwitchValues(): { workerOwner: string; traffic: string } {
    return {
      workerOwner: this.lastSwitches?.owner.value ?? "unknown",
      traffic: this.lastSwitches?.traffic.value ?? "unknown",
    };
  }

  private alert(kind: string, severity: string, summary: string, facts: object): void {
    const { environment, namespace, mode } = this.settings;
    this.alerts.send({
      source: "gvfx-guardian",
      environment,
      namespace,
      mode,
      at: new Date(this.runtime.now()).toISOString(),
      kind,
      severity,
      summary,
      ...facts,
    });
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
    const none: TriggerResult = {
      verdict: "inconclusive",
      value: null,
      answered: 0,
      attempted: 0,
      reason: "not judged yet",
    };
    const { owner, traffic } = {
      owner: this.lastSwitches?.owner.value ?? "unknown",
      traffic: this.lastSwitches?.traffic.value ?? "unknown",
    };
    return {
      triggers: Object.fromEntries(
        ROLLBACK_TRIGGER_NAMES.map((name) => [
          name,
          { ...(this.judgements[name] ?? none), threshold: this.settings.triggers[name].threshold },
        ]),
      ),
      overall: this.verdict(),
      switches: { workerOwner: owner, traffic },
      backup: { ...this.backup.gauges(), ...this.backupStream.gauges() },
      systemJobs: this.systemJobs.collectMetrics(),
      revivals: this.givenUpJobs.revertCounts(),
      spread: this.spread.moveCounts(),
      versions: this.givenUpJobs.deployedVersions(),
      procedures: [...new Set(this.claims.listLive().map(({ kind }) => kind))],
      outages: this.outages.listReportedFindings(),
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
