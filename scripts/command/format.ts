/** Formats tables, times, counts and errors. */

type Rows = readonly (readonly string[])[];

/** Pads each column to its widest cell. */
export function formatColumns(rows: Rows, alignRight?: (column: number) => boolean): string[] {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column].length)));
  const pad = (cell: string, column: number): string =>
    alignRight?.(column) ? cell.padStart(widths[column]) : cell.padEnd(widths[column]);
  return rows.map((row) => row.map(pad).join("  ").trimEnd());
}

/** Formats rows as indented lines with aligned columns. */
export function formatTable(rows: Rows): string[] {
  return formatColumns(rows).map((line) => `  ${line}`);
}

/** Formats a duration, for example "4.2 s" or "3 min 12 s". */
export function formatElapsed(ms: number): string {
  return ms < 60_000
    ? `${(ms / 1_000).toFixed(1)} s`
    : `${Math.floor(ms / 60_000)} min ${Math.floor((ms % 60_000) / 1_000)} s`;
}

/** Formats a count with its noun, for example "1 job" or "8 jobs". */
export function pluralize(n: number, singular: string, plural = `${singular}s`): string {
  return `${n} ${n === 1 ? singular : plural}`;
}

/** Formats a number with thousands separators, for example "1,234,567". */
export const formatCount = (n: number): string => n.toLocaleString("en-US");

export const errorMessage = (error: unknown): string => (error instanceof Error ? error.message : String(error));
