/**
 * Decides whether a failing rollback trigger requires rolling back the cutover, and does so if the guardian is in `act`
 * mode.
 */
import { describeError } from "../shared/errors";
import type { CutoverLedgerWriter } from "./ledger";
import type { HealthObserver } from "./observer";
import { checkEndpoint } from "./probes";
import { isRollbackUnfinished, type CutoverSwitchKvState } from "./cutover-switches";
import { evaluateRollbackTrigger, type RollbackTriggerSample, type RollbackTriggerRule } from "./verdict";
import type { GuardianConfig } from "./config";
import type { ClockAndLogger } from "./clock-and-logger";
import { fingerprintFailureCause } from "./paging/conditions";
import type { PageStore } from "./paging/store";

/** Time for the app to reconnect, and for the gateway's health checks to pass, after the data plane recovers. */
const RECONNECT_GRACE_MS = 30_000;

export interface WorkerOwnerAndTrafficKvState {
  owner: CutoverSwitchKvState;
  traffic: CutoverSwitchKvState;
}

export class AutoRollback {
  private readonly settings: GuardianConfig;
  moves = 0;

  constructor(
    private readonly observer: HealthObserver,
    private readonly runtime: ClockAndLogger,
    private readonly pages: PageStore,
    private readonly ledger: Pick<CutoverLedgerWriter, "append">,
  ) {
    this.settings = observer.settings;
  }

  /**
   * Returns whether a rollback trigger exceeds its threshold, counting only samples taken after the last data plane
   * outage. The legacy host uses the same data plane, so errors during such an outage are no reason to roll back.
   */
  isRollbackRequired(trigger: RollbackTriggerRule, samples: readonly RollbackTriggerSample[]): boolean {
    const since = samples.filter(({ at }) => at > this.observer.dataPlaneDownAt + RECONNECT_GRACE_MS);
    return evaluateRollbackTrigger(trigger, since, this.runtime.steadyNow()).verdict === "fail";
  }

  /** Returns rollback advice for an alert about a failing rollback trigger. Empty once the legacy host is retired. */
  formatAdvice(): string {
    if (!this.settings.legacyHealthUrl) return "";
    return this.settings.mode === "act"
      ? "The guardian rolls back unless a claim forbids it or legacy is down; the next alert reports the outcome."
      : "Roll back the cutover: hand the worker over to legacy, then switch traffic. Fix: gvfx cutover roll-back";
  }

  /**
   * Rolls back the cutover while a rollback trigger exceeds its threshold. Finishes an interrupted rollback even if the
   * trigger has since recovered.
   * @param reasons One reason for each trigger that requires a rollback.
   * @returns The new worker owner and traffic switch after a complete rollback, otherwise undefined.
   */
  async rollBackIfRequired(
    reasons: readonly string[],
    seen: WorkerOwnerAndTrafficKvState | undefined,
  ): Promise<WorkerOwnerAndTrafficKvState | undefined> {
    const begun = seen !== undefined && isRollbackUnfinished(seen.owner, seen.traffic);
    if (!begun && (reasons.length === 0 || seen?.owner.value !== "nomad")) {
      // Keep the rollback alerts open while any rollback trigger's alert is open: after a restart, `reasons` is empty
      // until the guardian has collected samples.
      if (seen && (seen.owner.value !== "nomad" || this.pages.listIds("verdict:").length === 0))
        for (const id of this.pages.listIds("rollback-")) this.pages.resolve(id, "Resolved: no rollback is required.");
      return undefined;
    }
    const because = reasons.join("; ") || "completing an interrupted rollback";
    const [{ switches }, facts] = [this.observer, { because }];
    try {
      const obstacle = await this.findObstacle();
      if (obstacle) {
        const summary = `The guardian does not roll back, because ${obstacle}. The trigger: ${because}`;
        const key = fingerprintFailureCause(obstacle);
        this.pages.raise("rollback-withheld", "rollback-withheld", { key, severity: "warning", summary, facts });
      } else if ((await switches.rollBack((move) => this.reportMove(move, because))) === "done")
        return await switches.read();
    } catch (error) {
      this.runtime.log(
        "error",
        `the rollback is incomplete and will be retried in the next round: ${describeError(error)}`,
      );
      const summary =
        `The guardian's rollback failed, and is being retried: ${describeError(error)}. ` +
        "HTTP 403 means that the foundation stack was not deployed with cutover.guardianMode set to act. Fix: gvfx cutover roll-back";
      this.pages.raise("rollback-failed", "rollback-failed", { severity: "critical", summary, facts });
    }
    return undefined;
  }

  /**
   * Logs, records and alerts on the change of one cutover switch (worker owner or traffic) immediately, because
   * changing the other may have to wait for Consul.
   */
  private reportMove({ key, from, to }: { key: string; from: string; to: string }, because: string): void {
    this.moves += 1;
    this.runtime.log("error", `rolled back: ${key} ${from} -> ${to}, because ${because}`);
    const facts = { key, from, to, because };
    this.ledger.append("rollback", { ...facts, mode: this.settings.mode });
    const next =
      key === this.settings.keys.workerOwner
        ? "Start the legacy worker now: nothing ingests until it runs. Fix: gvfx cutover roll-back"
        : "Traffic now goes to legacy.";
    const summary = `${key} was moved from ${from} to ${to}, because ${because}. ${next}`;
    this.pages.notify({ kind: "rollback", severity: "critical", summary, facts });
  }

  /**
   * Returns the reason why a rollback is not allowed now, or undefined if it is allowed.
   * @throws If the locks (claims) of the operator's commands cannot be read.
   */
  private async findObstacle(): Promise<string | undefined> {
    const { legacyHealthUrl, sources } = this.settings;
    if (!legacyHealthUrl) return "legacy is retired";
    const down = await checkEndpoint(legacyHealthUrl, sources.probeTimeoutMs).then(
      () => undefined,
      () => "legacy's API is down",
    );
    await this.observer.readClaims();
    return this.observer.claims.findConflict() ?? down;
  }
}
