/**
 * Types of alert conditions, and of pages: open alerts that each group related conditions
 * (docs/decisions/0008-guardian-and-alerts.md#one-store-sends-all-pages).
 */

export const OPEN_PAGES_HTTP_PATH = "/pages";
/** ID of the alert that groups an outage's causes and symptoms. Each is listed and silenced under its own ID. */
export const OUTAGE_PAGE_ID = "outage";

export type Severity = "critical" | "warning";

/** Severity and magnitude (`level`) of an alert condition. The condition escalates if either rises. */
export interface AlertSeverityAndMagnitude {
  readonly severity: Severity;
  readonly level: number;
}

/** A fault that a monitor currently observes. */
export interface AlertCondition {
  /** Distinguishes the conditions within one alert, such as two down nodes. A new key notifies again. @default "" */
  readonly key?: string;
  readonly severity: Severity;
  /** Magnitude of the fault. @default 0 */
  readonly level?: number;
  /**
   * Decides which increases of `level` send a notification. An `amount` does at widening steps. A `step` counts the
   * thresholds that a value has passed, so each increase does. A `time` is when the fault last occurred, so an increase
   * is a new occurrence.
   * @default "amount"
   */
  readonly levelKind?: "amount" | "step" | "time";
  readonly summary: string;
  /** Further fields of the JSON alert. */
  readonly facts?: object;
  /** How long the condition must last, without being suppressed, before its alert fires. @default 0 */
  readonly delayMs?: number;
  /** How long the condition has lasted, if the monitor knows. @default the time since it was first reported */
  readonly ageMs?: number;
}

export interface AlertMessage {
  readonly kind: string;
  readonly severity: Severity | "info";
  readonly summary: string;
  readonly facts?: object;
}

/** An open alert's latest message and its history, from which later notifications are formatted. */
export interface AlertMessageWithHistory extends AlertMessage {
  /** When the alert's earliest condition began. */
  readonly since: number;
  /** Number of times that the alert has fired or escalated. */
  readonly revision: number;
  /** The keys of the latest conditions that were sent, including recovered ones. */
  readonly history: readonly string[];
}

export interface PageOptions {
  readonly kind: string;
  /** Formats one message for several alert conditions. @default their summaries, and the first one's `facts` */
  readonly format?: (conditions: readonly AlertCondition[], page: AlertMessageWithHistory) => Partial<AlertMessage>;
  /**
   * Returns the resolution message if there is evidence that a condition which is no longer reported has ended.
   * Otherwise the condition stays open, because a failed check does not prove recovery.
   */
  readonly describeRecovery?: (
    key: string,
    page: AlertMessageWithHistory,
  ) => string | Partial<AlertMessage> | undefined;
  /** How long a condition must be absent before it resolves, so that a crash loop causes only one alert. */
  readonly resolveAfterMs?: number;
  /** Whether the alert's conditions share a cause, so that the first to fire is sent together with the pending ones. */
  readonly hasCommonCause?: boolean;
  /** Minimum time between two notifications that the alert has fired or escalated. */
  readonly minIntervalMs?: number;
}

export interface OpenPage {
  readonly id: string;
  readonly severity: string;
  readonly summary: string;
  /** Severity and level of the alert's conditions, by condition ID. */
  readonly conditions: Readonly<Record<string, AlertSeverityAndMagnitude>>;
  /** When the silence expires. Set while all of the alert's conditions are silenced. */
  readonly silencedUntil?: string;
}

export const formatConditionId = (page: string, key: string): string => (key ? `${page}:${key}` : page);

export const isAtMostAsSevere = (
  rank: AlertSeverityAndMagnitude,
  limit: AlertSeverityAndMagnitude | undefined,
): boolean =>
  limit !== undefined && rank.level <= limit.level && (limit.severity === "critical" || rank.severity === "warning");

/** Returns a key for a failure's cause, without the IDs, times and figures that differ between its occurrences. */
export const fingerprintFailureCause = (text: string): string =>
  text.replace(/(?<!Exit Code: \d*|answered \d*)\b(?=[a-f-]*\d)[\w.:-]+/g, "#").slice(0, 300);

/** Joins the first `limit` items and counts the rest, so that an alert stays within every destination's size limit. */
export function joinWithLimit(items: readonly string[], limit: number, separator: string): string {
  const rest = items.length > limit ? [`and ${items.length - limit} more`] : [];
  return [...items.slice(0, limit), ...rest].join(separator);
}
