/** The errors that decide a command's exit code. Any other error means that the command could not run. */

/** An error for a request that the command refuses. The message gives the reason and the fix. */
export class UserError extends Error {
  constructor(
    message: string,
    readonly options: UserErrorOptions = {},
  ) {
    super(message, options);
  }
}

interface UserErrorOptions extends ErrorOptions {
  /** The failed checks that the message lists. */
  readonly problems?: readonly string[];
  /** Whether the command's step was refused before it changed anything. @default unknown */
  readonly unchanged?: boolean;
}

/** Thrown when the operator interrupts the command. The message may explain how to resume. */
export class CommandInterrupted extends Error {
  constructor(message = "interrupted", options?: ErrorOptions) {
    super(message, options);
  }
}

/** Carries the final message and exit code from a command to the process's entry point. */
export class ExitError extends Error {
  constructor(
    message: string,
    readonly status: number,
    cause: unknown,
  ) {
    super(message, { cause });
  }
}
