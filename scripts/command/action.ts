/** Runs a command's handler, and turns its result, error or interrupt into an exit code. */
import type { Command } from "commander";
import { formatError } from "../../environments/errors";
import { ExitError, CommandInterrupted, UserError } from "./errors";
import { EXIT_CODE, readExitCodes } from "./exit-codes";
import { withInterruptSignal } from "./interrupt";
import type { ResolvedCommandIo } from "./io";
import { runInMode } from "./modes";

/** A handler's result: the command's exit code. @default EXIT_CODE.ok */
export type HandlerResult = number | undefined | void | Promise<number | undefined | void>;

export interface ActionOptions<Context> {
  /** Formats the message for an error that the handler throws. @default the error's message */
  readonly explain?: (error: unknown, context: Context) => string | Promise<string>;
  /**
   * If set, an interrupt (such as Ctrl-C) aborts the handler's AbortSignal. Otherwise an interrupt ends the process at
   * once, which suits short, read-only commands.
   */
  readonly interrupt?: {
    /** Returns a notice to print as soon as the interrupt arrives. */
    readonly notice?: (context: Context) => string;
    /** Message to print after an interrupt, instead of the handler's error. */
    readonly result?: string;
  };
}

/**
 * Runs a command's handler, as a dry run if its mode is one, and sets the process's exit code from its result.
 * @throws ExitError if the handler throws
 */
export async function runAction<Context extends ResolvedCommandIo>(
  command: Command,
  createContext: (signal: AbortSignal) => Context,
  handler: (context: Context) => HandlerResult,
  { explain = formatError, interrupt }: ActionOptions<Context>,
): Promise<void> {
  const run = async (signal: AbortSignal): Promise<void> => {
    const context = createContext(signal);
    signal.addEventListener("abort", () => interrupt?.notice && context.logError(interrupt.notice(context)));
    try {
      process.exitCode = (await runInMode(command, () => handler(context))) ?? EXIT_CODE.ok;
    } catch (error) {
      const interrupted = signal.aborted || error instanceof CommandInterrupted;
      throw new ExitError(
        (signal.aborted && interrupt?.result) || (await explain(error, context)),
        interrupted
          ? EXIT_CODE.interrupted
          : error instanceof UserError
            ? EXIT_CODE.failed
            : readExitCodes(command).onError,
        error,
      );
    }
  };
  await (interrupt ? withInterruptSignal(run) : run(new AbortController().signal));
}
