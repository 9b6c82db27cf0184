/** Finds shell syntax in a job's command, which runs without a shell. */
import { posix } from "node:path";
import { quoteShellWord } from "../../contracts/shell";

/** Operators that start another command, and that are implausible as a program's own argument. */
const CONDITIONAL = /^(&&|\|\|)$/;
/** Any operator, alone or with a redirection's target. Some are also arguments, as in `cut -d "|"`. */
const OPERATOR = /^([;&|]{1,2}|(\d?|&)(>{1,2}|<{1,3})(&[\d-]|[\w./-]*))$/;
const VARIABLE = /\$(\{[A-Z_]\w*\}|[A-Z_][A-Z0-9_]*\b)/;
const SHELL = /^(ba|da|a|z|k)?sh$/;

/** Returns whether a shell evaluates part of the command. */
export const runsShell = (command: readonly string[]): boolean =>
  command.some((word, index) => SHELL.test(posix.basename(word)) && /^-\w*c/m.test(command.slice(index).join("\n")));

/** Rewrites a job's command to run through `sh -c`, and formats it as an array literal for an environment file. */
export function formatAsShellCommand(command: readonly string[]): string {
  const words = command.map((word) => {
    if (OPERATOR.test(word) || /^[\w@%+=:,./-]+$/.test(word)) return word;
    return VARIABLE.test(word) ? `"${word.replace(/["\\`]/g, "\\$&")}"` : quoteShellWord(word);
  });
  return `["sh", "-c", ${JSON.stringify(words.join(" "))}]`;
}

/** Returns the first `&&` or `||` in a job's command. Without a shell, the commands after it would never run. */
export function findShellAndOrOperator(command: readonly string[]): string | undefined {
  return command.find((word) => CONDITIONAL.test(word));
}

/**
 * Returns a shell operator or `$VARIABLE` in a job's command that no shell evaluates. The program receives it
 * literally, which may be intended.
 */
export function findShellSyntax(command: readonly string[]): string | undefined {
  const endsFindAction = (word: string): boolean => word === ";" && command.some((it) => /^-exec(dir)?$/.test(it));
  return (
    command.find((word) => OPERATOR.test(word) && !endsFindAction(word)) ??
    (runsShell(command) ? undefined : VARIABLE.exec(command.join(" "))?.[0])
  );
}
