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

/** The output of `gvfx cutover plan` in the lab, without the lines that name its paths and pairs. */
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

The [data move](data-move.md) has finished and legacy still runs the worker or serves the traffic, or a cutover has stopped.

## Check

\`\`\`sh
${status}
${plan}
\`\`\`

The plan lists the remaining steps, and changes nothing. In the lab, whose watch takes one minute, it prints:

\`\`\`text
${readFileSync(PLAN_OUTPUT_FILE, "utf8").trimEnd()}
\`\`\`

## Action

\`\`\`sh
${run}
\`\`\`

The command continues only while each step passes. In the lab, a resumed cutover ended with:

\`\`\`text
2/3 no rollback trigger fails for 1m
...
pass: ingestion and every trigger passed for 1m; Nomad's worker runs and its data is fresh; 5 rows equal the exchange's
3/3 legacy's API and frontend are stopped
pass: all 80 requests were served by nomad.
...
The cutover of "lab" is done.
\`\`\`

If a step fails, apply the fix that it prints and run the command again, or [roll back](roll-back.md). Some steps offer \`--accept STEP="reason"\`, which overrides an inconclusive result but never a failure.

You can interrupt or kill the command, because it records its progress in Nomad, in the *ledger*. Your machine can resume at once, and another machine after about a minute. A lock keeps a second operator out, and the command stops if it cannot renew that lock for 30 s.

### Check a step by hand

${renderStepTable(buildAllCutoverSteps(settings).order.forward, settings)}

A finished cutover runs again from its first step if the worker or the traffic has since returned to legacy.

The steps \`stop-legacy-worker\` and \`give-worker\` each suppress the alert about a missing worker for at most ${settings.handoverDowntime}.

## Verification

\`${status}\` reports \`done\`, and \`${lease}\` shows that Nomad's worker holds the lease.
Continue with [the checklist](../migrate.md#13-check-the-result), whose last step [retires legacy](../migrate.md#15-retire-legacy).

## What the watch requires

The watch is the period in which Nomad serves the app while legacy stays on standby. It lasts \`cutover.watch\`, by default ${settings.watch}. The [guardian](../reference/glossary.md) records the platform's health in the cluster, so the time also counts while your command is not running.

Time counts only while Nomad's worker holds the lease, market data is fresh, and every rollback trigger passes. These events interrupt the watch:

- A missing worker or stale data pauses the watch. If such pauses exceed ${WORKER_DOWNTIME_BUDGET_TEXT}, or a trigger fails, the command stops. The watch starts over once the platform has recovered.
- A trigger with too few samples, which is normal just after the traffic switch, pauses the watch. By default, the command stops if that pause lasts ${settings.triggerVerdictTimeout}.
- If the guardian is down, the watch pauses after ${WORKER_DOWNTIME_BUDGET}, and by default starts over after ${settings.guardianSilentAfter}. An outage of the app meanwhile goes undetected.
- If stored market data still [differs from the exchange's](../guides/backfill.md#comparison-and-repair) after a repair, the command fails. At the end of the watch, it waits up to ${MARKET_DATA_COMPARISON_TIMEOUT} for a current comparison.

## Rollback triggers

The guardian evaluates four signs of a bad cutover continuously. If one of these triggers fails, the cutover stops before its next step, and you should [roll back](roll-back.md). Change their limits in [\`cutover.rollback\`](../reference/environment.md#cutover).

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

The rollback stops Nomad's worker, starts legacy's processes, and switches the traffic back. It loses no data, because legacy keeps using the platform's databases. The app's raised freshness thresholds also stay. After an interruption, run the rollback again. In the lab, it ends with:

\`\`\`text
5/5 legacy serves traffic, and exactly one worker runs
pass: all 80 requests were served by legacy; exactly one: legacy, process 9120 (legacy, 2 connections to the exchange)
"lab" is back at legacy, with exactly one worker.
\`\`\`

Add \`--data\` to undo the data move as well. **Everything written since the move then survives only in a file**, so trading stays halted. [Reconcile with the exchange](reconcile.md), and then run \`${resumeTrading}\`.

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
