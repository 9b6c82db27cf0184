/** Generates the data move's runbook from the steps that the command runs. */
import { GENERATED_PAGE_FOOTER } from "../page";
import { MOVE_STEPS } from "../../../migration/data-move/plan";
import type { DataMoveSettings, DataMovePhase } from "../../../migration/data-move/step";

const PHASE_DESCRIPTIONS: Readonly<Record<DataMovePhase, string>> = {
  prepare: "Legacy keeps trading. An undo removes the copied variables, and restores erased data.",
  freeze: "Trading is halted, and nothing is written once the worker and API have stopped. An undo loses nothing.",
  thaw: "Legacy writes to the platform's Convex. An undo needs `--give-up-new-writes`, keeps those writes only in a file, and leaves trading halted until you [reconcile](reconcile.md).",
};

export function renderDataMoveRunbook({ commands }: DataMoveSettings): string {
  const phases = [...new Set(MOVE_STEPS.map(({ phase }) => phase))];
  return [
    "# Data move from legacy's Convex to the platform's",
    "",
    "## Symptom",
    "",
    "The platform is deployed and legacy still uses its own Convex, or a data move has stopped.",
    "",
    "## Check",
    "",
    "```sh",
    `${commands.move} status`,
    `${commands.move} --dry-run`,
    "```",
    "",
    "`status` shows an unfinished move, and what it has stopped. The dry run lists problems, steps, the estimated halt and [what is at risk](../guides/data-move.md#what-is-at-risk).",
    "Meet the [prerequisites](../guides/data-move.md#before), and choose a window longer than the [estimated trading halt](../guides/data-move.md#the-trading-halt).",
    "",
    "## Action",
    "",
    "```sh",
    commands.move,
    "```",
    "",
    "If it stops, it prints the step, the problem and the [fix](../guides/data-move.md#troubleshooting). **Trading may still be halted.**",
    `Resume with \`${commands.resume}\`, or revert with \`${commands.undo}\`.`,
    ...phases.flatMap((phase) => [
      "",
      `### ${phase[0].toUpperCase()}${phase.slice(1)}`,
      "",
      PHASE_DESCRIPTIONS[phase],
      "",
      ...MOVE_STEPS.flatMap((step, index) =>
        step.phase === phase ? [`${index + 1}. ${step.title} (\`${step.id}\`)`] : [],
      ),
    ]),
    "",
    "## Verification",
    "",
    `\`${commands.move} status\` reports \`finished\`, how long trading was halted, the WAL chain's state and the base backup. Continue with the [cutover](cutover.md).`,
    ...GENERATED_PAGE_FOOTER,
  ].join("\n");
}
