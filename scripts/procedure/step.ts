/** A step of a procedure. */

/** The operator's words for a step: error messages, `gvfx cutover status` and the runbooks all take them from here. */
export interface StepText {
  readonly title: string;
  /** What is true once it passed. */
  readonly proves: string;
  /** What an operator sees when all is well. */
  readonly normal: string;
  /** Commands with which to look oneself. */
  readonly look: readonly string[];
  /** What to do when it does not pass, in order. */
  readonly otherwise: readonly string[];
}
