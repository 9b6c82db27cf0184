/**
 * Executes a cutover or rollback plan with the procedure runner. All state is in the ledger and on the machines, so the
 * same command resumes after being killed at any point.
 */
import { CommandInterrupted } from "../../scripts/command/errors";
import type { HeldClaim } from "../../scripts/procedure/claims";
import { createStepTitleReporter } from "../../scripts/procedure/reporter";
import { runProcedure, type Procedure } from "../../scripts/procedure/runner";
import type { ProcedureStepSequence } from "../../scripts/procedure/step";
import type { RollbackTriggerOutcome } from "./clients";
import {
  findLedgerHead,
  EMPTY_LEDGER_HASH,
  type LedgerEntry,
  type LedgerEntryBody,
  type CutoverPlan,
} from "./ledger-entry";
import type { CutoverLedger, CompetingLedgerLockHolder } from "./ledger";
import { isCutoverHalfDone } from "./half-done";
import { replayLedger } from "./state";
import type { CutoverStepDefinition, CutoverStepContext, StepOutcome } from "./step";
import { indentFurtherLines } from "../../scripts/command/plain-text";

interface CutoverRunOptions<Clients> {
  readonly plan: CutoverPlan;
  readonly ledger: CutoverLedger;
  /**
   * Takes the cutover's claim: a lock in Consul that blocks conflicting commands while the cutover runs or is half
   * done.
   * @throws UserError naming the conflicting procedure
   * @default the caller already holds a claim
   */
  readonly claim?: () => Promise<HeldClaim>;
  readonly clients: Clients;
  /** Every step that a plan may name. */
  readonly steps: readonly CutoverStepDefinition<Clients>[];
  /** Evaluates the rollback triggers. Called before every forward step. */
  readonly triggers: () => Promise<RollbackTriggerOutcome>;
  /** Step ids whose inconclusive verdict the operator accepts, mapped to the reason to record in the ledger. */
  readonly accept: ReadonlyMap<string, string>;
  readonly say: (line: string) => void;
  readonly signal: AbortSignal;
}

export type CutoverRunResult =
  | { readonly outcome: "finished" }
  | {
      readonly outcome: "stopped";
      readonly step: string;
      readonly verdict: "fail" | "inconclusive";
      readonly detail: string;
      readonly fix: string | undefined;
      /** Whether the operator may override this verdict with `--accept`. */ readonly acceptable: boolean;
    }
  /** A rollback trigger detected a problem, so `step` was not started. `changed`: a rollback has something to revert. */
  | {
      readonly outcome: "triggered";
      readonly step: string;
      readonly detail: string;
      readonly changed: boolean;
      readonly failedTriggers?: readonly string[];
    }
  | { readonly outcome: "interrupted"; readonly step: string }
  /** The run lost its lock on the ledger or its Consul lock against other commands, and stops as after an interrupt. */
  | { readonly outcome: "lock-lost"; readonly step: string }
  /** The run was refused before it changed anything. */
  | { readonly outcome: "refused"; readonly why: "locked"; readonly holder: CompetingLedgerLockHolder }
  | { readonly outcome: "refused"; readonly why: "stale"; readonly since: readonly LedgerEntry[] };

/** Thrown to end the procedure early with an expected result, such as a failed gate. */
class CutoverStopped extends Error {
  constructor(readonly execution: CutoverRunResult) {
    super(execution.outcome);
  }
}

/**
 * Executes a cutover or rollback plan, and returns how the run ended.
 * @throws LedgerConflictError if the lock was lost and another process wrote to the ledger
 * @throws Error if the ledger is unreachable. The last step may not be recorded; rerunning the command repeats it
 */
export async function runCutover<Clients>(options: CutoverRunOptions<Clients>): Promise<CutoverRunResult> {
  try {
    await runProcedure(defineCutoverProcedure(options), {
      signal: options.signal,
      reporter: createStepTitleReporter(options.say),
    });
    return { outcome: "finished" };
  } catch (error) {
    if (error instanceof CutoverStopped) return error.execution;
    throw error;
  }
}

function defineCutoverProcedure<Clients>(options: CutoverRunOptions<Clients>): Procedure<StepOutcome> {
  const { plan, ledger, clients, steps, triggers, accept } = options;
  const say = (line: string): void => options.say(`     ${line}`);
  const entries: LedgerEntry[] = [];
  const record = async (body: LedgerEntryBody): Promise<void> =>
    void entries.push(await ledger.append(findLedgerHead(entries), body));

  return {
    async mutex() {
      const lock = await ledger.lock();
      if (!lock.held) throw new CutoverStopped({ outcome: "refused", why: "locked", holder: lock });
      return { lost: lock.signal, release: () => lock.release() };
    },
    claim: options.claim,
    stopOnLostClaim: true,
    steps: [openPlan],
    journal: {
      isDone: (step) => replayLedger(entries).passedInPlan.has(step),
      recordStart: (step) => record({ kind: "began", step }),
      recordResult(step, outcome) {
        const { verdict, detail, facts = {} } = outcome;
        const fix = outcome.verdict === "pass" ? {} : { mend: outcome.fix };
        return record({ kind: "ended", step, verdict, detail, ...fix, facts });
      },
    },
    beforeStep: plan.direction === "forward" ? checkTriggers : undefined,
    afterStep: checkGate,
    onFailure(step, error) {
      if (error instanceof CommandInterrupted)
        throw new CutoverStopped({ outcome: options.signal.aborted ? "interrupted" : "lock-lost", step });
    },
    async onSuccess() {
      if (!replayLedger(entries).finished) await record({ kind: "finished" });
    },
    endState: async () => ({ state: isCutoverHalfDone(await ledger.entries(), steps) ? "half-done" : "done" }),
  };

  /**
   * Records the cutover plan in the event log (ledger), unless it is already the current plan there, and returns its
   * steps.
   */
  async function openPlan(): Promise<ProcedureStepSequence<StepOutcome>> {
    const planned = plan.steps.map((id) => findStep(steps, id));
    entries.push(...(await ledger.entries()));
    if (replayLedger(entries).plan?.hash !== plan.hash) {
      if (findLedgerHead(entries).hash !== plan.parent)
        throw new CutoverStopped({ outcome: "refused", why: "stale", since: entriesAfter(entries, plan.parent) });
      await record({ kind: "plan", plan });
    }
    const fact = (step: string) => replayLedger(entries).facts.get(step);
    return planned.map((step, index) => ({
      id: step.id,
      title: `${index + 1}/${planned.length} ${step.title}`,
      downtime: step.downtime && { reason: step.id, atMost: step.downtime },
      run: ({ claim, signal }) => evaluateStep(step, { clients, claim, fact, say, signal }),
    }));
  }

  async function checkTriggers(step: string): Promise<void> {
    const { verdict, detail, failedTriggers } = await triggers();
    if (verdict !== "fail") return;
    await record({ kind: "triggered", step, detail });
    const { startedForwardSteps } = replayLedger(entries);
    const changed = steps.some(({ id, kind }) => kind === "change" && startedForwardSteps.has(id));
    throw new CutoverStopped({ outcome: "triggered", step, detail, changed, failedTriggers });
  }

  async function checkGate(step: string, outcome: StepOutcome): Promise<void> {
    say(`${outcome.verdict}: ${indentFurtherLines(outcome.detail)}`);
    if (outcome.verdict === "pass") return;
    const { verdict, detail, fix } = outcome;
    const reason = accept.get(step);
    const acceptable = verdict === "inconclusive" && findStep(steps, step).acceptable === true;
    if (!acceptable || reason === undefined)
      throw new CutoverStopped({ outcome: "stopped", step, verdict, detail, fix, acceptable });
    await record({ kind: "accepted", step, reason });
    say(`accepted: ${reason}`);
  }
}

/**
 * Runs a step, and converts an exception to an inconclusive outcome.
 * @throws Interrupted if an interrupt or a lost lock aborted the step, which then has no verdict
 */
export async function evaluateStep<Clients>(
  step: CutoverStepDefinition<Clients>,
  context: CutoverStepContext<Clients>,
): Promise<StepOutcome> {
  let outcome: StepOutcome;
  try {
    outcome = await step.perform(context);
  } catch (error) {
    outcome = {
      verdict: "inconclusive",
      detail: `the step could not be evaluated: ${error instanceof Error ? error.message : String(error)}`,
      fix: "resolve that error, and run the same command again: every step is idempotent",
    };
  }
  if (context.signal.aborted && outcome.verdict !== "pass") throw new CommandInterrupted();
  return outcome;
}

function findStep<Clients>(
  steps: readonly CutoverStepDefinition<Clients>[],
  id: string,
): CutoverStepDefinition<Clients> {
  const step = steps.find((candidate) => candidate.id === id);
  if (!step)
    throw new Error(
      `the plan has a step "${id}" that this version of gvfx does not know. Fix: recreate the plan, or run it with the version that created it`,
    );
  return step;
}

/** Returns the ledger entries written after the entry with the hash `parent`. */
function entriesAfter(entries: readonly LedgerEntry[], parent: string): readonly LedgerEntry[] {
  return parent === EMPTY_LEDGER_HASH ? entries : entries.slice(entries.findIndex(({ hash }) => hash === parent) + 1);
}
