/** Generates the migration's pages in docs/runbooks from the step definitions that the commands execute. */
import type { Environment } from "../../../environments/schema";
import { renderChecklistPage } from "./checklist";
import { buildCutoverSettings, type CutoverSettings } from "../../../migration/cutover/settings";
import { buildAllCutoverSteps } from "../../../migration/cutover/steps/all";
import { MARKET_DATA_COMPARISON_TIMEOUT } from "../../../migration/cutover/steps/watch";
import { ROLLBACK_TRIGGER_DESCRIPTIONS } from "../../../migration/cutover/triggers";
import { WORKER_DOWNTIME_BUDGET_TEXT, WORKER_DOWNTIME_BUDGET } from "../../../migration/cutover/watch-progress";
import { buildDataMoveSettings } from "../../../migration/data-move/settings";
import { renderDataMoveRunbook } from "./data-move";
import { GENERATED_PAGE_FOOTER, type GeneratedDocsPage } from "../page";

/**
 * Renders the checklist, and the data move, cutover and rollback runbooks.
 * @param env supplies the commands and thresholds shown; normally the production example
 */
export function renderMigrationRunbooks(env: Environment): GeneratedDocsPage[] {
  return [
    renderChecklistPage(),
    { file: "docs/runbooks/data-move.md", text: renderDataMoveRunbook(buildDataMoveSettings(env)) },
    { file: "docs/runbooks/cutover.md", text: renderCutoverRunbook(env) },
    { file: "docs/runbooks/roll-back.md", text: renderRollbackRunbook(env) },
  ];
}

/**
 * Returns the cutover settings for the runbooks. Replaces the SSH command that checks the legacy worker, which names
 * the example's host, with the command that shows the worker lease.
 */
function readRunbookSettings(env: Environment): CutoverSettings {
  const settings = buildCutoverSettings(env);
  return { ...settings, commands: { ...settings.commands, seeLegacyWorker: settings.commands.lease } };
}

function renderCutoverRunbook(env: Environment): string {
  const settings = readRunbookSettings(env);
  const { plan, run, status, lease } = settings.commands;
  return [
    "# Cutover from legacy to Nomad",
    "",
    "## Symptom",
    "",
    "The [data move](data-move.md) has finished and legacy still runs the worker or serves the traffic, or a cutover has stopped.",
    "Commands and thresholds are those of the production example.",
    "",
    "## Check",
    "",
    "```sh",
    status,
    plan,
    "```",
    "",
    "`plan` lists the remaining steps, and changes nothing. `plan --save` saves a plan for review. `run --plan` refuses it if the ledger has changed since.",
    "",
    "## Action",
    "",
    "```sh",
    run,
    "```",
    "",
    "After a failure, an interrupt or a kill, run it again to resume. You can [roll back](roll-back.md) from any step.",
    "It records each step in the ledger, a hash chain of Nomad variables, and refuses a second operator.",
    "It stops if it cannot renew its lock for 30 s. After a kill, the same machine resumes at once, and another after about a minute.",
    "A finished cutover or rollback runs again from its first step if the worker or the traffic has since moved to the other side.",
    "",
    "Each step is a gate with the verdict pass, fail or inconclusive, and the run continues only on pass.",
    'Where a step allows it, `--accept step="reason"` overrides an inconclusive verdict and records the reason.',
    ...renderStepSections(buildAllCutoverSteps(settings).order.forward, settings),
    "",
    "## Verification",
    "",
    `\`${status}\` reports \`done\`, and \`${lease}\` shows that Nomad's worker holds the lease.`,
    "Once you no longer need a rollback, set `legacy.retired = true` and deploy the cutover stack.",
    "",
    "## What the watch requires",
    "",
    `The watch needs ${settings.watch} during which Nomad's worker holds the lease, market data is fresh, and every trigger passes.`,
    "It reads the guardian's ledger, so time counts while the command is not running.",
    "",
    "| event | effect |",
    "|---|---|",
    `| no worker, stale data, or no verdict on them, within the failover budget (${WORKER_DOWNTIME_BUDGET_TEXT}) | the watch pauses |`,
    "| the budget is exceeded, or a trigger fails | the command stops; the watch restarts from the recovery |",
    `| a trigger is inconclusive, as it is just after the traffic switch | the watch pauses; the command stops after ${settings.triggerVerdictTimeout} |`,
    `| the guardian is down | the watch pauses ${WORKER_DOWNTIME_BUDGET} after its last entry, ` +
      `and restarts after ${settings.guardianSilentAfter}. An outage in between goes undetected |`,
    "| the worker's rows differ from the exchange's after its repairs, or the app lacks a function of the preload | the command stops within a minute, and fails until that is fixed |",
    `| the worker has no current comparison with the exchange when the watch ends | the command waits for one, and stops after ${MARKET_DATA_COMPARISON_TIMEOUT} |`,
    "| the guardian is too old to record the worker's state | the command stops; the watch restarts when the cutover stack is deployed |",
    "",
    "The command checks the worker's process, the lease, new rows and the comparison itself when the watch ends, and again just before it stops legacy.",
    "Only then does it record the evidence that `legacy.retired` requires.",
    "",
    "## Planned downtime",
    "",
    `Only \`stop-legacy-worker\` and \`give-worker\` suppress the guardian's outage alerts, for at most ${settings.handoverDowntime} each and only while the command runs.`,
    "In a rollback, `take-worker` and `legacy-worker` do, and `data-back` while legacy is stopped.",
    "A run that stops before its first change leaves no claim.",
    "",
    "## Rollback triggers",
    "",
    "The guardian evaluates them continuously. A run checks them before each step, and stops if one fails.",
    "",
    "| trigger | measures | threshold | window | minimum samples | missing data |",
    "|---|---|---|---|---|---|",
    ...Object.entries(env.cutover.rollback).map(
      ([name, { threshold, window, minimumSamples, missingData }]) =>
        `| \`${name}\` | ${ROLLBACK_TRIGGER_DESCRIPTIONS[name as keyof typeof ROLLBACK_TRIGGER_DESCRIPTIONS]} | ` +
        `${threshold} | ${window.toString()} | ${minimumSamples} | ${missingData} |`,
    ),
    ...GENERATED_PAGE_FOOTER,
  ].join("\n");
}

function renderRollbackRunbook(env: Environment): string {
  const settings = readRunbookSettings(env);
  const { rollBack, status } = settings.commands;
  return [
    "# Rollback to legacy",
    "",
    "## Symptom",
    "",
    "A [rollback trigger](cutover.md#rollback-triggers) fails, or you want to revert a finished or unfinished [cutover](cutover.md).",
    "",
    "## Check",
    "",
    `\`${status}\` shows how far the cutover got. The legacy host must be reachable, and \`legacy.retired\` must be false.`,
    "",
    "## Action",
    "",
    "```sh",
    rollBack,
    status,
    "```",
    "",
    "Nomad's worker stops before legacy's starts. Every step is idempotent: run the command again to resume.",
    "Both sides share one Convex, so a rollback loses no data. `--data` also undoes the data move: **writes since the data move survive only in a file**.",
    `It therefore leaves trading halted: [reconcile with the exchange](reconcile.md), then run \`${settings.commands.resumeTrading}\`.`,
    ...renderStepSections(buildAllCutoverSteps(settings).order["roll-back"], settings),
    "",
    "## Verification",
    "",
    `The command exits with 0, and \`${status}\` reports \`rolled back\`.`,
    ...GENERATED_PAGE_FOOTER,
  ].join("\n");
}

function renderStepSections(
  ids: readonly { readonly id: string }[],
  settings: ReturnType<typeof buildCutoverSettings>,
): string[] {
  const { all } = buildAllCutoverSteps(settings);
  return ids.flatMap(({ id }, index) => {
    const { kind, acceptable, title, proves, normal, checkCommands, otherwise } = all.find((step) => step.id === id)!;
    const fixes = otherwise.map((fix) => (/^(npm|npx|GVFX_ENV)/.test(fix) ? `\`${fix}\`` : fix));
    return [
      "",
      `### ${index + 1}. ${title[0].toUpperCase()}${title.slice(1)}`,
      "",
      `Step \`${id}\`${kind === "check" ? ", read-only" : ""}${acceptable ? ", allows `--accept`" : ""}. Verifies: ${proves}.`,
      "",
      "```sh",
      ...new Set(checkCommands),
      "```",
      "",
      `Expected: ${normal}.`,
      "",
      ...(fixes.length === 1
        ? [`Otherwise: ${fixes[0]}`]
        : ["Otherwise:", "", ...fixes.map((fix, at) => `${at + 1}. ${fix}`)]),
    ];
  });
}
