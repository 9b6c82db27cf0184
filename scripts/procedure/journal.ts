/** Records a procedure's steps by id. Each procedure adapts its own stored format. A write returns once it is stored. */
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
