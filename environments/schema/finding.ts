/** A validation error of an environment file. */

export interface ValidationFinding {
  readonly path: string;
  readonly message: string;
  readonly example?: unknown;
}
