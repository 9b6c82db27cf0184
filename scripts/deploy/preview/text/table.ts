/** Formats plain-text tables within a maximum width, by word-wrapping the widest cells. */

interface TableOptions {
  /** Maximum width of the table in characters, including the indent. */
  readonly width: number;
  /** Spaces before each line. @default 2 */
  readonly indent?: number;
  /** Spaces between columns. @default 2 */
  readonly gap?: number;
}

/** A non-breaking space: prevents wrapping, and is printed as a regular space. */
export const NON_BREAKING_SPACE = "\u00a0";

/** Formats rows as aligned lines without trailing spaces. */
export function formatWrappedTable(
  rows: readonly (readonly string[])[],
  { width, indent = 2, gap = 2 }: TableOptions,
): string[] {
  const widths = columnWidths(rows, width - indent, gap);
  return rows.flatMap((row) => {
    const cells = row.map((cell, column) => wrapWords(cell, widths[column]));
    const height = Math.max(1, ...cells.map((lines) => lines.length));
    return Array.from({ length: height }, (_, line) =>
      (
        " ".repeat(indent) +
        cells.map((lines, column) => (lines[line] ?? "").padEnd(widths[column])).join(" ".repeat(gap))
      )
        .replaceAll(NON_BREAKING_SPACE, " ")
        .trimEnd(),
    );
  });
}

/** Computes the column widths: shrinks the widest column until the table fits, but never below its longest word. */
function columnWidths(rows: readonly (readonly string[])[], room: number, gap: number): number[] {
  const columns = Math.max(0, ...rows.map((row) => row.length));
  const cells = Array.from({ length: columns }, (_, column) => rows.map((row) => row[column] ?? ""));
  const widths = cells.map((column) => Math.max(0, ...column.map((cell) => cell.length)));
  const least = cells.map((column) =>
    Math.max(0, ...column.flatMap((cell) => cell.split(" ").map((word) => word.length))),
  );
  while (widths.reduce((sum, n) => sum + n, 0) + gap * (columns - 1) > room) {
    const shrinkable = widths.map((n, column) => (n > least[column] ? n : 0));
    const widest = Math.max(0, ...shrinkable);
    if (widest === 0) break;
    widths[shrinkable.indexOf(widest)] -= 1;
  }
  return widths;
}

/** Word-wraps a sentence, with the same indent as a table. */
export function formatParagraph(text: string, { width, indent = 2 }: TableOptions): string[] {
  return formatWrappedTable([[text]], { width, indent });
}

/** Word-wraps text to `width` characters. A longer word gets its own line. */
export function wrapWords(text: string, width: number): string[] {
  const lines: string[] = [];
  for (const word of text.split(" ")) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + 1 + word.length <= width) lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(word);
  }
  return lines;
}
