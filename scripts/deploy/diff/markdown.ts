/** GitHub's Markdown: texts that stay what they are, and as much of them as a comment takes. Pure. */
import { pluralize } from "../../command/format";

/** GitHub takes 65,536 characters, and an emoji is one. The rest is left for what a workflow adds. */
export const LONGEST_COMMENT = 65_000;
/** A longer line is nothing that people read: a job's whole text, in an error that points to it. */
const LONGEST_LINE = 1_000;

export function lengthOf(text: string): number {
  return [...text].length;
}

/** A text that ends nothing around it, mentions nobody and refers to no issue. */
export function escaped(text: string): string {
  return (
    shortened(text.replace(/\s+/g, " "))
      .replace(/[\\`*_{}[\]<>|#~&]/g, (character) => (character === "&" ? "&amp;" : `\\${character}`))
      // Else it begins a list or makes a heading of the line before.
      .replace(/^(\d*)([-+=.)])/, "$1\\$2")
      // GitHub looks for mentions in what is shown: a character that is not seen parts them.
      .replace(/[@#](?=\w)/g, "$&&#8203;")
  );
}

/** Lines as they are, in a fence that none of them ends. */
export function fenced(lines: readonly string[], room: number): string[] {
  const shown = lines.map(shortened);
  const fence = "`".repeat(
    Math.max(3, ...shown.flatMap((line) => line.match(/`+/g) ?? []).map(({ length }) => length + 1)),
  );
  return [`${fence}text`, ...fitting(shown, room - 2 * fence.length), fence];
}

/**
 * The lines that fit, and how many do not. Each is whole by itself, since it may be the last one.
 * @param before what stands before that number
 */
export function fitting(lines: readonly string[], room: number, before = ""): string[] {
  if (lengthOf(lines.join("\n")) <= room) return [...lines];
  const notice = (left: number): string => `${before}… and ${pluralize(left, "more line")}, too long for a comment`;
  let length = lengthOf(notice(lines.length));
  const kept = lines.findIndex((line) => (length += lengthOf(line) + 1) > room);
  return [...lines.slice(0, kept), notice(lines.length - kept)];
}

function shortened(line: string): string {
  const characters = [...line];
  return characters.length <= LONGEST_LINE ? line : `${characters.slice(0, LONGEST_LINE).join("")}…`;
}
