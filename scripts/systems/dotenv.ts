/** Parses hand-written .env files, such as those with the app's secrets and settings. */

export interface DotenvAssignment {
  readonly key: string;
  readonly value: string;
  /** Raw value, including quotes, without a trailing comment. */
  readonly written: string;
  /** First and last line number of the assignment, starting at 1. */
  readonly lines: readonly [number, number];
}

export interface ParsedDotenvFile {
  readonly assignments: readonly DotenvAssignment[];
  /** Numbers, starting at 1, of the lines that are not an assignment, a comment or blank. */
  readonly unparsedLines: readonly number[];
}

/** Matches a section header such as "[production]", as used in systemd and INI files. */
const SECTION_HEADER = /^\[[^\]]*\]$/;
const OPENING_QUOTE = /^\s*["'`]/;
/** Matches a part of a value in double quotes, single quotes or backticks, or an escaped character. */
const QUOTED_PART = /"((?:[^"\\]|\\.)*)"|'([^']*)'|`([^`]*)`|\\(.)/gs;
/** Matches a value whose quotes are all closed, followed by an optional comment. */
const CLOSED_VALUE = new RegExp(String.raw`^((?:${QUOTED_PART.source}|[^"'\x60\\\n])*?)(?:\s+#[^\n]*|\s*)$`, "s");

/** Parses a .env file. Node's own parser is avoided: it joins a line without "=" to the next key. */
export function parseDotenv(text: string): ParsedDotenvFile {
  const lines = text.split(/\r\n|\r|\n/);
  const assignments: DotenvAssignment[] = [];
  const strays: number[] = [];
  for (let at = 0; at < lines.length; at += 1) {
    const line = lines[at].trim();
    if (line === "" || line.startsWith("#") || SECTION_HEADER.test(line)) continue;
    const [, key, text] = /^(?:export\s+)?([\w.-]+)\s*(?:=|:(?=\s|$))(.*)$/.exec(line) ?? [];
    if (key === undefined) {
      strays.push(at + 1);
      continue;
    }
    const closed = readClosedValue(text, lines.slice(at + 1));
    const written = (closed ?? text.replace(/\s+#.*$/, "")).trim();
    const from = at;
    at += written.split("\n").length - 1;
    const value = closed === undefined ? written : removeQuotes(written);
    assignments.push({ key, value, written, lines: [from + 1, at + 1] });
  }
  return { assignments, unparsedLines: strays };
}

/** Returns a .env file's values by key. The last assignment of a key wins. */
export function dotenvVariables({ assignments }: ParsedDotenvFile): Readonly<Record<string, string>> {
  return Object.fromEntries(assignments.map(({ key, value }) => [key, value]));
}

/**
 * Matches the start of another assignment, which indicates an unclosed quote above. A base64 line that ends with "="
 * does not match.
 */
const NEXT_ASSIGNMENT = /^\s*(?:export\s+)?[A-Z][A-Z0-9_]*\s*=(?!=?\s*$)/;

/** Returns a raw value, which may span lines if quoted, without its comment. Undefined if a quote is never closed. */
function readClosedValue(text: string, following: readonly string[]): string | undefined {
  for (const line of following) {
    if (CLOSED_VALUE.test(text) || !OPENING_QUOTE.test(text) || NEXT_ASSIGNMENT.test(line)) break;
    text += `\n${line}`;
  }
  return CLOSED_VALUE.exec(text)?.[1];
}

/** Removes a value's quotes and escapes as a shell does, because the app's scripts source their env files. */
function removeQuotes(written: string): string {
  return written.replace(
    QUOTED_PART,
    (_, double?: string, single?: string, backticks?: string, escaped?: string) =>
      double?.replace(/\\(["\\$`])/g, "$1") ?? single ?? backticks ?? escaped!,
  );
}
