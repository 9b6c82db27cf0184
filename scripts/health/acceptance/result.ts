/** The result of an acceptance command: checks with their verdicts, measured figures, and a timeline. */
import { setMaxListeners } from "node:events";
import { inconclusiveOutcome, type CheckOutcome, type CheckVerdict } from "../../command/outcome";
import { errorMessage } from "../../command/format";
import { worstVerdict } from "../../command/verdict";

export interface AcceptanceCheck {
  /** Identifies the check in the JSON output. Unique within a command. */
  readonly id: string;
  readonly title: string;
  run(signal: AbortSignal): Promise<CheckOutcome>;
}

export type CheckResult = Pick<AcceptanceCheck, "id" | "title"> & { readonly outcome: CheckOutcome };

/** A measured value with its unit and optional limit. */
export interface AcceptanceMeasurement {
  readonly title: string;
  readonly value: number;
  /** Unit printed after the value, such as "ms", "requests" or "ratio". */
  readonly unit: string;
  /** Largest value that passes. @default no limit */
  readonly atMost?: number;
}

/** One row of a timeline. Times are in milliseconds since the command began. */
export interface TimelineChartRow {
  readonly label: string;
  readonly stretches: readonly {
    readonly from: number;
    readonly to: number;
    /** `good`: requests were served or the job ran; `bad`: a failure; `fault`: a deliberate disruption. */
    readonly kind: "good" | "bad" | "fault";
    readonly what: string;
  }[];
}

export interface AcceptanceResult {
  readonly version: 1;
  /** Name of the command, such as "smoke". */
  readonly name: string;
  readonly environment: string;
  /** When the command began, in ISO 8601. */
  readonly createdAt: string;
  readonly verdict: CheckVerdict;
  readonly checks: readonly CheckResult[];
  readonly figures: readonly AcceptanceMeasurement[];
  readonly lanes: readonly TimelineChartRow[];
}

export function overallVerdict(checks: readonly Pick<CheckResult, "outcome">[]): CheckVerdict {
  return worstVerdict(checks.map(({ outcome }) => outcome.verdict));
}

/** Runs all checks concurrently, and returns their results in order. A check that throws is inconclusive. */
export async function runAcceptanceChecks(
  checks: readonly AcceptanceCheck[],
  signal: AbortSignal,
): Promise<CheckResult[]> {
  // Remove the signal's listener limit. Every request adds an abort listener, and removes it when it ends.
  setMaxListeners(0, signal);
  return Promise.all(
    checks.map(async ({ id, title, run }) => ({ id, title, outcome: await runCheckSafely(run, signal) })),
  );
}

async function runCheckSafely(run: AcceptanceCheck["run"], signal: AbortSignal): Promise<CheckOutcome> {
  try {
    return await run(signal);
  } catch (error) {
    return inconclusiveOutcome(
      `could not be checked: ${errorMessage(error)}`,
      signal.aborted ? "run it again: it was interrupted" : "restore connectivity, then run it again",
    );
  }
}

/** Maximum number of items to list in a message. The rest are shown as a count. */
const MAX_LISTED_ITEMS = 6;

/** Joins the first `MAX_LISTED_ITEMS` sentences with semicolons, and appends the number of omitted ones. */
export function formatTruncatedList(sentences: readonly string[]): string {
  const more = sentences.length - MAX_LISTED_ITEMS;
  return `${sentences.slice(0, MAX_LISTED_ITEMS).join("; ")}${more > 0 ? `; and ${more} more` : ""}`;
}
