/** Escapes text for GitHub Markdown, and truncates it to fit a comment. Has no side effects. */
import { pluralize } from "../../command/format";
import { toPlainText } from "../../command/plain-text";

/**
 * Maximum length of a generated comment. GitHub allows 65,536 code points; the rest is reserved for text that a
 * workflow adds.
 */
export const MAX_COMMENT_LENGTH = 65_000;
/** Length at which a line is truncated to stay readable. Longer lines occur when an error quotes an entire jobspec. */
const MAX_LINE_LENGTH = 1_000;

export function countCodePoints(text: string): number {
  return [...text].length;
}

/** Escapes text so that it cannot break the surrounding Markdown, mention a user or reference an issue. */
export function escapeMarkdown(text: string): string {
  return (
    truncateLine(text.replace(/\s+/g, " "))
      .replace(/[\\`*_{}[\]<>|#~&]/g, (character) => (character === "&" ? "&amp;" : `\\${character}`))
      // Unescaped, these leading characters would start a list or turn the previous line into a heading.
      .replace(/^(\d*)([-+=.)])/, "$1\\$2")
      // GitHub detects mentions and issue references in the rendered text, so break them with a zero-width space.
      .replace(/[@#](?=\w)/g, "$&&#8203;")
  );
}

/** Wraps lines in a code fence that none of them can close, truncated to `room` characters. */
export function formatCodeBlock(lines: readonly string[], room: number): string[] {
  const shown = lines.map(truncateLine);
  const fence = "`".repeat(
    Math.max(3, ...shown.flatMap((line) => line.match(/`+/g) ?? []).map(({ length }) => length + 1)),
  );
  return [`${fence}text`, ...truncateLinesToFit(shown, room - 2 * fence.length), fence];
}

/**
 * Returns the lines that fit in `room` characters, followed by a line that counts the omitted ones. Each line must be
 * complete Markdown, because the text may be cut after any line.
 * @param before text to put at the start of that last line
 */
export function truncateLinesToFit(lines: readonly string[], room: number, before = ""): string[] {
  if (countCodePoints(lines.join("\n")) <= room) return [...lines];
  const notice = (left: number): string => `${before}… and ${pluralize(left, "more line")}, too long for a comment`;
  let length = countCodePoints(notice(lines.length));
  const kept = lines.findIndex((line) => (length += countCodePoints(line) + 1) > room);
  return [...lines.slice(0, kept), notice(lines.length - kept)];
}

function truncateLine(line: string): string {
  const characters = [...toPlainText(line)];
  return characters.length <= MAX_LINE_LENGTH
    ? characters.join("")
    : `${characters.slice(0, MAX_LINE_LENGTH).join("")}…`;
}
