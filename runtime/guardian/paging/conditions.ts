/** Types of the monitors' conditions and of the store's pages (docs/decisions/0036-paging.md). */

export const OPEN_PAGES_PATH = "/pages";
/** The page that groups an outage's causes and symptoms. Each is listed and silenced under its own ID. */
export const OUTAGE_PAGE = "outage";

export type Severity = "critical" | "warning";

/** How bad a condition is. It is worse than before if its severity or its level has risen. */
export interface Rank {
  readonly severity: Severity;
  readonly level: number;
}

/** Something that is wrong now. */
export interface Condition {
  /** Distinguishes the conditions of one page, such as a symbol's sides. A new key pages again. @default "" */
  readonly key?: string;
  readonly severity: Severity;
  /** @default 0 */
  readonly level?: number;
  readonly summary: string;
  /** Further fields of the JSON alert. */
  readonly facts?: object;
  /** How long the condition must last, without being inhibited, before it pages. @default 0 */
  readonly delayMs?: number;
  /** How long it has lasted according to its own evidence. @default the time since it was first reported */
  readonly ageMs?: number;
}

export interface Message {
  readonly kind: string;
  readonly severity: Severity | "info";
  readonly summary: string;
  readonly facts?: object;
}

/** The part of a page that its messages are written from. */
export interface PageRecord extends Message {
  /** When the first of its conditions began. */
  readonly since: number;
  /** The number of times that it was sent as new or worse. */
  readonly revision: number;
  /** The keys of the latest conditions that were sent, including recovered ones. */
  readonly history: readonly string[];
}

export interface PageOptions {
  readonly kind: string;
  /** Describes several conditions together. @default their summaries, and the first one's facts */
  readonly format?: (conditions: readonly Condition[], page: PageRecord) => Partial<Message>;
  /**
   * Returns the resolution if there is evidence that a condition, which is missing from the report, has ended.
   * Otherwise it stays open: "could not check" resolves nothing.
   */
  readonly describeRecovery?: (key: string, page: PageRecord) => string | Partial<Message> | undefined;
  /** How long a condition must be absent. One that returns earlier continues, so that a crash loop pages once. */
  readonly resolveAfterMs?: number;
  /** Whether the conditions share a cause, so that the first to be due takes the others into its message. */
  readonly hasCommonCause?: boolean;
  /** Shortest time between two messages about new or worse conditions. */
  readonly minIntervalMs?: number;
}

export interface OpenPage {
  readonly id: string;
  readonly severity: string;
  readonly summary: string;
  /** By condition ID. */
  readonly conditions: Readonly<Record<string, Rank>>;
  /** Set while all of its conditions are silenced. */
  readonly silencedUntil?: string;
}

export const identifyCondition = (page: string, key: string): string => (key ? `${page}:${key}` : page);

export const isNoWorse = (rank: Rank, limit: Rank | undefined): boolean =>
  limit !== undefined && rank.level <= limit.level && (limit.severity === "critical" || rank.severity === "warning");

/** Returns a key for a failure's cause, without the IDs, times and figures that differ between its occurrences. */
export const identifyCause = (text: string): string =>
  text.replace(/(?<!Exit Code: \d*|answered \d*)\b(?=[a-f-]*\d)[\w.:-]+/g, "#").slice(0, 300);

/** Joins the first `limit` items and counts the rest, so that a page fits every destination. */
export function joinFirst(items: readonly string[], limit: number, separator: string): string {
  const rest = items.length > limit ? [`and ${items.length - limit} more`] : [];
  return [...items.slice(0, limit), ...rest].join(separator);
}
