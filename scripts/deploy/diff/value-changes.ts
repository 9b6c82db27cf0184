/** Formats changed values for the diff, without secrets. */
import { redactRecognizedSecrets } from "./secrets";

/** Length at which a displayed value is truncated, to keep the pull request comment readable. */
const MAX_VALUE_LENGTH = 80;

/** Formats a value on one line, truncated and with secrets redacted. */
export function formatRedactedValue(value: unknown): string {
  if (value === undefined || value === null) return "none";
  const line = toRedactedLine(value);
  return line === "" ? '""' : formatExcerpt([...line], 0);
}

/** Formats a change, such as "4000 to 8000". For long values with a common prefix, shows the part where they differ. */
export function formatValueChange(before: unknown, after: unknown): string {
  const [was, is] = [before, after].map(formatRedactedValue);
  if (was !== is) return `${was} to ${is}`;
  const [old, now] = [before, after].map((value) => [...toRedactedLine(value ?? "")]);
  const longest = old.length > now.length ? old : now;
  const at = longest.findIndex((_, place) => old[place] !== now[place]);
  return at < 0
    ? formatBeforeAndAfter(was, is)
    : `${formatExcerpt(old, at - MAX_VALUE_LENGTH / 4)} to ${formatExcerpt(now, at - MAX_VALUE_LENGTH / 4)}`;
}

export function formatBeforeAndAfter(before: string, after: string): string {
  return before === after ? `${before} (a hidden part changes)` : `${before} to ${after}`;
}

/** Reports that a value is new, removed or changed, without showing it. */
export function describeChangeWithoutValues(what: string, before: unknown, after: unknown): string {
  return `${what} ${(before ?? undefined) === undefined ? "is new" : (after ?? undefined) === undefined ? "is removed" : "changes"} (value not shown)`;
}

/**
 * Formats a line of a file with secrets redacted. Allows three times the length of `formatRedactedValue`, because the changed
 * setting may follow a long prefix.
 */
export function formatRedactedFileLine(line: string): string {
  return formatExcerpt([...toRedactedLine(line)], 0, 3 * MAX_VALUE_LENGTH);
}

function toRedactedLine(value: unknown): string {
  const text = redactRecognizedSecrets(typeof value === "string" ? value : JSON.stringify(value));
  // Escape invisible characters, which could disguise the text or control the terminal.
  return text
    .replace(/\s+/g, " ")
    .replace(/[\p{Cc}\p{Cf}]/gu, (character) => `\\u{${character.codePointAt(0)!.toString(16)}}`);
}

/**
 * Returns an excerpt from `start`, with an ellipsis at each cut. Takes code points, so that no emoji is split in half.
 */
function formatExcerpt(characters: readonly string[], start: number, length: number = MAX_VALUE_LENGTH): string {
  const from = Math.max(start, 0);
  return `${from > 0 ? "…" : ""}${characters.slice(from, from + length).join("")}${characters.length > from + length ? "…" : ""}`;
}
