/** Formats tables, times and counts. */

/** Cells in columns, indented. */
export function formatTable(list: readonly (readonly string[])[]): string[] {
  const widths = (list[0] ?? []).map((_, column) => Math.max(...list.map((row) => row[column].length)));
  return list.map(
    (row) =>
      `  ${row
        .map((cell, column) => cell.padEnd(widths[column]))
        .join("  ")
        .trimEnd()}`,
  );
}
/** How long something took, or lasts. */
export function formatElapsed(ms: number): string {
  return ms < 60_000
    ? `${(ms / 1_000).toFixed(1)} s`
    : `${Math.floor(ms / 60_000)} min ${Math.floor((ms % 60_000) / 1_000)} s`;
}

/** "1 job", "8 jobs". */
export function pluralize(n: number, singular: string, plural = `${singular}s`): string {
  return `${n} ${n === 1 ? singular : plural}`;
}
