/** Escapes text for GitHub Markdown, and truncates it to fit a comment. Has no side effects. */
import { pluralize } from "../../command/format";

/**
 * Maximum length of a generated comment. GitHub allows 65,536 code points; the rest is reserved for text that a
 * workflow adds.
 */
export const LONGEST_COMMENT = 65_000;
/** Longer lines are truncated as unreadable. They occur when an error quotes an entire jobspec. */
const LONGEST_LINE = 1_000;

export function lengthOf(text: string): number {
  return [...text].length;
}

/** Escapes text so that it cannot break the surrounding Markdown, mention a user or reference an issue. */
export function escaped(text: string): string {
  return (
    shortened(text.replace(/\s+/g, " "))
      .replace(/[\\`*_{}[\]<>|#~&]/g, (character) => (character === "&" ? "&amp;" : `\\${character}`))
      // Unescaped, these leading characters would start a list or turn the previous line into a heading.
      .replace(/^(\d*)([-+=.)])/, "$1\\$2")
      // GitHub detects mentions and issue references in the rendered text, so break them with a zero-width space.
      .replace(/[@#](?=\w)/g, "$&&#8203;")
  );
}

/** Wraps lines in a code fence that none of them can close, truncated to `room` characters. */
export function fenced(lines: readonly string[], room: number): string[] {
  const shown = lines.map(shortened);
  const fence = "`".repeat(
    Math.max(3, ...shown.flatMap((line) => line.match(/`+/g) ?? []).map(({ length }) => length + 1)),
  );
  return [`${fence}text`, ...fitting(shown, room - 2 * fence.length), fence];
}

/**
 * Returns the lines that fit in `room` characters, followed by a count of the omitted ones. Each line must be valid on
 * its own, because any may be the last.
 * @param before prefix of the line with that count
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
