/** Formats a snapshot diff for the terminal. */
import { formatCountTable } from "../convex/format-results";
import { formatCount } from "../../scripts/command/format";
import type { TableDiff } from "./types";

export function formatSnapshotDiff(diffs: readonly TableDiff[], first: string, second: string): string {
  const different = diffs.filter(({ added, removed, changed }) => added + removed + changed > 0);
  if (different.length === 0)
    return `${first} and ${second} are identical: ${formatCount(diffs.length)} tables, every document and file byte for byte.`;
  const rows = [
    ["table", "added", "removed", "changed"],
    ...different.map(({ table, added, removed, changed }) => [
      table,
      formatCount(added),
      formatCount(removed),
      formatCount(changed),
    ]),
  ];
  const samples = different.flatMap(({ table, samples: named }) =>
    named.map(({ id, kind }) => `  ${kind.padEnd(7)}  ${table} ${id}`),
  );
  return [
    `From ${first} to ${second}:`,
    formatCountTable(rows),
    "For example:",
    ...samples,
    `${formatCount(diffs.length - different.length)} other tables are the same.`,
  ].join("\n");
}
