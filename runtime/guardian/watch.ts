/**
 * The guardian's main loop. Collects samples, evaluates the rollback triggers, records and alerts on each verdict
 * change, and rolls back if permitted.
 */
import { Alerts, DeadMan, type AlertSettings } from "./alerts";
import { AutoRollback, type SwitchValues } from "./auto-rollback";
import { BackupWatch, type BackupSettings } from "./backup";
import { StreamWatch, type StreamSettings } from "./backup-stream";
import { Claims } from "./claims";
import { resolveUrl, type Secrets } from "./destination";
import { GivenUpJobs, type GivenUpSettings } from "./given-up";
import { describe } from "./http";
import type { Notify } from "./incident";
import { Ledger, type NomadApi } from "./ledger";
import { MeasuredAlerts } from "./measured";
import type { Reading } from "./metrics";
import { Observer, type OutageSettings } from "./observer";
import { OneWorker } from "./one-worker";
import { Outages } from "./outages";
import { Switches } from "./rollback";
import { Sources, type SourceSettings } from "./sources";
import { Spread, type SpreadSettings } from "./spread";
import { StuckAllocations } from "./stuck-allocations";
import { SystemJobs, type SystemJobSettings } from "./system-jobs";
import { TradingHalt } from "./trading-halt";
import { judge, overall, within, type Judgement, type Sample, type Trigger, type Verdict } from "./verdict";

export type TriggerName = "duplicateIngestionRuns" | "unresolvedConvexWriteFailures" | "apiErrorRatio" | "rlErrorRatio";

export const TRIGGERS: readonly TriggerName[] = [
  "duplicateIngestionRuns",
  "unresolvedConvexWriteFailures",
  "apiErrorRatio",
  "rlErrorRatio",
];

export interface Settings {
  environment: string;
  /** Nomad namespace. */
  namespace: string;
  mode: "advise" | "act";
  /** Port that serves /healthz and /metrics. */
  port: number;
  sources: SourceSettings;
  triggers: Record<TriggerName, Trigger>;
  keys: { workerOwner: string; workerLease: string; traffic: string; claims: string; tradingHalt: string };
  /** Nomad variable path prefix for the guardian's ledger entries. */
  ledger: string;
  /** Health check URL of the legacy API. Omitted once legacy is retired. */
  legacyHealthUrl?: string;
  alerts: AlertSettings;
  outages: OutageSettings;
  backup: BackupSettings;
  backupStream: StreamSettings;
  systemJobs: SystemJobSettings;
  givenUpJobs: GivenUpSettings;
  spread: SpreadSettings;
  /** Interval between rounds. */
  probeIntervalMs: number;
  /** Interval between reads of the ingestion runs and the retry queue. */
  readIntervalMs: number;
  /** Interval between summary entries in the ledger. */
  summaryIntervalMs: number;
}

export interface Runtime {
  now: () => number;
  log: (level: string, message: string) => void;
}

export interface Access {
  apiToken: string;
  alertSecrets: Secrets;
  writer: string;
  nomad: NomadApi;
  consul: { address: string; token: string };
}

const SEVERITY = { fail: "critical", inconclusive: "warning", pass: "info" };

export class Watch {
  private readonly sources: Sources;
  private readonly switches: Switches;
  readonly ledger: Ledger;
  private readonly alerts: Alerts;
  private readonly deadMan: DeadMan;
  private readonly backup: BackupWatch;
  private readonly systemJobs: SystemJobs;
  private readonly oneWorker: OneWorker;
  private readonly claims: Claims;
  private readonly observer: Observer;
  readonly tradingHalt: TradingHalt;
  private readonly outages: Outages;
  private readonly backupStream: StreamWatch;
  private readonly rollback: AutoRollback;
  private readonly givenUpJobs: GivenUpJobs;
  private readonly stuckAllocations: StuckAllocations;
  private readonly spread: Spread;
  readonly measured: MeasuredAlerts;
  /** The last verdict of each trigger that was reported to the operator, or its initial pass. */
  private readonly reported: Partial<Record<TriggerName, string>> = {};
  private readonly samples: Record<TriggerName, Sample[]> = {
    duplicateIngestionRuns: [],
    unresolvedConvexWriteFailures: [],
    apiErrorRatio: [],
    rlErrorRatio: [],
  };
  private readonly judgements: Partial<Record<TriggerName, Judgement>> = {};
  private seen: SwitchValues | undefined;
  /** Whether Consul responded in the current round. */
  private consulAnswers = false;
  private rounds = 0;
  private readonly startedAt: number;
  private lastRoundAt = NaN;
  private nextReadAt = -Infinity;
  private nextSummaryAt: number;

  constructor(
    private readonly settings: Settings,
    access: Access,
    private readonly runtime: Runtime,
  ) {
    // Throws if the alert destination is missing or invalid, which fails the guardian's deployment.
    resolveUrl(settings.alerts.destination, access.alertSecrets);
    this.sources = new Sources(settings.sources, access, runtime.now);
    this.switches = new Switches(access.consul, settings.keys);
    this.ledger = new Ledger(
      { folder: settings.ledger, namespace: settings.namespace, writer: access.writer },
      access.nomad,
      runtime,
    );
    this.alerts = new Alerts(settings.alerts, access.alertSecrets, runtime);
    this.deadMan = new DeadMan(settings.alerts, access.alertSecrets, runtime);
    this.backup = new BackupWatch(
      { ...settings.backup, namespace: settings.namespace },
      access.nomad,
      runtime,
      (severity, summary, facts) => this.alert("backup", severity, summary, facts),
    );
    this.systemJobs = new SystemJobs(
      { ...settings.systemJobs, namespace: settings.namespace },
      access.nomad,
      runtime,
      (severity, summary, facts) => this.alert("system-job", severity, summary, facts),
    );
    const notify: Notify = (kind, severity, summary, facts) => {
      runtime.log(severity === "critical" ? "error" : "info", summary);
      this.ledger.append(kind, { severity, summary, ...facts });
      this.alert(kind, severity, summary, { owner: this.where().workerOwner, ...facts });
    };
    this.oneWorker = new OneWorker(settings.sources, access.apiToken, (severity, summary, facts) =>
      notify("one-worker", severity, summary, facts),
    );
    this.claims = new Claims(runtime.now);
    this.observer = new Observer(settings, access, runtime.now, this.switches, this.claims);
    const haltSettings = {
      api: settings.sources.api,
      apiToken: access.apiToken,
      key: settings.keys.tradingHalt,
      idleIntervalMs: settings.outages.checkIntervalMs,
    };
    this.tradingHalt = new TradingHalt(haltSettings, this.switches, runtime, notify);
    this.outages = new Outages(this.observer, runtime, notify, this.ledger, this.tradingHalt);
    const silenceExplained = () =>
      this.claims.inDowntime() || this.outages.findings.some(({ id }) => id === "nomad" || id.startsWith("node:"));
    this.backupStream = new StreamWatch(
      { ...settings.backupStream, namespace: settings.namespace },
      access.nomad,
      runtime,
      (severity, summary, facts) => this.alert("backup", severity, summary, facts),
      silenceExplained,
    );
    this.rollback = new AutoRollback(this.observer, runtime, (...alert) => this.alert(...alert), this.ledger);
    this.givenUpJobs = new GivenUpJobs(
      { ...settings.givenUpJobs, namespace: settings.namespace },
      access.nomad,
      runtime,
      (severity, summary, facts) => this.alert("given-up", severity, summary, facts),
      async () => this.claims.inDowntime(),
    );
    this.stuckAllocations = new StuckAllocations(
      { ...settings.givenUpJobs, namespace: settings.namespace },
      access.nomad,
      runtime,
      async () => this.claims.inDowntime(),
    );
    this.spread = new Spread(
      { ...settings.spread, namespace: settings.namespace },
      access.nomad,
      runtime,
      async () => this.claims.conflict() !== undefined,
    );
    this.measured = new MeasuredAlerts(
      runtime.now,
      (severity, summary, facts) => this.alert("measured", severity, summary, facts),
      (labels) => this.outages.covers(labels),
    );
    this.startedAt = runtime.now();
    this.nextSummaryAt = runtime.now() + settings.summaryIntervalMs;
    this.ledger.append("start", { mode: settings.mode, environment: settings.environment });
  }

  /**
   * Runs one round of sampling and trigger evaluation. Starts delivering ledger entries, alerts and the heartbeat, but
   * does not wait for them.
   */
  async round(): Promise<void> {
    // Job repairs run in the background. They run in both modes, because they change neither the worker's owner nor the
    // traffic switch.
    void this.systemJobs.look();
    void this.givenUpJobs.look();
    void this.stuckAllocations.look();
    void this.spread.look();
    await this.look();
    await this.sample();
    // Check the data plane before a rollback, because the observer's periodic check may still be waiting for its
    // timeout.
    if (TRIGGERS.some((name) => this.rollback.isCalledFor(this.settings.triggers[name], this.samples[name])))
      await this.observer.checkDataPlane();
    this.judgeAll();
    // A second worker halts trading in both `advise` and `act` mode.
    void this.oneWorker.look(this.judgements.duplicateIngestionRuns, this.where().workerOwner);
    if (this.settings.mode === "act") await this.act();
    this.summarize();
    this.rounds += 1;
    this.lastRoundAt = this.runtime.now();
    void this.deliver();
  }

  /** Sends the queued ledger entries and alerts, and the heartbeat. */
  deliver(): Promise<[void, void, void]> {
    return Promise.all([this.ledger.backlog.flush(), this.alerts.backlog.flush(), this.signalHeartbeat()]);
  }

  /**
   * Sends the heartbeat, unless alerts are failing or the platform cannot be observed. A new guardian also withholds it
   * until existing outages are reported: it cannot know how long they have lasted, and an earlier heartbeat would
   * silence the only other alarm.
   */
  private signalHeartbeat({ isTest = false }: { isTest?: boolean } = {}): Promise<void> {
    const ready = this.deadMan.sent > 0 || (this.outages.caughtUp && this.alerts.backlog.waiting.length === 0);
    const starting =
      ready || isTest ? undefined : "the guardian has just started, and has not confirmed the platform's health yet";
    return this.deadMan.signal(
      this.alerts.failure ? "alerts cannot be delivered" : (this.outages.blindSpot() ?? starting),
    );
  }

  /**
   * Runs the health checks and pages for outages. Has its own timer, because a round takes half a minute while the API
   * hangs.
   */
  async checkOutages(): Promise<void> {
    const checks = Promise.all([this.observer.poll(), this.outages.sync(this.alerts.backlog.waiting.length === 0)]);
    await Promise.race([
      checks,
      new Promise((resolve) => setTimeout(resolve, this.settings.outages.checkIntervalMs / 4)),
    ]);
    this.outages.evaluate();
    await Promise.all([this.alerts.backlog.flush(), this.ledger.backlog.flush()]);
    // After a redeploy, waiting for the next round could trip the dead man's switch.
    if (this.deadMan.sent === 0 && this.rounds > 0) await this.signalHeartbeat();
  }

  async testAlerts(): Promise<{ alertError: string | null; heartbeatError: string | null; hasHeartbeat: boolean }> {
    this.alert("test", "critical", "This is a test alert. An outage reaches you the same way.", {});
    const alertError = (await this.alerts.flushNow()) ?? null;
    this.deadMan.due = -Infinity;
    await this.signalHeartbeat({ isTest: true });
    return {
      alertError,
      heartbeatError: this.deadMan.failure ?? null,
      hasHeartbeat: this.settings.alerts.deadManUrl !== undefined,
    };
  }

  /** Reads the switches from Consul. While Consul is unreachable, keeps the last values, as the gateway does. */
  private async look(): Promise<void> {
    try {
      this.seen = await this.switches.read();
      this.consulAnswers = true;
    } catch (error) {
      this.consulAnswers = false;
      this.runtime.log("warning", `the switches cannot be read: ${describe(error)}`);
    }
  }

  private async sample(): Promise<void> {
    const { triggers, readIntervalMs } = this.settings;
    const [api, rl] = await Promise.all([this.sources.probeApi(), this.sources.probeRlService()]);
    this.keep(
      "apiErrorRatio",
      api.samples.map((sample) => this.attributed(sample)),
    );
    this.keep("rlErrorRatio", [this.attributed(rl)]);
    const now = this.runtime.now();
    if (now < this.nextReadAt) return;
    this.nextReadAt = now + readIntervalMs;
    // Check backups in the background, so that an unresponsive Nomad does not delay the trigger evaluation.
    void this.backup.look();
    void this.backupStream.look();
    const windows = {
      duplicates: triggers.duplicateIngestionRuns.windowMs,
      failures: triggers.unresolvedConvexWriteFailures.windowMs,
    };
    const { duplicates, failures } = await this.sources.readIngestion(windows, api.fresh);
    this.keep("duplicateIngestionRuns", [duplicates]);
    this.keep("unresolvedConvexWriteFailures", [failures]);
  }

  /**
   * Returns a probe sample as it applies to Nomad's services, or undefined if it does not apply. Probes go through the
   * gateway, so they do not measure Nomad's services while traffic goes to legacy. An error while Consul is also
   * unreachable becomes missing data: the fault may be this node's network, and an isolated guardian must not roll back
   * healthy services.
   */
  private attributed(sample: Sample): Sample | undefined {
    if (!this.seen) return { at: sample.at, missing: "it is not known yet where traffic goes" };
    if (this.seen.traffic.value !== "nomad" || this.claims.inDowntime()) return undefined;
    return "error" in sample && sample.error && !this.consulAnswers
      ? {
          at: sample.at,
          missing: "it failed while Consul did not answer either, so the fault may be this node's own network",
        }
      : sample;
  }

  private keep(name: TriggerName, taken: (Sample | undefined)[]): void {
    this.samples[name].push(...taken.filter((sample) => sample !== undefined));
    this.samples[name] = within(this.samples[name], this.settings.triggers[name].windowMs, this.runtime.now());
  }

  private judgeAll(): void {
    for (const name of TRIGGERS) {
      const before = this.judgements[name]?.verdict;
      const judgement = judge(this.settings.triggers[name], this.samples[name], this.runtime.now());
      this.judgements[name] = judgement;
      const facts = {
        trigger: name,
        previous: before ?? "none",
        ...judgement,
        threshold: this.settings.triggers[name].threshold,
        ...this.where(),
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

  private reportVerdict(name: TriggerName, facts: Judgement): void {
    const { verdict, reason } = facts;
    const previous = this.reported[name];
    // A guardian always starts with too few samples, so neither the initial inconclusive verdict nor the first pass is
    // alerted.
    if (previous === undefined && verdict !== "fail")
      return void (this.reported[name] = verdict === "pass" ? verdict : undefined);
    // Nomad's services are not sampled while users are on legacy.
    if (verdict === "inconclusive" && name.endsWith("ErrorRatio") && this.seen?.traffic.value === "legacy") return;
    // Suppress verdicts that an outage explains, because the outage has its own page. A failure is still reported if a
    // rollback can help.
    const advice = this.seen?.owner.value === "nomad" && this.callsForRollback(name) ? this.rollback.advise() : "";
    const explained = this.outages.explainsErrors() || (verdict === "fail" && !this.callsForRollback(name));
    if (verdict === previous || (previous !== "fail" && !advice && explained)) return;
    this.reported[name] = verdict;
    this.alert("verdict", SEVERITY[verdict], `${name} is ${verdict}: ${reason}. ${advice}`.trim(), {
      ...facts,
      previous: previous ?? "none",
    });
  }

  private callsForRollback(name: TriggerName): boolean {
    return (
      this.judgements[name]?.verdict === "fail" &&
      this.rollback.isCalledFor(this.settings.triggers[name], this.samples[name])
    );
  }

  private async act(): Promise<void> {
    const reasons = TRIGGERS.filter((name) => this.callsForRollback(name)).map(
      (name) => `${name}: ${this.judgements[name]?.reason}`,
    );
    this.seen = (await this.rollback.act(reasons, this.seen)) ?? this.seen;
  }

  private summarize(): void {
    if (this.runtime.now() < this.nextSummaryAt) return;
    this.nextSummaryAt = this.runtime.now() + this.settings.summaryIntervalMs;
    const each = Object.fromEntries(
      TRIGGERS.map((name) => [name, `${this.judgements[name]?.verdict}: ${this.judgements[name]?.reason}`]),
    );
    const { verdict, reason } = this.outages.trading ?? { verdict: "inconclusive", reason: "not checked yet" };
    this.ledger.append("summary", {
      verdict: this.verdict(),
      ...each,
      trading: `${verdict}: ${reason}`,
      ...this.where(),
      mode: this.settings.mode,
    });
  }

  verdict(): Verdict {
    return overall(TRIGGERS.map((name) => this.judgements[name]?.verdict ?? "inconclusive"));
  }

  private where(): { workerOwner: string; traffic: string } {
    return { workerOwner: this.seen?.owner.value ?? "unknown", traffic: this.seen?.traffic.value ?? "unknown" };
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
  healthy(): { ok: boolean; detail: string } {
    const { probeIntervalMs, sources } = this.settings;
    const allowed = 3 * probeIntervalMs + 4 * sources.readTimeoutMs + 30_000;
    const last = Number.isNaN(this.lastRoundAt) ? this.startedAt : this.lastRoundAt;
    const age = this.runtime.now() - last;
    return { ok: age <= allowed, detail: `${this.rounds} rounds, the last one ${Math.round(age / 1000)} s ago` };
  }

  reading(): Reading {
    const none: Judgement = {
      verdict: "inconclusive",
      value: null,
      answered: 0,
      attempted: 0,
      reason: "not judged yet",
    };
    const { owner, traffic } = {
      owner: this.seen?.owner.value ?? "unknown",
      traffic: this.seen?.traffic.value ?? "unknown",
    };
    return {
      triggers: Object.fromEntries(
        TRIGGERS.map((name) => [
          name,
          { ...(this.judgements[name] ?? none), threshold: this.settings.triggers[name].threshold },
        ]),
      ),
      overall: this.verdict(),
      switches: { workerOwner: owner, traffic },
      backup: { ...this.backup.gauges(), ...this.backupStream.gauges() },
      systemJobs: this.systemJobs.reading(),
      revivals: this.givenUpJobs.reading(),
      spread: this.spread.reading(),
      versions: this.givenUpJobs.versions(),
      procedures: [...new Set(this.claims.live().map(({ kind }) => kind))],
      outages: this.outages.reading(),
      tradingHalt: this.tradingHalt.halt ?? (this.tradingHalt.known ? null : undefined),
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
        dead_man_signals_total: this.deadMan.sent,
      },
    };
  }
}
