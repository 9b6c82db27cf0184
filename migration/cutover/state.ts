/** Derives a cutover's state by replaying its ledger entries. Performs no I/O. */
import type { LedgerEntry, CutoverStepLedgerData, CutoverPlan } from "./ledger-entry";

interface StopReason {
  readonly step: string;
  readonly why: "fail" | "inconclusive" | "triggered";
  readonly detail: string;
  readonly fix: string | undefined;
  readonly at: string;
}

export interface LedgerState {
  /** The latest plan, or undefined if none is recorded. */
  readonly plan: CutoverPlan | undefined;
  /** Whether the latest plan ran to completion. */
  readonly finished: boolean;
  /**
   * Ids of the steps that passed, or were overridden with `--accept`, in any run of the current cutover or rollback. A
   * resumed run skips those of them that change the system.
   */
  readonly passed: ReadonlySet<string>;
  /** Steps that passed or were overridden with `--accept`, under the latest plan only. */
  readonly passedInPlan: ReadonlySet<string>;
  /** Steps of the latest plan that started but have no result, as when their process was killed. */
  readonly interruptedInPlan: ReadonlySet<string>;
  /**
   * Steps that started but have no result, across all plans of the current cutover or rollback. Their changes may be
   * partly applied.
   */
  readonly interrupted: ReadonlySet<string>;
  /** The failed check or rollback trigger that stopped the cutover, or undefined if none did. */
  readonly stop: StopReason | undefined;
  /** Forward steps started since the last finished rollback. A rollback may have to revert their changes. */
  readonly startedForwardSteps: ReadonlySet<string>;
  /**
   * The values that each step last recorded, by step id. They are kept until a new forward cutover begins, so a
   * rollback can read the values of the cutover that it reverts.
   */
  readonly facts: ReadonlyMap<string, CutoverStepLedgerData>;
}

export function replayLedger(entries: readonly LedgerEntry[]): LedgerState {
  let plan: CutoverPlan | undefined;
  let finished = false;
  let passed = new Set<string>();
  let passedInPlan = new Set<string>();
  let interruptedInPlan = new Set<string>();
  let interrupted = new Set<string>();
  let stop: StopReason | undefined;
  const startedForwardSteps = new Set<string>();
  const facts = new Map<string, CutoverStepLedgerData>();
  for (const { at, body } of entries) {
    switch (body.kind) {
      case "plan":
        if (plan?.direction !== body.plan.direction || finished) {
          [passed, interrupted] = [new Set(), new Set()];
          // A new cutover discards the values that the previous cutover's steps recorded, so that its monitoring period
          // starts from zero.
          if (body.plan.direction === "forward") facts.clear();
        }
        ({ plan } = body);
        [finished, passedInPlan, interruptedInPlan, stop] = [false, new Set(), new Set(), undefined];
        break;
      case "began":
        interruptedInPlan.add(body.step);
        interrupted.add(body.step);
        stop = undefined;
        if (plan?.direction === "forward") startedForwardSteps.add(body.step);
        break;
      case "ended":
        interruptedInPlan.delete(body.step);
        interrupted.delete(body.step);
        facts.set(body.step, body.facts);
        passed.delete(body.step);
        if (body.verdict === "pass") {
          passed.add(body.step);
          passedInPlan.add(body.step);
        } else stop = { step: body.step, why: body.verdict, detail: body.detail, fix: body.mend, at };
        break;
      case "triggered":
        stop = { step: body.step, why: "triggered", detail: body.detail, fix: undefined, at };
        break;
      case "accepted":
        passed.add(body.step);
        passedInPlan.add(body.step);
        stop = undefined;
        break;
      case "finished":
        finished = true;
        if (plan?.direction === "roll-back") startedForwardSteps.clear();
    }
  }
  return { plan, finished, passed, passedInPlan, interruptedInPlan, interrupted, stop, startedForwardSteps, facts };
}
