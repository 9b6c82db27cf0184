/** Formats tables, durations, sizes, counts and errors. */
import { indentFurtherLines } from "./plain-text";

export { formatBytes, formatDuration } from "../../runtime/shared/format";

type Rows = readonly (readonly string[])[];

/** Pads each column to its widest cell. Indents the further lines of a cell, so that they cannot pass for rows. */
export function formatColumns(rows: Rows, alignRight?: (column: number) => boolean): string[] {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column].length)));
  const pad = (cell: string, column: number): string =>
    alignRight?.(column) ? cell.padStart(widths[column]) : cell.padEnd(widths[column]);
  const indent = (cell: string, column: number): string =>
    indentFurtherLines(
      cell,
      widths.slice(0, column).reduce((sum, width) => sum + width + 2, 4),
    );
  return rows.map((row) => row.map(pad).map(indent).join("  ").trimEnd());
}

/** Formats rows as indented lines with aligned columns. */
export function formatTable(rows: Rows): string[] {
  return formatColumns(rows).map((line) => `  ${line}`);
}

/** Formats a count with its noun, for example "1 job" or "8 jobs". */
export function pluralize(n: number, singular: string, plural = `${singular}s`): string {
  return `${n} ${n === 1 ? singular : plural}`;
}

/** Formats a number with thousands separators, for example "1,234,567". */
export const formatCount = (n: number): string => n.toLocaleString("en-US");

export const errorMessage = (error: unknown): string => (error instanceof Error ? error.message : String(error));
