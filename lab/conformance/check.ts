/** The context and assertions of a conformance check. */
import { isDeepStrictEqual, inspect } from "node:util";
import type { ConvexCli } from "../../scripts/systems/convex/cli";
import type { ConvexTransferClient } from "../../migration/systems/convex-transfer";
import type { SnapshotValidationReport } from "../../migration/snapshot/types";

export interface ConformanceContext {
  readonly instance: ConvexTransferClient;
  readonly cli: ConvexCli;
  /** Validation report of the generated test snapshot. */
  readonly dataset: SnapshotValidationReport;
  /** Path of the checkout whose functions are deployed. */
  readonly functions: string;
  readonly signal: AbortSignal | undefined;
  /** Returns the path of a file in the checks' working folder. */
  file(name: string): string;
}

export interface ConformanceCheck {
  /** Description of the Convex behaviour that the check expects. */
  readonly what: string;
  /** Runs the check. @throws Error that says how Convex deviates from the expected behaviour */
  run(context: ConformanceContext): Promise<void>;
}

const format = (value: unknown): string => inspect(value, { depth: 4, breakLength: Infinity });

/** @throws Error that shows both values, unless they are deeply equal */
export function requireEqual(subject: string, actual: unknown, expected: unknown): void {
  // Clone both values first, because isDeepStrictEqual also compares prototypes.
  if (!isDeepStrictEqual(structuredClone(actual), structuredClone(expected)))
    throw new Error(`${subject}: ${format(actual)}, expected ${format(expected)}`);
}

/** Asserts that `work` rejects with a message that matches `expected`. @throws Error otherwise */
export async function requireFailure(work: Promise<unknown>, expected: RegExp): Promise<void> {
  const outcome = await work.then(
    () => "success",
    (error: Error) => error.message,
  );
  if (!expected.test(outcome)) throw new Error(`expected an error matching ${expected}, but got ${format(outcome)}`);
}
