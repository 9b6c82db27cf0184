/**
 * Records the progress of a procedure's steps by step id. Each procedure implements it on top of its own storage
 * format. A write returns only once it is stored.
 */
export interface StepJournal<Result> {
  /**
   * Returns whether the runner should skip a completed step. A step that began but did not finish runs again.
   * @default every step runs
   */
  isDone?(step: string): boolean;
  recordStart(step: string): void | Promise<void>;
  recordResult(step: string, result: Result): void | Promise<void>;
  recordFailure?(step: string, error: Error): void | Promise<void>;
}
