/**
 * Reports outages that stop ingestion, trading or serving. Depends neither on Prometheus nor on a completed round of
 * the rollback triggers.
 */
import type { ClockAndLogger } from "./clock-and-logger";
import type { OutageDetectionSettings } from "./config";
import {
  isMarketDataBlockedByFinding,
  isInfrastructureFinding,
  judgeNomadWorkerHealth,
  listOutageFindings,
  isAppOutageFinding,
} from "./findings";
import type { OutageFinding } from "./findings";
import type { CutoverLedgerWriter } from "./ledger";
import type { NodeBootInfo } from "./state-format";
import type { HealthCheckResults, HealthObserver } from "./observer";
import {
  OUTAGE_PAGE_ID,
  type AlertCondition,
  type AlertMessage,
  type AlertMessageWithHistory,
} from "./paging/conditions";
import type { PlannedDisruption } from "./paging/inhibition";
import type { PageStore } from "./paging/store";
import type { PersistedMonitorState } from "./state";

/**
 * ID of the kill switch alert. It is separate from the outage alert, because the operator may leave the switch on for
 * days.
 */
const KILL_SWITCH_PAGE = "outage:kill-switch";
/** Time for a rebooted node's jobs to start, and for a lost node's jobs to move. */
const NODE_RECOVERY_MS = 180_000;

export interface OutageContext {
  readonly observer: HealthObserver;
  readonly pages: PageStore;
  readonly memory: PersistedMonitorState;
  readonly ledger: Pick<CutoverLedgerWriter, "append">;
  isHalted(): boolean;
  readNode(): NodeBootInfo;
  findDataNode(): string | undefined;
  /** Returns a description of the open trading positions for an outage alert, or undefined if there is none. */
  describePositions(): string | undefined;
}

const listIds = (ids: readonly string[]): { causes: string; symptoms: string } => ({
  causes: ids.filter(isInfrastructureFinding).join(" "),
  symptoms: ids.filter((id) => !isInfrastructureFinding(id)).join(" "),
});

export class OutageMonitor {
  private readonly settings: OutageDetectionSettings;
  private readonly steadyNow: () => number;
  private readonly delayMs: number;
  private findings: OutageFinding[] = [];
  trading: ReturnType<typeof judgeNomadWorkerHealth> | undefined;
  private dataExpectedSince: number;
  private legacyUnleasedSince: number;
  /** Whether the current outage has stopped trading, serving or a service that the app depends on. */
  private hasStopped = false;
  /** When each recently down node went down, and was last seen down, by finding ID. */
  private readonly reboots = new Map<string, { since: number; seenAt: number }>();
  /**
   * Whether this guardian has, at least once since it started, found the platform healthy or had alerted on every
   * existing fault.
   */
  caughtUp = false;

  constructor(
    private readonly context: OutageContext,
    { steadyNow }: ClockAndLogger,
  ) {
    this.settings = context.observer.settings.outages;
    this.steadyNow = steadyNow;
    // Shorten the alert delay by a quarter of the check interval, so that the time that the first failed check took
    // does not postpone the alert by another interval.
    this.delayMs = this.settings.pageAfterMs - this.settings.checkIntervalMs / 4;
    this.dataExpectedSince = this.legacyUnleasedSince = steadyNow();
  }

  evaluate(): void {
    const { observer, pages, ledger } = this.context;
    const [seen, now, downtime] = [observer.latest, this.steadyNow(), observer.claims.isInDowntime()];
    const legacy = seen.owner === undefined ? undefined : this.trackLegacyWorker(seen);
    const expected =
      legacy && seen.owner === "legacy" ? legacy : { lease: seen.owner !== undefined, data: seen.owner === "nomad" };
    const silentMs = now - Math.max(seen.dataChangedAt, this.dataExpectedSince);
    this.findings = listOutageFindings(seen, this.settings, { ...expected, silentMs });
    // While market data is not expected or cannot arrive, keep restarting the no-data timer, so that the worker later
    // gets the full time limit to reconnect. Once the no-data alert has fired, only new data resolves it.
    if (
      (downtime || seen.owner !== "nomad" || this.findings.some(isMarketDataBlockedByFinding)) &&
      !this.isOpen("data")
    )
      this.dataExpectedSince = now;
    pages.setPlannedStates([
      ...(downtime ? (["planned-downtime"] as const) : []),
      ...(this.context.isHalted() ? (["trading-halt"] as const) : []),
      ...this.trackReboots(now),
    ]);
    const complete = observer.hasAllResults();
    // Resolve no outage until the `worker-owner` key has been read from Consul, because the state of the worker and the
    // gateway is unknown without it.
    this.reportOutage(complete && seen.owner !== undefined);
    this.reportKillSwitch(seen.killSwitch, complete && !seen.errors["kill-switch"]);
    const isPending = [OUTAGE_PAGE_ID, KILL_SWITCH_PAGE].some((id) => pages.hasPending(id));
    this.caughtUp ||= complete && !isPending && (downtime || !this.awaitsData(seen));

    const trading = judgeNomadWorkerHealth(seen, this.findings);
    if (trading.verdict !== this.trading?.verdict) ledger.append("trading", trading);
    this.trading = trading;
  }

  /** Returns the IDs of the outage findings that have been alerted on, and are not resolved. */
  listOpenFindings(): string[] {
    const { pages } = this.context;
    return [...pages.listOpenKeys(OUTAGE_PAGE_ID), ...pages.listOpenKeys(KILL_SWITCH_PAGE).map(() => "kill-switch")];
  }

  private isOpen(finding: string): boolean {
    return this.listOpenFindings().includes(finding);
  }

  private reportOutage(complete: boolean): void {
    const { pages } = this.context;
    const { resolveAfterMs } = this.settings;
    const conditions = this.findings.map(({ id, text, confirmed }): AlertCondition => ({
      key: id,
      severity: "critical",
      summary: text,
      delayMs: confirmed ? 0 : this.delayMs,
    }));
    pages.report(OUTAGE_PAGE_ID, conditions, {
      kind: "outage",
      hasCommonCause: true,
      resolveAfterMs,
      format: (open, page) => this.formatPage(open, page),
      describeRecovery: (_, page) => (complete ? this.formatResolution(page) : undefined),
    });
    const open = pages.listOpenKeys(OUTAGE_PAGE_ID);
    if (open.length === 0 || open.some(isAppOutageFinding)) return void (this.hasStopped = open.length > 0);
    if (!this.hasStopped || this.findings.length === 0 || this.findings.some(({ id }) => isAppOutageFinding(id)))
      return;
    this.hasStopped = false;
    const summary = `The app has recovered, but the cause remains. ${this.findings.map(({ text }) => text).join(". ")}.`;
    pages.comment(OUTAGE_PAGE_ID, { severity: "warning", summary, facts: listIds(open) });
  }

  private formatPage(conditions: readonly AlertCondition[], page: AlertMessageWithHistory): Partial<AlertMessage> {
    const ids = conditions.map(({ key = "" }) => key);
    // Omit the open positions if only the frontend is down, because trading does not depend on it.
    const positions = ids.join() === "frontend" ? [] : [this.context.describePositions() ?? []].flat();
    const findings = conditions.map(({ summary }) => `${summary}.`);
    return {
      kind: [...page.history, ...ids].every((id) => id === "worker") ? "one-worker" : "outage",
      summary: [...findings, ...positions, "Fix: run gvfx status, which shows the next step."].join(" "),
      facts: listIds(ids),
    };
  }

  private formatResolution({ kind, since, history }: AlertMessageWithHistory): Partial<AlertMessage> {
    const resolved = `Resolved after ${Math.round((this.steadyNow() - since) / 1_000)} s: ${history.join(", ")}.`;
    return { summary: kind === "one-worker" ? "A worker runs again." : resolved, facts: listIds(history) };
  }

  private reportKillSwitch(reason: string | undefined, isChecked: boolean): void {
    const [{ delayMs }, { resolveAfterMs }] = [this, this.settings];
    const summary = `Trading is halted: the app's kill switch is on (${reason}). Fix: switch it off in the app when it is safe to trade.`;
    const isLegacy = this.context.observer.latest.owner === "legacy";
    const resolution = isLegacy
      ? "No longer checked: the kill switch, because legacy runs the worker."
      : "Resolved: the kill switch is off.";
    const condition: AlertCondition = { severity: "critical", summary, delayMs, facts: listIds(["kill-switch"]) };
    this.context.pages.report(KILL_SWITCH_PAGE, reason ? [condition] : [], {
      kind: "kill-switch",
      resolveAfterMs,
      // Only a fired alert needs proof of recovery. Drop a pending one, or the next occurrence would skip its delay.
      describeRecovery: () => (isChecked || !this.isOpen("kill-switch") ? resolution : undefined),
    });
  }

  /**
   * Returns the planned states that suppress other alerts while a node reboots, if the operator has silenced that
   * node's alert. They last NODE_RECOVERY_MS. For the data node they last its whole downtime, because its jobs cannot
   * move to the other node.
   */
  private trackReboots(now: number): PlannedDisruption[] {
    const own = this.context.readNode();
    const down = this.findings.map(({ id }) => id).filter((id) => id.startsWith("node:"));
    for (const id of own.uptimeMs < NODE_RECOVERY_MS ? [...down, `node:${own.node}`] : down)
      this.reboots.set(id, { since: this.reboots.get(id)?.since ?? now, seenAt: now });
    return [...this.reboots].flatMap(([id, { since, seenAt }]): PlannedDisruption[] => {
      if (now - seenAt > NODE_RECOVERY_MS) this.reboots.delete(id);
      if (!this.context.pages.hasSilence(`${OUTAGE_PAGE_ID}:${id}`)) return [];
      if (id === `node:${this.context.findDataNode()}`) return ["silenced-data-node"];
      return now - since <= NODE_RECOVERY_MS ? ["silenced-node"] : [];
    });
  }

  /**
   * Returns whether the guardian still needs new market data as proof that a worker runs. A held lease and fresh data
   * are no proof, because both outlast a worker that died in a short power cut.
   */
  private awaitsData({ owner, dataAdvanced }: HealthCheckResults): boolean {
    const streams = owner === "nomad" && this.settings.maxSilenceMs !== undefined;
    return (
      streams &&
      !dataAdvanced &&
      !this.findings.some((finding) => finding.id === "data" || isMarketDataBlockedByFinding(finding))
    );
  }

  private trackLegacyWorker(seen: HealthCheckResults): PersistedMonitorState["legacy"] {
    const { owner, leaseHeld = false, fresh = false, dataChangedAt } = seen;
    const { memory } = this.context;
    const owns = owner === "legacy";
    if (!owns || leaseHeld) this.legacyUnleasedSince = this.steadyNow();
    const runsWithoutLease = dataChangedAt > this.legacyUnleasedSince + this.settings.pageAfterMs;
    return (memory.legacy = {
      lease: owns && !runsWithoutLease && (memory.legacy?.lease || leaseHeld || this.isOpen("worker")),
      data: owns && (memory.legacy?.data || fresh),
    });
  }
}
