/** Ends the process with the right message and exit code. */
import { formatError } from "../../environments/errors";
import { ExitError, Interrupted } from "./errors";
import { wrapSentences, writeStderr } from "./output";
import { EXIT } from "./exit-codes";

/** For an error that ends the process: its message says how to mend it, and a stack trace would hide that. */
export function exitWithError(error: unknown, logError: (text: string) => void = writeStderr): void {
  logError(wrapSentences(formatError(error)));
  process.exitCode =
    error instanceof ExitError ? error.status : error instanceof Interrupted ? EXIT.interrupted : EXIT.failed;
}

/** Waits for a command. Node leaves a process in which nothing is under way, with status 0, even if the command has not ended. */
export async function runToCompletion(command: Promise<unknown>, logError?: (text: string) => void): Promise<void> {
  const left = (): void =>
    exitWithError(
      new Error("the command exited before it finished. Its changes so far remain, and it is safe to run again"),
      logError,
    );
  process.once("beforeExit", left);
  await command.catch((error: unknown) => exitWithError(error, logError));
  process.removeListener("beforeExit", left);
}
