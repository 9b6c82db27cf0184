/** Finds which quoting applies at the positions where values are inserted into a shell script. */

/** In an `unquotable` position, such as a here-document or a comment, quotes do not protect a value. */
export type ShellContext = "unquoted" | "single-quoted" | "double-quoted" | "unquotable";

/** Stands for a value. No script contains it. */
const SLOT = "\0";
/** An escaped character, or a command in backticks. */
const OPAQUE = /\\[^]|`[^`]*`/y;
const COMMENT = /(?<![^\s;])#.*/y;
const HERE_DOCUMENT = /(?<!<)<<-? ?['"]?([A-Za-z_]\w*)['"]?/y;
/** `case` is tracked because its patterns end with a parenthesis that closes nothing. */
const OPENER = /['"(]|(?<![^\s;(])case(?= .* in\b)/y;
const CLOSERS: Readonly<Record<string, RegExp>> = { "'": /'/y, '"': /"/y, "(": /\)/y, case: /\besac\b/y };
/** Text in which no slot, and none of the patterns above, can begin. */
const PLAIN = /(?:(?!case|esac)[^\0\\`#<'"()$\n])*/y;

/** Returns the context between each two parts of a script. All are unquotable if the script's quotes do not balance. */
export function findShellContexts(parts: readonly string[]): ShellContext[] {
  if (parts.length < 2) return [];
  const script = parts.join(SLOT);
  const contexts: ShellContext[] = [];
  const open: string[] = [];
  const delimiters: string[] = [];
  let at = 0;
  const take = (pattern: RegExp): RegExpExecArray | null => {
    pattern.lastIndex = at;
    const match = pattern.exec(script);
    if (!match) return null;
    at = pattern.lastIndex;
    contexts.push(...Array.from(match[0].matchAll(/\0/g), (): ShellContext => "unquotable"));
    return match;
  };
  const takeOpener = (pattern: RegExp): boolean => {
    const match = take(pattern);
    if (match) open.push(match[0].replace("$", ""));
    return match !== null;
  };
  const takeUnquotedSyntax = (): boolean => {
    if (script[at] === "\n" && delimiters.length > 0)
      return take(new RegExp(`[^]*?\\n\\t*${delimiters.shift()}(?=\\n|$)|[^]*`, "y")) !== null;
    const redirection = take(HERE_DOCUMENT);
    if (redirection) delimiters.push(redirection[1]);
    return Boolean(redirection ?? take(COMMENT)) || takeOpener(OPENER);
  };
  const skipPlain = (): boolean => {
    PLAIN.lastIndex = at;
    PLAIN.test(script);
    return (at = PLAIN.lastIndex) < script.length;
  };
  while (at < script.length && skipPlain()) {
    const inner = open.at(-1);
    if (script[at] === SLOT) {
      contexts.push(inner === "'" ? "single-quoted" : inner === '"' ? "double-quoted" : "unquoted");
      at++;
    } else if (inner && take(CLOSERS[inner])) open.pop();
    else if (inner === "'" || !(take(OPAQUE) || (inner === '"' ? takeOpener(/\$\(/y) : takeUnquotedSyntax()))) at++;
  }
  return open.length === 0 ? contexts : contexts.map(() => "unquotable");
}
