/** Writes values into POSIX shell code, so that the shell reads them as text. */
import { findShellContexts, type ShellContext } from "./shell-context";

/** Text that the shell is meant to run. */
export interface ShellCode {
  readonly code: string;
}

/** A value for a script. A list becomes one word for each item. */
export type ShellValue = string | number | readonly string[] | ShellCode;

/** Marks text as script, to be inserted verbatim. Any value in it must already be quoted. */
export const shellCode = (code: string): ShellCode => ({ code });

/** Quotes any text as a single POSIX shell word. */
export function quoteShellWord(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Quotes a word, unless a shell would read it unchanged. */
export function quoteIfNeeded(word: string): string {
  return /^[\w@:,./+-]+$/.test(word) ? word : quoteShellWord(word);
}

/** Returns a path that no program can mistake for an option. */
export const pathOperand = (path: string): string => (path.startsWith("-") ? `./${path}` : path);

/** Returns the redirection that passes text verbatim on standard input. No line of the text can end it. */
export function hereDocument(delimiter: string, text: string): string {
  return text.includes(delimiter) ? hereDocument(`${delimiter}_`, text) : `<<'${delimiter}'\n${text}\n${delimiter}`;
}

/**
 * Joins the fixed parts of a script with the values between them. Each value is quoted for its position: unquoted, or
 * inside single or double quotes.
 * @throws Error if a value needs quoting in a position that has none, such as a here-document
 */
export function interpolateShell(parts: readonly string[], values: readonly ShellValue[]): string {
  const contexts = findShellContexts(parts);
  return parts.reduce((script, part, at) => script + formatValue(values[at - 1], contexts[at - 1]) + part);
}

/** Template tag for shell code: {@link interpolateShell} quotes each value. */
export const sh = (parts: TemplateStringsArray, ...values: readonly ShellValue[]): string =>
  interpolateShell(parts, values);

function formatValue(value: ShellValue, context: ShellContext): string {
  if (typeof value !== "object") return formatValue([String(value)], context);
  if ("code" in value) return value.code;
  const text = value.join(" ");
  if (context === "single-quoted") return quoteShellWord(text).slice(1, -1);
  // Leave the double quotes, because a backslash does not protect "!" in an interactive shell.
  if (context === "double-quoted") return /[$`"\\!]/.test(text) ? `"${quoteShellWord(text)}"` : text;
  const words = value.map(quoteIfNeeded).join(" ");
  if (context === "unquoted" || words === text) return words;
  throw new Error(
    "a value with special characters cannot be quoted in a here-document, a comment, backticks or unbalanced quotes, " +
      "so the script was not built. Fix: assign it to a shell variable first",
  );
}
