/**
 * Keeps text from other systems from acting on a terminal. Escapes use JSON's notation, so a filtered JSON document
 * stays valid and keeps its values.
 */

/** The characters that act on a terminal or reorder a line: all controls except tab and line feed. */
const CONTROL = String.raw`[\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]`;
/** Matches an SGR sequence (a colour or a style), the carriage returns that end a line, or a control character. */
const TOKEN = new RegExp(String.raw`(\x1b\[[\d;:]*m)|(\r+)(\n|$)?|${CONTROL}`, "g");
const CONTROL_OR_NEWLINE = new RegExp(String.raw`${CONTROL}|\n`, "g");
const RESET = "\u001b[0m";
/** Matches the first character of a GitHub Actions workflow command. The older form acts anywhere in a line. */
const WORKFLOW_COMMAND = /(?=::)(?<=^[^\S\n]*):|#(?=#\[)/gm;
/** The program's name inside quoted text, where the NUL hides it from the expansion of suggested commands. */
const QUOTED_NAME = "gvfx\0";

const escapeCharacter = (character: string): string =>
  ({ "\n": "\\n", "\r": "\\r" })[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;

const markCommands = (text: string): string => text.replace(/(?<=^|[:(`] ?)gvfx(?= [a-z])/g, QUOTED_NAME);

/** Removes the marks with which quoted text hides its commands from expansion. */
export const unmarkCommands = (text: string): string => text.replaceAll(QUOTED_NAME, "gvfx");

function filter(text: string, replaceStyle: (sequence: string) => string): string {
  const plain = unmarkCommands(text).replace(TOKEN, (token, style, returns, end?: string) => {
    if (style) return replaceStyle(token);
    return returns ? (end ?? "\\r".repeat(token.length)) : escapeCharacter(token);
  });
  return process.env.GITHUB_ACTIONS ? plain.replace(WORKFLOW_COMMAND, escapeCharacter) : plain;
}

/** Removes colours, reads CRLF as a line's end, and escapes every other control character. */
export function toPlainText(text: string): string {
  return filter(text, () => "");
}

/** Like {@link toPlainText}, for a display that has room for one line only. */
export function toPlainLine(text: string): string {
  return toPlainText(text).replaceAll("\n", escapeCharacter);
}

/** Like {@link toPlainText}, but keeps colours and styles other than "conceal", and ends them with the text. */
export function toColouredText(text: string): string {
  let isStyled = false;
  const coloured = filter(text, (sequence) => {
    // In an extended colour, such as 38;5;8, an 8 is an argument.
    if (/[[;]0*8[;:m]/.test(sequence.replace(/(?<=[[;])[345]8;(5|2;\d*;\d*);\d*/g, ""))) return "";
    isStyled = !/^.\[0*m$/.test(sequence);
    return sequence;
  });
  return isStyled ? `${coloured}${RESET}` : coloured;
}

/**
 * Quotes another system's one-line value, such as a reason, in a message for the terminal. The value cannot start a
 * line, and a `gvfx …` in it is not expanded. Do not store the result or put it in JSON.
 */
export function quoteValue(value: string): string {
  return markCommands(unmarkCommands(value).replace(CONTROL_OR_NEWLINE, escapeCharacter));
}

/**
 * Quotes a server's error text in an error's message. A `gvfx …` in it is not expanded, and each further line starts
 * with a bar, unless it is a stack frame.
 */
export function quoteServerText(text: string): string {
  return markCommands(text).replace(/\n(?! +at )/g, "\n  | ");
}

/** Indents the lines of a detail after its first, so that none can pass for a verdict, a row or a fix. */
export function indentFurtherLines(detail: string, width = 8): string {
  return detail.replaceAll("\n", `\n${" ".repeat(width)}`);
}
