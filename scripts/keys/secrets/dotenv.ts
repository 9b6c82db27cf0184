/** Parses hand-written .env files, and extracts the platform's secrets from them. */
import { SECRETS, type Secret } from "../../../contracts/secrets";

interface Assignment {
  readonly key: string;
  readonly value: string;
  /** Raw value, including quotes, without a trailing comment. */
  readonly written: string;
  /** First and last line number of the assignment, starting at 1. */
  readonly lines: readonly [number, number];
}

export interface ParsedDotenvFile {
  readonly assignments: readonly Assignment[];
  /** Numbers, starting at 1, of the lines that are not an assignment, a comment or blank. */
  readonly unparsedLines: readonly number[];
}

/** Matches a section header such as "[production]", as used in systemd and INI files. */
const SECTION_HEADER = /^\[[^\]]*\]$/;
const TRAILING_COMMENT = /^(\s+#.*)?$/;

/**
 * Parses a .env file. Node's own parser is avoided: it joins a line without "=" to the next key, and a byte-order mark
 * to the first key.
 */
export function parseDotenv(text: string): ParsedDotenvFile {
  const lines = text.replace(/^\uFEFF/, "").split(/\r\n|\r|\n/);
  const assignments: Assignment[] = [];
  const strays: number[] = [];
  for (let at = 0; at < lines.length; at += 1) {
    const line = lines[at].trim();
    if (line === "" || line.startsWith("#") || SECTION_HEADER.test(line)) continue;
    const [, key, text] = /^(?:export\s+)?([\w.-]+)\s*(?:=|:(?=\s|$))(.*)$/.exec(line) ?? [];
    if (key === undefined) {
      strays.push(at + 1);
      continue;
    }
    const from = at;
    const first = text.trimStart();
    const last = findClosingQuoteLine(lines, at, first);
    at = last ?? at;
    const whole = [first, ...lines.slice(from + 1, at + 1)].join("\n");
    const end = last === undefined ? undefined : whole.indexOf(first[0], 1);
    const bare = text.replace(/\s+#.*$/, "").trim();
    const written =
      end === undefined ? bare : TRAILING_COMMENT.test(whole.slice(end + 1)) ? whole.slice(0, end + 1) : whole;
    const value = end === undefined ? bare : whole.slice(1, end);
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
const NEXT_ASSIGNMENT = /^\s*(?:export\s+)?[A-Z][A-Z0-9_]*=(?!=?\s*$)/;

/** Returns the index of the line that closes a quoted value, or undefined if the value is unquoted or never closed. */
function findClosingQuoteLine(lines: readonly string[], at: number, first: string): number | undefined {
  if (!/^['"`]/.test(first)) return undefined;
  if (first.includes(first[0], 1)) return at;
  const more = lines.slice(at + 1).findIndex((line) => line.includes(first[0]) || NEXT_ASSIGNMENT.test(line));
  return more === -1 || NEXT_ASSIGNMENT.test(lines[at + 1 + more]) ? undefined : at + 1 + more;
}

/**
 * Extracts the app's secrets and the operator-supplied secrets from a .env file. API_TOKEN is included, so that clients
 * of legacy's API keep working. Data-plane passwords are not, because legacy's belong to other users on other servers.
 * @param file the file's name, for messages
 * @param say receives warnings about skipped lines and repeated keys
 * @throws Error for a value that dotenv parsers would read differently
 */
export function extractSecrets(
  { assignments, unparsedLines: strays }: ParsedDotenvFile,
  file: string,
  say: (line: string) => void,
): ReadonlyMap<string, string> {
  const ours = assignments.filter(({ key }) =>
    SECRETS.some((secret) => secret.field === key && isImportableFromDotenv(secret)),
  );
  const taken = new Map(ours.map(({ key, value }) => [key, value] as const));
  for (const [key, value] of taken) if (value.trim() === "") taken.delete(key);
  const named = (unsound: (one: Assignment) => boolean): string[] => [
    ...new Set(ours.filter((one) => taken.has(one.key) && unsound(one)).map(({ key }) => key)),
  ];
  const instead = (field: string): string => `or omit it here and run: gvfx secrets put ${field} --file -`;
  const foreign = named(({ written }) => SUSPICIOUS_CHARACTERS.test(written));
  if (foreign.length > 0)
    throw new Error(
      `${foreign.join(", ")} in ${file}: the value contains a character that is unlikely in a secret: ` +
        `an undecodable one (the file is neither UTF-8 nor UTF-16), an invisible one, or a typographic quote; nothing was done. ` +
        `Save the file as UTF-8 and retype the value, ${instead(foreign[0])}`,
    );
  const doubtful = named(({ written }) => !isUnambiguousValue(written));
  if (doubtful.length > 0)
    throw new Error(
      `${doubtful.join(", ")} in ${file}: ` +
        `dotenv parsers disagree on a value with a space, #, $, a quote or a backslash, ` +
        `and a wrong value would go unnoticed; nothing was done. ` +
        `Put the value in single quotes, ${instead(doubtful[0])}`,
    );
  const cut = named(({ lines: [, last] }) => strays.includes(last + 1));
  if (cut.length > 0)
    throw new Error(
      `${cut.join(", ")} in ${file}: the line below has no KEY=, so it may be the rest of the value, ` +
        `and a truncated secret would go unnoticed; nothing was done. ` +
        `Put the value on one line, or comment out the other line, ${instead(cut[0])}`,
    );
  if (strays.length > 0)
    say(`skipped in ${file} (not KEY=value): line${strays.length === 1 ? "" : "s"} ${strays.join(", ")}`);
  for (const key of new Set(ours.map((one) => one.key))) {
    const all = ours.filter((one) => one.key === key);
    if (new Set(all.map(({ value }) => value)).size > 1)
      say(
        `${key} is set ${all.length} times in ${file}, in lines ${all.map(({ lines: [line] }) => line).join(", ")}; the last one is used`,
      );
  }
  return taken;
}

/**
 * Checks that a secret is really absent from a .env file before a new value is generated.
 * @throws Error if a similarly spelled key or an unparsable line may hold it
 */
export function requireSecretAbsentFromDotenv(
  { assignments, unparsedLines: strays }: ParsedDotenvFile,
  file: string,
  field: string,
): void {
  const plain = (key: string): string => key.replace(/[^a-z0-9]/gi, "").toUpperCase();
  const other = assignments.find(({ key }) => key !== field && plain(key) === plain(field));
  const where = other
    ? `line ${other.lines[0]} sets ${other.key}`
    : strays.length > 0
      ? `line ${strays.join(", ")} cannot be read`
      : undefined;
  if (where === undefined) return;
  throw new Error(
    `${field} is not in ${file}, but ${where}: if that is this secret, a new one would be generated, ` +
      `and callers with the old one would be refused; ` +
      `nothing was done.\nFix: write ${field}=<value> there, or put # before the line if it is something else`,
  );
}

export function isImportableFromDotenv({ origin, path }: Secret): boolean {
  return origin === "operator" || (origin === "generated" && path.startsWith("app/"));
}

/** Matches characters that a wrong encoding, a web page or a word processor introduces into a value. */
const SUSPICIOUS_CHARACTERS = /[\uFFFD\u201C\u201D\u2018\u2019\p{Cf}]|(?! )\p{Zs}/u;

/**
 * Returns whether a shell, Bun, systemd and Node all parse a raw value identically: none may see a comment, a variable
 * or an escape in it.
 */
function isUnambiguousValue(value: string): boolean {
  return /^(?:[^\s#$'"`\\]*|'[^'\\\n]*'|"[^"$`\\\n]*")$/.test(value);
}
