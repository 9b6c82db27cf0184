/** Formats a cutover's plans, run results and status for the terminal. Performs no I/O. */
import type { CutoverDirection, LedgerEntry, CutoverPlan } from "./ledger-entry";
import type { CutoverRunResult } from "./procedure";
import type { PlanResult } from "./planner";
import { replayLedger } from "./state";
import type { CutoverSettings } from "./settings";
import type { CutoverStepDefinition } from "./step";
import type { CutoverSteps } from "./steps/all";
import type { CutoverClients } from "./clients";
import type { StepPreviews } from "./upkeep";
import { indentFurtherLines } from "../../scripts/command/plain-text";

type SuccessfulPlanResult = Extract<PlanResult, { plan: CutoverPlan }>;
type CutoverStep = CutoverStepDefinition<CutoverClients>;

/** Abbreviates a hash for display. */
const shortHash = (hash: string): string => hash.slice(0, 12);
const describeDirection = (direction: CutoverDirection): string =>
  direction === "forward" ? "cutover to Nomad" : "rollback to legacy";

export function formatPlan(
  { plan, done }: SuccessfulPlanResult,
  steps: readonly CutoverStep[],
  previews: StepPreviews = {},
): string {
  const of = (id: string): CutoverStep | undefined => steps.find((step) => step.id === id);
  const line = (id: string, mark: string): string =>
    `  ${mark} ${id.padEnd(20)}${of(id)?.title ?? id}${of(id)?.kind === "change" ? "" : " (read-only)"}`;
  return [
    `Steps of the ${describeDirection(plan.direction)} in "${plan.environment}"${plan.data ? ", with --data" : ""}: ` +
      `plan ${shortHash(plan.hash)}, based on ${plan.parent === "none" ? "an empty ledger" : `ledger entry ${shortHash(plan.parent)}`}`,
    ...done.map((id) => line(id, "✓")),
    ...plan.steps.flatMap((id) => [line(id, " "), ...formatPreview(previews[id])]),
  ].join("\n");
}

const formatPreview = (changes: readonly string[] = []): string[] => changes.map((change) => `        ${change}`);

/** Formats what `cutover run` would still do after a finished cutover. */
export const formatUpkeepPlan = (steps: readonly CutoverStep[], previews: StepPreviews): string =>
  [
    "Another run only rechecks these steps:",
    ...steps.flatMap(({ id, title }) => [`    ${id.padEnd(20)}${title}`, ...formatPreview(previews[id])]),
  ].join("\n");

export function formatCutoverResult(
  execution: CutoverRunResult,
  direction: CutoverDirection,
  { commands, environment, triggerWindows }: CutoverSettings,
): string {
  const rerunCommand = direction === "forward" ? commands.run : commands.rollBack;
  switch (execution.outcome) {
    case "finished":
      return direction === "forward"
        ? `The cutover of "${environment}" is done.`
        : `"${environment}" is back at legacy, with exactly one worker.`;
    case "stopped":
      return [
        `Stopped at ${execution.step}: ${execution.verdict}: ${indentFurtherLines(execution.detail)}`,
        ...(execution.fix === undefined ? [] : [`  Fix: ${execution.fix}`]),
        `  then: ${rerunCommand}`,
        ...(execution.acceptable
          ? [`  or override the verdict: ${rerunCommand} --accept ${execution.step}="why"`]
          : []),
        ...(direction === "forward" ? [`  or roll back: ${commands.rollBack}`] : []),
      ].join("\n");
    case "triggered": {
      const failed = Object.entries(triggerWindows).filter(([name]) => execution.failedTriggers?.includes(name));
      const minutes = Math.ceil(Math.max(0, ...failed.map(([, window]) => window.seconds)) / 60);
      const wait = minutes > 0 ? `wait ${minutes}m for the failure to leave the trigger's window, then: ` : "";
      return [
        `A rollback trigger failed, so ${execution.step} was not started: ${indentFurtherLines(execution.detail)}`,
        ...(execution.changed
          ? [`  roll back: ${commands.rollBack}`, `  or resolve the cause, ${wait || "then: "}${rerunCommand}`]
          : [
              "  Nothing was changed. A recent restore or restart can cause this.",
              `  Fix: if ${commands.smoke} passes, ${wait}${rerunCommand}`,
            ]),
      ].join("\n");
    }
    case "interrupted":
      return `Interrupted at ${execution.step}. Resume: ${rerunCommand}${direction === "forward" ? `; or roll back: ${commands.rollBack}` : ""}`;
    case "lock-lost":
      return [
        `Stopped at ${execution.step}: this run lost its lock or its claim, so another run could start.`,
        "  Nomad did not respond in time, this machine was suspended or overloaded, or the claim was removed.",
        `  Fix: check for another run: ${commands.status}`,
        `  then: ${rerunCommand}`,
        ...(direction === "forward" ? [`  or roll back: ${commands.rollBack}`] : []),
      ].join("\n");
    case "refused":
      if (execution.why === "locked")
        return `Refused: another run is in progress (${execution.holder.who}, since ${execution.holder.since}). Nothing was changed. Check its progress: ${commands.status}`;
      return [
        `Refused: the plan is stale. Nothing was changed. Ledger entries since it was created:`,
        ...execution.since.map((entry) => `  ${formatLedgerEntry(entry)}`),
        `  Fix: create a new plan: ${commands.plan}; or run without one: ${rerunCommand}`,
      ].join("\n");
  }
}

/**
 * A cutover's overall state: "none" (not started), "open" (in progress), "stopped" (by a gate or trigger), "done"
 * (completed) or "back" (rolled back).
 */
type CutoverState = "none" | "open" | "stopped" | "done" | "back";

export interface CutoverStatus {
  readonly state: CutoverState;
  readonly direction: CutoverDirection | undefined;
  readonly plan: string | undefined;
  /** The steps in the latest plan's direction, in execution order, each with its state. */
  readonly steps: readonly {
    readonly step: string;
    readonly title: string;
    readonly state: "passed" | "broken" | "stopped" | "open";
  }[];
  readonly stop:
    | {
        readonly step: string;
        readonly why: string;
        readonly detail: string;
        readonly fix: string | undefined;
        readonly at: string;
      }
    | undefined;
  readonly entries: readonly LedgerEntry[];
  readonly next: readonly string[];
}

export function computeCutoverStatus(
  entries: readonly LedgerEntry[],
  { order, all }: CutoverSteps,
  { commands }: CutoverSettings,
): CutoverStatus {
  const ledger = replayLedger(entries);
  const { plan, finished, passed, interruptedInPlan: broken, stop } = ledger;
  if (!plan)
    return {
      state: "none",
      direction: undefined,
      plan: undefined,
      steps: [],
      stop: undefined,
      entries,
      next: [commands.run],
    };
  const rerunCommand = plan.direction === "forward" ? commands.run : commands.rollBack;
  const ids = order[plan.direction].map(({ id }) => id).filter((id) => passed.has(id) || plan.steps.includes(id));
  const steps = ids.map((step) => ({
    step,
    title: all.find(({ id }) => id === step)?.title ?? step,
    state:
      stop?.step === step
        ? ("stopped" as const)
        : passed.has(step)
          ? ("passed" as const)
          : broken.has(step)
            ? ("broken" as const)
            : ("open" as const),
  }));
  const state = finished ? (plan.direction === "forward" ? "done" : "back") : stop ? "stopped" : "open";
  const next =
    state === "done"
      ? [`to roll back: ${commands.rollBack}`]
      : state === "back"
        ? [`to cut over again: ${commands.run}`]
        : [
            ...(stop?.fix ? [`Fix: ${stop.fix}`] : []),
            `resume: ${rerunCommand}`,
            ...(plan.direction === "forward" ? [`or roll back: ${commands.rollBack}`] : []),
          ];
  return { state, direction: plan.direction, plan: plan.hash, steps, stop, entries, next };
}

const STEP_MARKS = { passed: "✓", broken: "~", stopped: "✗", open: " " } as const;
const STATE_LABELS: Readonly<Record<CutoverState, string>> = {
  none: "not started",
  open: "in progress",
  stopped: "stopped",
  done: "done",
  back: "rolled back",
};

export function formatStatus(
  environment: string,
  { state, direction, steps, stop, entries, next }: CutoverStatus,
): string {
  const newest = entries.at(-1);
  return [
    `The cutover of "${environment}": ${STATE_LABELS[state]}${direction && state !== "none" ? ` (${describeDirection(direction)})` : ""}`,
    ...steps.map(
      ({ step, title, state: of }) =>
        `  ${STEP_MARKS[of]} ${step.padEnd(20)}${title}${of === "broken" ? " (started, not finished)" : ""}`,
    ),
    ...(stop
      ? [
          `Stopped at ${stop.step} by ${stop.why === "triggered" ? "a rollback trigger" : `its gate (${stop.why})`}, ${stop.at}: ${indentFurtherLines(stop.detail)}`,
        ]
      : []),
    ...(newest ? [`Latest of ${entries.length} entries: ${formatLedgerEntry(newest)}`] : []),
    ...next.map((line) => `  ${line}`),
  ].join("\n");
}

function formatLedgerEntry({ number, at, by, body }: LedgerEntry): string {
  const describeBody = (): string => {
    switch (body.kind) {
      case "plan":
        return `plan ${shortHash(body.plan.hash)}, ${describeDirection(body.plan.direction)}`;
      case "began":
        return `${body.step} started`;
      case "ended":
        return `${body.step}: ${body.verdict}: ${indentFurtherLines(body.detail)}`;
      case "triggered":
        return `a rollback trigger failed before ${body.step}: ${indentFurtherLines(body.detail)}`;
      case "accepted":
        return `${body.step} accepted: ${body.reason}`;
      case "finished":
        return "finished";
    }
  };
  return `${number} ${at} ${by}: ${describeBody()}`;
}
