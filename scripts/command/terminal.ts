/** Terminal prompts for the operator. */
import { createInterface } from "node:readline";
import { toPlainText } from "./plain-text";

/**
 * Prompts for one line of input. Returns "" if the terminal is closed or Ctrl-C is pressed; Ctrl-C still raises SIGINT.
 */
export function promptLine(question: string): Promise<string> {
  const terminal = createInterface({ input: process.stdin, output: process.stdout });
  return new Promise((answered) => {
    // While readline waits for a line, it intercepts Ctrl-C.
    terminal.once("SIGINT", () => {
      terminal.close();
      process.emit("SIGINT");
    });
    // On a closed terminal, reading and leaving raw mode both fail.
    terminal.on("error", () => answered(""));
    terminal.once("close", () => answered(""));
    terminal.question(toPlainText(question), (answer) => {
      answered(answer);
      terminal.close();
    });
  });
}
