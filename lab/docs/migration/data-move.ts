/** Generates the data move's runbook. */
import { GENERATED_PAGE_FOOTER } from "../page";
import type { DataMoveSettings } from "../../../migration/data-move/step";

export function renderDataMoveRunbook({ commands }: DataMoveSettings): string {
  const text = `# Data move from legacy's Convex to the platform's

## Symptom

The platform is deployed and legacy still uses its own Convex, or a data move has stopped.

## Check

\`\`\`sh
${commands.move} status
${commands.move} --dry-run
\`\`\`

The first command shows any unfinished move, and which processes it has stopped. The dry run lists the move's steps and any problems, and estimates how long trading will be halted.
Before a first move, meet the [prerequisites](../guides/data-move.md#before), and read [what is at risk](../guides/data-move.md#what-is-at-risk).

## Action

\`\`\`sh
${commands.move}
\`\`\`

If the move stops, **trading may still be halted**. Apply the fix that it prints, and continue with \`${commands.resume}\`.

To revert the move instead, run \`${commands.undo}\`. An undo loses nothing until legacy restarts on the platform's Convex. After that restart, follow [Undo after the thaw](../guides/data-move.md#undo-after-the-thaw).

## Verification

\`${commands.move} status\` reports \`finished\`. In the lab, its output ends with:

\`\`\`text
trading halted for 56.2 s
...
The base backup of 2027-01-10T05:56:22Z contains the imported data.
\`\`\`

Continue with the [cutover](cutover.md).`;
  return [text, ...GENERATED_PAGE_FOOTER].join("\n");
}
