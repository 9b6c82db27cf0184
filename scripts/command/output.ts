/** What commands say, on the process's own output. The commands that a text names are written as they are typed here. */
import { DEFAULT_ENVIRONMENT } from "../../environments/load";
import { gvfxFor } from "./invocation";

/** For programs, which get each value as it is. */
const JSON_DOCUMENT = /^(\{["\n}]|\[["{\n\]])/;

export function writeStdout(text: string): void {
  process.stdout.write(`${JSON_DOCUMENT.test(text) ? text : expandCommands(text)}\n`);
}

export function writeStderr(text: string): void {
  process.stderr.write(`${expandCommands(text)}\n`);
}

/** A command follows a colon, a bracket or a backtick; elsewhere gvfx is the program's name. */
export function expandCommands(text: string): string {
  return text.replace(/(?<=[:(`] ?)gvfx (?=[a-z])/g, `${gvfxFor(process.env.GVFX_ENV || DEFAULT_ENVIRONMENT)} `);
}

/** Longer than anybody reads at one glance. */
const MAX_LINE_LENGTH = 100;

/** Why something was not done, a sentence a line where a line is long: what helps is mostly in the last one. */
export function wrapSentences(text: string): string {
  return text
    .split("\n")
    .map((line) => {
      if (line.length <= MAX_LINE_LENGTH) return line;
      const indent = " ".repeat(/^ *(- )?/.exec(line)![0].length || 2);
      return line.replace(/(\.\)?) (?=[A-Z][a-z]+ )/g, `$1\n${indent}`);
    })
    .join("\n");
}
