/** Evaluates the rollback triggers, and reports each change of a verdict. */
import type { AutoRollback } from "./auto-rollback";
import { ROLLBACK_TRIGGER_NAMES, type GuardianConfig, type RollbackTriggerName } from "./config";
import type { ClockAndLogger } from "./clock-and-logger";
import type { CutoverLedgerWriter } from "./ledger";
import type { MetricsSnapshot } from "./metrics";
import type { OutageMonitor } from "./outages";
import type { SwitchTracker } from "./switch-tracker";
import {
  combineVerdicts,
  evaluateTrigger,
  type TriggerResult,
  type TriggerSample,
  type TriggerVerdict,
} from "./verdict";
import type { OpenPage, PageSource } from "./open-pages";

const SEVERITY_BY_VERDICT = { fail: "critical", inconclusive: "warning", pass: "info" };

export class TriggerEvaluator implements PageSource {
  /**
   * The verdict last reported to the operator, by rollback trigger. A trigger's first pass is stored without being
   * reported.
   */
  private readonly reported: Partial<Record<RollbackTriggerName, string>> = {};
  readonly judgements: Partial<Record<RollbackTriggerName, TriggerResult>> = {};

  constructor(
    private readonly settings: GuardianConfig,
    private readonly runtime: ClockAndLogger,
    private readonly samples: Readonly<Record<RollbackTriggerName, readonly TriggerSample[]>>,
    private readonly switches: SwitchTracker,
    private readonly rollback: AutoRollback,
    private readonly outages: Pick<OutageMonitor, "explainsErrors">,
    private readonly ledger: Pick<CutoverLedgerWriter, "append">,
    private readonly alert: (severity: string, summary: string, facts: object) => void,
  ) {}

  /** Judges every trigger. Logs, records and alerts on each verdict that changed. */
  evaluate(): void {
    for (const name of ROLLBACK_TRIGGER_NAMES) {
      const before = this.judgements[name]?.verdict;
      const judgement = evaluateTrigger(this.settings.triggers[name], this.samples[name], this.runtime.now());
      this.judgements[name] = judgement;
      const facts = {
        trigger: name,
        previous: before ?? "none",
        ...judgement,
        threshold: this.settings.triggers[name].threshold,
        ...this.switches.currentValues(),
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
    if (this.isUnsampled(name, verdict)) return;
    // Do not alert on a trigger verdict that an outage explains, because the outage has its own page. A failing trigger
    // is still reported if a rollback can help.
    const advice =
      this.switches.last?.owner.value === "nomad" && this.requiresRollback(name) ? this.rollback.formatAdvice() : "";
    const explained = this.outages.explainsErrors() || (verdict === "fail" && !this.requiresRollback(name));
    if (verdict === previous || (previous !== "fail" && !advice && explained)) return;
    this.reported[name] = verdict;
    this.alert(SEVERITY_BY_VERDICT[verdict], `${name} is ${verdict}: ${reason}. ${advice}`.trim(), {
      ...facts,
      previous: previous ?? "none",
    });
  }

  /** An inconclusive error ratio is expected while traffic goes to legacy: Nomad's services are then not sampled. */
  private isUnsampled(name: RollbackTriggerName, verdict: TriggerVerdict): boolean {
    return verdict === "inconclusive" && name.endsWith("ErrorRatio") && this.switches.last?.traffic.value === "legacy";
  }

  private requiresRollback(name: RollbackTriggerName): boolean {
    return (
      this.judgements[name]?.verdict === "fail" &&
      this.rollback.isRollbackRequired(this.settings.triggers[name], this.samples[name])
    );
  }

  /** Returns whether the current samples of any trigger require a rollback, whatever its last verdict was. */
  samplesRequireRollback(): boolean {
    return ROLLBACK_TRIGGER_NAMES.some((name) =>
      this.rollback.isRollbackRequired(this.settings.triggers[name], this.samples[name]),
    );
  }

  /** Returns one reason for each trigger that requires a rollback. */
  listRollbackReasons(): string[] {
    return ROLLBACK_TRIGGER_NAMES.filter((name) => this.requiresRollback(name)).map(
      (name) => `${name}: ${this.judgements[name]?.reason}`,
    );
  }

  verdict(): TriggerVerdict {
    return combineVerdicts(ROLLBACK_TRIGGER_NAMES.map((name) => this.judgements[name]?.verdict ?? "inconclusive"));
  }

  /** Returns "<verdict>: <reason>" by trigger, for the ledger's summary entry. */
  summarize(): Record<string, string> {
    return Object.fromEntries(
      ROLLBACK_TRIGGER_NAMES.map((name) => [
        name,
        `${this.judgements[name]?.verdict}: ${this.judgements[name]?.reason}`,
      ]),
    );
  }

  collectMetrics(): MetricsSnapshot["triggers"] {
    const none: TriggerResult = {
      verdict: "inconclusive",
      value: null,
      answered: 0,
      attempted: 0,
      reason: "not judged yet",
    };
    return Object.fromEntries(
      ROLLBACK_TRIGGER_NAMES.map((name) => [
        name,
        { ...(this.judgements[name] ?? none), threshold: this.settings.triggers[name].threshold },
      ]),
    );
  }

  listOpenPages(): OpenPage[] {
    return ROLLBACK_TRIGGER_NAMES.flatMap((name) => {
      const { verdict = "pass", reason } = this.judgements[name] ?? {};
      if (verdict === "pass" || verdict !== this.reported[name] || this.isUnsampled(name, verdict)) return [];
      return [
        { id: `verdict:${name}`, severity: SEVERITY_BY_VERDICT[verdict], summary: `${name} is ${verdict}: ${reason}` },
      ];
    });
  }
}
