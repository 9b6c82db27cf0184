/**
 * Edits values in env files, preserving comments, line order, line endings and the encoding. File contents are passed
 * as Latin-1 strings (one character per byte), as `LegacyHost.readFile` returns them.
 */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { quoteShellWord } from "../../contracts/shell";
import { parseDotenv } from "../../scripts/systems/dotenv";

/** Rewrites the text of each assignment of `key` in an env file with `edit`. An assignment may span several lines. */
function editAssignments(file: string, key: string, edit: (source: string) => string): string {
  const bytes = Buffer.from(file, "latin1");
  const marked = (bytes.length % 2 === 0 && getBOMEncoding(bytes)) || "utf-8";
  // Decode UTF-8 files as Latin-1, which preserves bytes that are not valid UTF-8.
  const encoding = marked === "utf-8" ? "latin1" : "utf16le";
  const order = (buffer: Buffer): Buffer => (marked === "utf-16be" ? buffer.swap16() : buffer);
  const [, byteOrderMark, text] = /^(\xEF\xBB\xBF|\uFEFF|)(.*)$/s.exec(order(bytes).toString(encoding))!;
  const linesAndEndings = text.split(/(\r\n|\r|\n)/);
  for (const { lines } of parseDotenv(text).assignments.filter((assignment) => assignment.key === key)) {
    const [start, end] = [2 * lines[0] - 2, 2 * lines[1] - 1];
    linesAndEndings[start] = edit(linesAndEndings.slice(start, end).join(""));
    linesAndEndings.fill("", start + 1, end);
  }
  return order(Buffer.from(byteOrderMark + linesAndEndings.join(""), encoding)).toString("latin1");
}

function listAssignments(file: string, key: string): string[] {
  const sources: string[] = [];
  editAssignments(file, key, (source) => {
    sources.push(source);
    return source;
  });
  return sources;
}

/**
 * Quotes a value if necessary. Uses single quotes, which prevent shell expansion and which Bun's env parser also
 * accepts.
 */
const quoteEnvValue = (value: string): string =>
  /^[A-Za-z0-9_.:/@%+,-]*$/.test(value) ? value : quoteShellWord(value);

/** Returns whether an env file's text assigns `key`. Commented-out lines do not count. */
export function isVariableSetInEnvFile(text: string, key: string): boolean {
  return listAssignments(text, key).length > 0;
}

/**
 * Replaces the values of existing keys in an env file's text, without adding missing keys. All assignments of a
 * duplicated key are changed, because parsers differ in which one they use.
 */
export function replaceEnvValues(text: string, values: Readonly<Record<string, string>>): string {
  return Object.entries(values).reduce(
    (edited, [key, value]) =>
      editAssignments(edited, key, (source) => `${source.slice(0, source.indexOf(key))}${key}=${quoteEnvValue(value)}`),
    text,
  );
}

/**
 * Restores the assignments of `keys` from `original`, matching them in order, and keeps all other edits to `text`.
 * @throws Error if the two texts assign a key a different number of times
 */
export function restoreEnvFileVariables(text: string, original: string, keys: readonly string[]): string {
  return keys.reduce((edited, key) => {
    const before = listAssignments(original, key);
    const now = listAssignments(edited, key).length;
    if (now !== before.length)
      throw new Error(`the number of assignments of ${key} changed from ${before.length} to ${now}`);
    let index = 0;
    return editAssignments(edited, key, () => before[index++]);
  }, text);
}
