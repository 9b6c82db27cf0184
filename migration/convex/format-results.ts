/** Formats the output of the Convex data commands. */
import type { SnapshotProblem, SnapshotValidationReport } from "../snapshot/types";
import { formatCount, formatColumns } from "../../scripts/command/format";
import { describeCountOnlyTableComparisons, type ComparisonReport } from "./comparison";
import type { ImportTargetContents } from "../systems/convex-import";

/** Formats rows as a table, with the first column left-aligned and the others right-aligned. */
export function formatCountTable(rows: readonly (readonly string[])[]): string {
  return formatColumns(rows, (column) => column > 0).join("\n");
}

export function formatSnapshotProblems(problems: readonly SnapshotProblem[]): string {
  return problems
    .flatMap(({ place, what, fix, more }, index) => [
      `  ${place}: ${what}`,
      ...(more ? [`    and ${formatCount(more)} more of this kind`] : []),
      // If consecutive problems have the same suggested fix, print it only after the last problem.
      ...(problems[index + 1]?.fix === fix ? [] : [`    ${fix}`]),
    ])
    .join("\n");
}

export function formatSnapshotSummary({ path, bytes, sha256, tables, files }: SnapshotValidationReport): string {
  const rows = [
    ["table", "documents", "bytes"],
    ...tables.map(({ name, documents, bytes: size }) => [name, formatCount(documents), formatCount(size)]),
  ];
  return [
    formatCountTable(rows),
    files ? `files: ${formatCount(files.count)}, ${formatCount(files.bytes)} bytes` : "files: none were exported",
    `${path}\n${formatCount(bytes)} bytes, SHA-256 ${sha256}`,
  ].join("\n");
}

export function formatImportTargetContents({ tables, hasFiles }: ImportTargetContents): string {
  const named = tables.map(({ name, documents }) => `${name} (${formatCount(documents)})`);
  return (
    [
      ...(named.length > 0
        ? [`${formatCount(tables.reduce((sum, { documents }) => sum + documents, 0))} documents: ${named.join(", ")}`]
        : []),
      ...(hasFiles ? ["stored files"] : []),
    ].join("; ") || "nothing"
  );
}

export function formatComparison(
  { tables, files, artifacts, closedRuns, problems }: ComparisonReport,
  side: string,
): string {
  const rows = [
    ["table", "snapshot", side, "compared", ""],
    ...tables.map(({ name, inSnapshot, inInstance, compared, critical }) => [
      name,
      formatCount(inSnapshot),
      inInstance === undefined ? "none" : formatCount(inInstance),
      formatCount(compared),
      critical ? (inSnapshot === 0 ? "critical, and empty" : "critical") : "",
    ]),
  ];
  const unseen = artifacts.uncheckable;
  const found = problems.reduce((sum, { more = 0 }) => sum + 1 + more, 0);
  return [
    formatCountTable(rows),
    ...describeCountOnlyTableComparisons(tables, side),
    `files: ${formatCount(files.inSnapshot)} in the snapshot, ${formatCount(files.inInstance)} at ${side}; ` +
      `${formatCount(files.whole)} fetched and intact, ${formatCount(files.bytes)} bytes`,
    `model artefacts: ${formatCount(artifacts.whole)} whole${
      unseen.length > 0
        ? `; ${formatCount(unseen.length)} that cannot be checked from here:\n${unseen
            .slice(0, 10)
            .map(({ place, why }) => `  ${place}: ${why}`)
            .join("\n")}${unseen.length > 10 ? `\n  and ${formatCount(unseen.length - 10)} more` : ""}`
        : ""
    }`,
    ...(closedRuns > 0
      ? [`${formatCount(closedRuns)} of the compared runs were closed after the import, as they should be`]
      : []),
    problems.length === 0
      ? `Everything that was compared is the same at ${side}.`
      : `${formatCount(found)} problem${found === 1 ? "" : "s"}:\n${formatSnapshotProblems(problems)}`,
  ].join("\n");
}
