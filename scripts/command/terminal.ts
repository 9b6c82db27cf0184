/** Asks the operator a question at the terminal. */
import { createInterface } from "node:readline";

/** @returns the answer; empty when the terminal is closed or Ctrl-C is pressed. The process gets the SIGINT of Ctrl-C as usual */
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
    terminal.question(question, (answer) => {
      answered(answer);
      terminal.close();
    });
  });
}
