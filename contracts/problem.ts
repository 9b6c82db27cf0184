/**
 * An error with a stable id and structured data, which code and tests can rely on. Its message is for people and may be
 * reworded at any time.
 */
export class ProblemError extends Error {
  constructor(
    readonly id: string,
    readonly data: Readonly<Record<string, unknown>>,
    message: string,
  ) {
    super(message);
  }
}
