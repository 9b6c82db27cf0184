/**
 * Writes to standard output and standard error, through the filter for control characters. Expands `gvfx …` in messages
 * to the full command for this installation.
 */
import { DEFAULT_ENVIRONMENT } from "../../environments/load";
import { gvfxInvocation } from "./invocation";
import { toColouredText, toPlainText } from "./plain-text";

export const CLEAR_LINE = "\r\u001b[2K";

/** Matches the start of a JSON document. JSON output is read by programs, so commands in it are not expanded. */
const JSON_DOCUMENT = /^(\{["\n}]|\[["{\n\]])/;

export function writeStdout(text: string): void {
  writeText(`${JSON_DOCUMENT.test(text) ? text : expandGvfxCommands(text)}\n`);
}

export function writeStderr(text: string): void {
  process.stderr.write(`${toPlainText(expandGvfxCommands(text))}\n`);
}

/** Writes to standard output, without expanding commands or adding a newline. */
export function writeText(text: string): void {
  process.stdout.write(toPlainText(text));
}

/** Writes a line of a log with its colours. */
export function writeColoured(text: string, end = "\n"): void {
  process.stdout.write(`${toColouredText(text)}${end}`);
}

/** Writes data for another program, such as shell exports. It is filtered only on a terminal. */
export function writeData(text: string): void {
  process.stdout.write(`${process.stdout.isTTY ? toPlainText(text) : text}\n`);
}

export function clearScreen(): void {
  process.stdout.write("\u001b[H\u001b[2J");
}

/**
 * Expands `gvfx` to the full invocation after a colon, a parenthesis or a backtick. Elsewhere, "gvfx" is only the
 * program's name. A value that went through `quoteValue` is left alone.
 */
function expandGvfxCommands(text: string): string {
  return text.replace(/(?<=[:(`] ?)gvfx (?=[a-z])/g, `${gvfxInvocation(process.env.GVFX_ENV || DEFAULT_ENVIRONMENT)} `);
}

/** Lines longer than this are hard to scan, and are split into sentences. */
const MAX_LINE_LENGTH = 100;

/**
 * Splits the long lines of an error message into one sentence per line, so that the fix, usually the last sentence,
 * stands out.
 */
export function splitLongLinesBySentence(text: string): string {
  return text
    .split("\n")
    .map((line) => {
      if (line.length <= MAX_LINE_LENGTH) return line;
      const indent = " ".repeat(/^ *(- )?/.exec(line)![0].length || 2);
      return line.replace(/(\.\)?) (?=[A-Z][a-z]+ )/g, `$1\n${indent}`);
    })
    .join("\n");
}
