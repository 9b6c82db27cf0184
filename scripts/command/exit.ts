/** Ends the process with the right message and exit code. */
import { formatError } from "../../environments/errors";
import { ExitError, CommandInterrupted } from "./errors";
import { splitLongLinesBySentence, writeStderr } from "./output";
import { EXIT_CODE } from "./exit-codes";

/** Prints a fatal error and sets the exit code. Omits the stack trace, which would bury the fix in the message. */
export function exitWithError(error: unknown, logError: (text: string) => void = writeStderr): void {
  logError(splitLongLinesBySentence(formatError(error)));
  process.exitCode =
    error instanceof ExitError
      ? error.status
      : error instanceof CommandInterrupted
        ? EXIT_CODE.interrupted
        : EXIT_CODE.failed;
}

/**
 * Waits for a command, and reports an error if the event loop empties first. Node would otherwise exit with 0 although
 * the command has not finished.
 */
export async function runToCompletion(command: Promise<unknown>, logError?: (text: string) => void): Promise<void> {
  const reportEarlyExit = (): void =>
    exitWithError(
      new Error("the command exited before it finished. Its changes so far remain, and it is safe to run again"),
      logError,
    );
  process.once("beforeExit", reportEarlyExit);
  await command.catch((error: unknown) => exitWithError(error, logError));
  process.removeListener("beforeExit", reportEarlyExit);
}
