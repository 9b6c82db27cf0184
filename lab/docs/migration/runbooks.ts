/** Generates the migration's pages in docs/runbooks from the step definitions that the commands execute. */
import { readFileSync } from "node:fs";
import type { Environment } from "../../../environments/schema";
import { renderChecklistPage } from "./checklist";
import { buildCutoverSettings, type CutoverSettings } from "../../../migration/cutover/settings";
import { buildAllCutoverSteps } from "../../../migration/cutover/steps/all";
import { MARKET_DATA_COMPARISON_TIMEOUT } from "../../../migration/cutover/steps/watch";
import { ROLLBACK_TRIGGER_DESCRIPTIONS } from "../../../migration/cutover/triggers";
import { WORKER_DOWNTIME_BUDGET_TEXT, WORKER_DOWNTIME_BUDGET } from "../../../migration/cutover/watch-progress";
import { buildDataMoveSettings } from "../../../migration/data-move/settings";
import { renderDataMoveRunbook } from "./data-move";
import { GVFX_BASE_COMMAND } from "../../../scripts/command/invocation";
import { GENERATED_PAGE_FOOTER, type GeneratedDocsPage } from "../page";

/** The output of `gvfx cutover plan` in the lab, shortened to its main steps. */
const PLAN_OUTPUT_FILE = "lab/docs/migration/cutover-plan.txt";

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
  const triggers = Object.entries(env.cutover.rollback).map(
    ([name, { threshold, window }]) =>
      `| \`${name}\` | ${ROLLBACK_TRIGGER_DESCRIPTIONS[name as keyof typeof ROLLBACK_TRIGGER_DESCRIPTIONS]} | ${threshold} in ${window} |`,
  );
  const text = `# Cutover from legacy to Nomad

## Symptom

The [data move](data-move.md) has finished, but legacy still runs the worker or serves the traffic. This runbook also resumes a stopped cutover.

## Check

\`\`\`sh
${status}
${plan}
\`\`\`

The plan changes nothing, and lists the remaining steps. In the lab, they include:

\`\`\`text
${readFileSync(PLAN_OUTPUT_FILE, "utf8").trimEnd()}
\`\`\`

## Action

\`\`\`sh
${run}
\`\`\`

The command continues only while each step passes. In the lab, a resumed cutover ended with:

\`\`\`text
3/3 legacy's API and frontend are stopped
pass: all 80 requests were served by nomad.
...
The cutover of "lab" is done.
\`\`\`

If a step fails, apply the fix that it prints and run the command again, or [roll back](roll-back.md). Some steps offer \`--accept STEP="reason"\`, which overrides an inconclusive result but never a failure.

You can interrupt or kill the command, because it records its progress in Nomad (the *ledger*). To resume, run it again: at once on your machine, or after about a minute on another. The command holds a lock against a second run, and stops if it cannot renew the lock for 30 s.

### Check a step by hand

${renderStepTable(buildAllCutoverSteps(settings).order.forward, settings)}

If the worker or the traffic has returned to legacy since a finished cutover, the command starts again from the first step.

The steps \`stop-legacy-worker\` and \`give-worker\` each suppress the alert about a missing worker for at most ${settings.handoverDowntime}.

## Verification

\`${status}\` reports \`done\`, and \`${lease}\` shows that Nomad's worker holds the lease.
Continue with [the checklist](../migrate.md#13-check-the-result), whose last step [retires legacy](../migrate.md#15-retire-legacy).

## What the watch requires

The watch is the period in which Nomad serves the app while legacy stays on standby. It lasts \`cutover.watch\`, by default ${settings.watch}. The [guardian](../reference/glossary.md) records the platform's health in the cluster, so the time also counts while your command is not running.

Time counts only while Nomad's worker holds the lease, market data is fresh, and every rollback trigger passes. These events interrupt the watch:

- A missing worker or stale data pauses the watch. If such pauses total over ${WORKER_DOWNTIME_BUDGET_TEXT}, or a trigger fails, the cutover stops. Run it again: the watch restarts from the platform's recovery.
- A trigger with too few samples, which is normal just after the traffic switch, pauses the watch. By default, the cutover stops if that pause lasts ${settings.triggerVerdictTimeout}.
- While the guardian is down, outages of the app go undetected. The watch pauses after ${WORKER_DOWNTIME_BUDGET} without the guardian, and by default starts over after ${settings.guardianSilentAfter}.
- If stored market data still [differs from the exchange's](../guides/backfill.md#comparison-and-repair) after a repair, the cutover fails. The watch's end waits up to ${MARKET_DATA_COMPARISON_TIMEOUT} for a current comparison with the exchange.

## Rollback triggers

The guardian evaluates four signs of a bad cutover continuously. Such a trigger fails above its threshold. The cutover then stops before its next step, and you should [roll back](roll-back.md). Change the thresholds in [\`cutover.rollback\`](../reference/environment.md#cutover).

| trigger | measures | default threshold |
|---|---|---|
${triggers.join("\n")}`;
  return [text, ...GENERATED_PAGE_FOOTER].join("\n");
}

function renderRollbackRunbook(env: Environment): string {
  const settings = readRunbookSettings(env);
  const { rollBack, status, resumeTrading } = settings.commands;
  const text = `# Rollback to legacy

## Symptom

A [rollback trigger](cutover.md#rollback-triggers) fails, or you want to revert a finished or unfinished [cutover](cutover.md).

## Check

\`${status}\` shows how far the cutover got. The legacy host must be reachable. If you have retired legacy, first [undo its retirement](../migrate.md#15-retire-legacy).

## Action

\`\`\`sh
${rollBack}
${status}
\`\`\`

The rollback stops Nomad's worker, starts legacy's processes, and switches the traffic back. It loses no data, because legacy keeps using the platform's databases. The [freshness thresholds](../guides/app.md#freshness-thresholds) that the cutover raised stay raised. After an interruption, run the rollback again. In the lab, it ends with:

\`\`\`text
5/5 legacy serves traffic, and exactly one worker runs
...
"lab" is back at legacy, with exactly one worker.
\`\`\`

Add \`--data\` to undo the data move as well. **That [discards everything written since the move](../guides/data-move.md#discard-the-new-writes)**, including trades, so trading stays halted. [Reconcile with the exchange](reconcile.md), and then run \`${resumeTrading}\`.

### Check a step by hand

${renderStepTable(buildAllCutoverSteps(settings).order["roll-back"], settings)}

## Verification

The rollback exits with 0, and \`${status}\` reports \`rolled back\`.`;
  return [text, ...GENERATED_PAGE_FOOTER].join("\n");
}

function renderStepTable(ids: readonly { readonly id: string }[], settings: CutoverSettings): string {
  const { all } = buildAllCutoverSteps(settings);
  const rows = ids.map(({ id }) => {
    const { normal, checkCommands, otherwise } = all.find((step) => step.id === id)!;
    const checks = [...new Set(checkCommands)].map((command) => `\`${command.replace(GVFX_BASE_COMMAND, "gvfx")}\``);
    return `| \`${id}\` | ${checks.join(", ")} | ${normal}.${otherwise ? ` Otherwise, ${otherwise}.` : ""} |`;
  });
  return ["| step | command | expected result |", "|---|---|---|", ...rows].join("\n");
}
