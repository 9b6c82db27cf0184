/** Renders the table of drill cases for lab/drills/README.md. */
import { groupBy } from "../../scripts/command/collections";
import type { CaseExpectations } from "./case";
import { DRILL_CASES } from "./cases";

export function renderDrillCasesTable(): string {
  const cases = [...groupBy(DRILL_CASES, ({ group }) => group).values()].flat();
  return [
    "| case | fault | expected with the lease |",
    "|---|---|---|",
    ...cases.map(
      ({ id, title, expect, long, smoke }) =>
        `| \`${id}\`${long ? " (long)" : ""}${smoke ? " (e2e)" : ""} | ${title} | ${formatExpectations(expect)} |`,
    ),
  ].join("\n");
}

function formatExpectations({ gap, overlap, undisturbed, mayRunOn, refused }: CaseExpectations): string {
  const parts = [
    ...(refused ? ["rejected by Nomad"] : []),
    ...(undisturbed ? ["no interruption"] : []),
    ...(mayRunOn ? ["no interruption, or a handover"] : []),
    ...(gap ? [`gap ≤ ${gap}`] : []),
    ...(overlap ? [`overlap < ${overlap}, with no order sent`] : []),
  ];
  return parts.length > 0 ? parts.join("; ") : "recovers after the fault";
}
