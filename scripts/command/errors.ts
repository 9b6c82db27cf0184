/** The errors that decide a command's exit code. Any other error means that the command could not run. */

/** The request was understood and refused. The message says why, and how to fix it. */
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
  /** The step was refused before its first change. @default unknown */
  readonly unchanged?: boolean;
}

/** The operator stopped the command. The message may say how to resume. */
export class Interrupted extends Error {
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
