/** Formats tables, durations, sizes, counts and errors. */
import { indentFurtherLines } from "./plain-text";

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

const DURATION_UNITS = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1_000],
] as const;

/**
 * Formats a duration in at most two units, for example "4.2 s", "3 min 12 s" or "2 d".
 * @param style "precise" is for measurements: it uses only milliseconds and seconds, as in "240 ms" or "86.5 s"
 */
export function formatDuration(ms: number, style?: "precise"): string {
  if (style === "precise" && Math.round(ms) < 1_000) return `${Math.round(ms)} ms`;
  if (style === "precise" || !(ms >= 60_000)) return `${(ms / 1_000).toFixed(1)} s`;
  const [[unit, length], [nextUnit, nextLength]] = DURATION_UNITS.filter(([, each]) => ms >= each);
  const rest = Math.floor((ms % length) / nextLength);
  return `${Math.floor(ms / length)} ${unit}${rest > 0 ? ` ${rest} ${nextUnit}` : ""}`;
}

/** Formats a size in the binary units of the environment file, for example "3 KiB", "230 MiB" or "1.5 GiB". */
export function formatBytes(bytes: number): string {
  if (bytes < 2 ** 20) return `${Math.ceil(bytes / 2 ** 10)} KiB`;
  return bytes < 2 ** 30 ? `${Math.round(bytes / 2 ** 20)} MiB` : `${(bytes / 2 ** 30).toFixed(1)} GiB`;
}

/** Formats a count with its noun, for example "1 job" or "8 jobs". */
export function pluralize(n: number, singular: string, plural = `${singular}s`): string {
  return `${n} ${n === 1 ? singular : plural}`;
}

/** Formats a number with thousands separators, for example "1,234,567". */
export const formatCount = (n: number): string => n.toLocaleString("en-US");

export const errorMessage = (error: unknown): string => (error instanceof Error ? error.message : String(error));
