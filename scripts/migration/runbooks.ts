/** docs/runbooks: what an operator does, step by step, from the definitions that the commands themselves run. */
import type { Environment } from "../../environments/schema";
import { cutoverSettings } from "./cutover/settings";
import { cutoverSteps } from "./cutover/steps/all";
import { TRIGGER_SENTENCES } from "./cutover/triggers";
import { BUDGET_TEXT, FAILOVER_BUDGET } from "./cutover/watch-progress";
import { moveSettings } from "./data-move/settings";
import { pluralize } from "../command/format";
import { dataMovePage } from "./data-move/runbook";
import { FOOTER, renderStep, RUNBOOKS, type Page } from "../build/runbooks/pages";

/** @param env whose commands and thresholds are shown: the production example */
export function renderMigrationRunbooks(env: Environment): Page[] {
  return [
    { file: `${RUNBOOKS}/data-move.md`, text: dataMovePage(moveSettings(env)) },
    { file: `${RUNBOOKS}/cutover.md`, text: cutoverPage(env) },
    { file: `${RUNBOOKS}/roll-back.md`, text: rollBackPage(env) },
  ];
}

function cutoverPage(env: Environment): string {
  const settings = cutoverSettings(env);
  const { run, status, rollBack } = settings.commands;
  return [
    "# Cutover: from legacy to Nomad",
    "",
    "One command goes through the steps below. " +
      "It cannot skip a gate, may be stopped, killed and repeated anywhere, and can be undone from anywhere. " +
      "Commands and thresholds are those of the production example.",
    "",
    "```sh",
    `${run.replace(/run$/, "plan")}        # what a run would do now; changes nothing`,
    run,
    status,
    `${rollBack}   # --data: the data too`,
    "```",
    "",
    "What was done is in the ledger, a Nomad variable an entry, each with the hash of the one before. " +
      "A second operator is refused with who is at it and since when, and a plan that was kept (`plan --save`, " +
      "`run --plan`) once the ledger has moved on. Before every step the roll-back triggers are looked at. " +
      "Each step looks before it changes anything, so the same command is always the right one.",
    "",
    'A gate says pass, fail or inconclusive. Inconclusive is never a pass; where a step allows it, `--accept step="reason"` goes past it, and the reason is in the ledger.',
    ...texts(cutoverSteps(settings).order.forward, settings),
    "",
    "## What the watch requires",
    "",
    `The watch needs ${settings.watch} in which the guardian saw Nomad's worker hold the lease, fresh market data, and every trigger pass.`,
    "It reads the guardian's ledger, so time counts while the command is not running.",
    "",
    "| event | effect |",
    "|---|---|",
    `| no worker, stale data, or no verdict on them, within the failover budget (${BUDGET_TEXT}) | the watch pauses |`,
    "| the budget is exceeded, or a trigger fails | the command stops; the watch restarts from the recovery |",
    `| a trigger is inconclusive, as it is just after the traffic switch | the watch pauses; the command stops after ${settings.triggersJudgedWithin} |`,
    `| the guardian is down | the watch pauses ${FAILOVER_BUDGET} after its last entry, and restarts after ${settings.guardianSilentAfter}. An outage in between is not seen |`,
    "| the guardian is of a release that does not record the worker | the command stops; the watch restarts when the cutover stack is deployed |",
    "",
    "The command checks the worker's process, the lease and new rows itself when the watch ends, and again just before it stops legacy.",
    "Only then does it record the evidence that `legacy.retired` requires.",
    "",
    "## Planned downtime",
    "",
    `Only \`stop-legacy-worker\` and \`give-worker\` suppress the guardian's outage alerts, for at most ${settings.handoverDowntime} each and only while the command runs.`,
    "In a rollback, `take-worker` and `legacy-worker` do, and `data-back` while legacy is stopped.",
    "A run that stops before its first change leaves no claim.",
    "",
    "## Roll-back triggers",
    "",
    "Judged by the guardian all the time, and read by every run before each step. One that fails stops the run; back: [roll-back.md](roll-back.md).",
    "",
    "| trigger | what is counted | fails above | in | judged from | missing data is |",
    "|---|---|---|---|---|---|",
    ...Object.entries(env.cutover.rollback).map(
      ([name, { threshold, window, minimumSamples, missingData }]) =>
        `| \`${name}\` | ${TRIGGER_SENTENCES[name as keyof typeof TRIGGER_SENTENCES]} | ${threshold} | ${window.toString()} | ${pluralize(minimumSamples, "sample")} | ${missingData} |`,
    ),
    ...FOOTER,
  ].join("\n");
}

function rollBackPage(env: Environment): string {
  const settings = cutoverSettings(env);
  const { rollBack, status } = settings.commands;
  return [
    "# Roll-back: legacy serves again",
    "",
    "From wherever the [cutover](cutover.md) is, also in the middle of a step. Nomad's worker goes first, so there are never two; each step finds what is so already.",
    "",
    "```sh",
    rollBack,
    `${rollBack} --data   # legacy also gets its own data back; what was written since the data move is kept in a file, and nowhere else`,
    status,
    "```",
    ...texts(cutoverSteps(settings).order["roll-back"], settings),
    ...FOOTER,
  ].join("\n");
}

function texts(ids: readonly { readonly id: string }[], settings: ReturnType<typeof cutoverSettings>): string[] {
  const { all } = cutoverSteps(settings);
  return ids.flatMap(({ id }, index) => {
    const { kind, acceptable, ...text } = all.find((step) => step.id === id)!;
    return renderStep(
      `\`${id}\`, ${kind === "check" ? "looks only" : "changes something"}${acceptable ? "; an inconclusive verdict may be accepted" : ""}. `,
      text,
      index,
    );
  });
}
