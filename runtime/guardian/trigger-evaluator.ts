/** Evaluates the rollback triggers, and reports those that do not pass. */
import type { AutoRollback } from "./auto-rollback";
import { ROLLBACK_TRIGGER_NAMES, type GuardianConfig, type RollbackTriggerName } from "./config";
import type { ClockAndLogger } from "./clock-and-logger";
import type { CutoverLedgerWriter } from "./ledger";
import type { MetricsSnapshot } from "./metrics";
import type { AlertCondition } from "./paging/conditions";
import type { PageStore } from "./paging/store";
import type { CutoverSwitchTracker } from "./switch-tracker";
import {
  combineVerdicts,
  evaluateRollbackTrigger,
  type RollbackTriggerResult,
  type RollbackTriggerSample,
  type TriggerVerdict,
} from "./verdict";

export class RollbackTriggerEvaluator {
  /**
   * The rollback triggers that have passed at least once. Before a trigger first passes, having too few samples is
   * normal.
   */
  private readonly passed = new Set<RollbackTriggerName>();
  readonly judgements: Partial<Record<RollbackTriggerName, RollbackTriggerResult>> = {};

  constructor(
    private readonly settings: GuardianConfig,
    private readonly runtime: ClockAndLogger,
    private readonly samples: Readonly<Record<RollbackTriggerName, readonly RollbackTriggerSample[]>>,
    private readonly switches: CutoverSwitchTracker,
    private readonly rollback: AutoRollback,
    private readonly ledger: Pick<CutoverLedgerWriter, "append">,
    private readonly pages: PageStore,
  ) {}

  /** Judges every trigger. Logs and records each verdict that changed. */
  evaluate(): void {
    for (const name of ROLLBACK_TRIGGER_NAMES) {
      const before = this.judgements[name]?.verdict;
      const judgement = evaluateRollbackTrigger(
        this.settings.triggers[name],
        this.samples[name],
        this.runtime.steadyNow(),
      );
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

  private reportVerdict(name: RollbackTriggerName, result: RollbackTriggerResult): void {
    const { verdict, reason } = result;
    const [id, summary] = [`verdict:${name}`, `${name} is ${verdict}: ${reason}.`];
    const open = this.pages.listOpenKeys(id);
    const paged = open.length > 0 && (open.join() === "inconclusive" ? "inconclusive" : "fail");
    const previous = paged || (this.passed.has(name) ? "pass" : "none");
    const facts = { ...result, previous };
    if (verdict === "pass") this.passed.add(name);
    if (verdict === "pass") return this.pages.resolve(id, { summary, facts });
    // Resolve the error ratio's alert: the services on Nomad are not probed while traffic goes to the legacy host.
    if (verdict === "inconclusive" && name.endsWith("ErrorRatio") && this.switches.last?.traffic.value === "legacy")
      return this.pages.resolve(id, { summary: `No longer checked: ${name}, because traffic goes to legacy.`, facts });
    const conditions: AlertCondition[] = [];
    if (verdict === "inconclusive" && previous !== "none" && previous !== "fail")
      conditions.push({ key: verdict, severity: "warning", summary, facts });
    // Errors caused by a database (data plane) outage require no rollback, and the outage has its own alert.
    if (this.requiresRollback(name)) {
      const advice = this.switches.last?.owner.value === "nomad" ? this.rollback.formatAdvice() : "";
      // Give the alert the key "rollback" if a rollback can fix the failure. No inhibition rule matches that key, so
      // other alerts cannot suppress this one.
      const key = advice || open.includes("rollback") ? "rollback" : "fail";
      conditions.push({ key, severity: "critical", summary: `${summary} ${advice}`.trim(), facts });
    }
    this.pages.report(id, conditions, { kind: "verdict" });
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

  /**
   * Returns "<verdict>: <reason>" for each rollback trigger, for the summary that the guardian writes to the cutover's
   * event log (ledger).
   */
  summarize(): Record<string, string> {
    return Object.fromEntries(
      ROLLBACK_TRIGGER_NAMES.map((name) => [
        name,
        `${this.judgements[name]?.verdict}: ${this.judgements[name]?.reason}`,
      ]),
    );
  }

  collectMetrics(): MetricsSnapshot["triggers"] {
    const none: RollbackTriggerResult = {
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
}
