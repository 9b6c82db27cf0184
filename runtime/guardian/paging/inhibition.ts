/** The rules by which one alert condition inhibits (suppresses) another. docs/guides/alerts.md has the same table. */
import { FEED_NAMES } from "../../../contracts/markets";

/**
 * Intentional states, such as planned downtime. They send no alert, and suppress the alert conditions that they cause.
 */
export type PlannedDisruption = "planned-downtime" | "trading-halt" | "silenced-node" | "silenced-data-node";

export interface InhibitionRule {
  /**
   * IDs of the alert conditions, or planned states, that suppress those in `hides`. A trailing `*` is a wildcard, and
   * the text that it matches replaces `$` in `hides`.
   */
  readonly by: readonly string[];
  readonly hides: readonly string[];
  /** How long the suppression continues after the planned state or alert that causes it has ended. @default 0 */
  readonly lingerMs?: number;
  /**
   * Whether `lingerMs` also applies to a cause that flaps, which suppresses without a break. Set for error ratios, which
   * such a cause keeps high. @default false
   */
  readonly lingersWhileFlapping?: boolean;
}

/** An alert condition or a planned state that holds now. */
export interface InhibitionCause {
  readonly id: string;
  readonly isOpen: boolean;
  readonly isFlapping?: boolean;
}

const outages = (...ids: string[]): string[] => ids.map((id) => `outage:${id}`);
const STOPPED_APP = outages("worker", "data", "api", "frontend", "rl-service");
const PLANNED = ["planned-downtime", "silenced-data-node"];
const INGESTION = ["consul", "worker", "service:postgres", "service:convex"];
const verdicts = (...triggers: string[]): string[] =>
  triggers.flatMap((name) => [`verdict:${name}:fail`, `verdict:${name}:inconclusive`]);
const API_VERDICTS = verdicts("apiErrorRatio", "duplicateIngestionRuns", "unresolvedConvexWriteFailures");
const REJECTIONS = ["key", "address", "clock"].map((name) => `positions:${name}:*`);
const UNREPORTED_STORAGE = ["local:overdue", "s3:overdue", "data:unmeasured", "backup:unmeasured"].map(
  (id) => `storage:${id}`,
);
/**
 * How long inhibition continues after a fault. Error ratios cover five minutes, and feeds and backups need about as
 * long to catch up.
 */
const AFTERMATH_MS = 360_000;

/**
 * Rules by which one alert suppresses another. Order matters: a suppressed alert suppresses nothing, so a rule that
 * `hides` an alert must precede the rules that list that alert in `by`.
 */
export const INHIBITION_RULES: readonly InhibitionRule[] = [
  { by: PLANNED, hides: [...STOPPED_APP, "outage:service:*", "service:*"] },
  { by: ["silenced-node"], hides: [...STOPPED_APP, "service:*", "backup:incomplete:fallback"] },
  { by: ["planned-downtime", "trading-halt"], hides: ["outage:kill-switch"] },
  { by: ["outage:consul"], hides: [...outages("service:*", "api", "frontend", "rl-service"), "measured:NodeAway:*"] },
  { by: outages(...INGESTION, "api"), hides: ["outage:data"] },
  { by: ["outage:node:*"], hides: ["measured:NodeAway:$"], lingerMs: 60_000 },
  { by: ["outage:consul"], hides: ["port-guard:unread:*"] },
  { by: ["outage:node:*", "measured:NodeAway:*"], hides: ["port-guard:unread:$"] },
  {
    by: [...PLANNED, ...outages("nomad", "node:*")],
    hides: ["backup-stream:silent", "backup-stream:lag", ...UNREPORTED_STORAGE],
  },
  { by: [...PLANNED, "silenced-node", ...outages("consul", "nomad", "node:*")], hides: ["prometheus:unread"] },
  {
    by: [...PLANNED, ...outages("consul", "nomad", "api", "data", "service:postgres"), ...REJECTIONS],
    hides: ["positions:unread"],
  },
  {
    by: [...PLANNED, ...outages("consul", "nomad", "service:postgres", "service:objectstore")],
    hides: ["backup:failed:*", "late:*"],
    lingerMs: AFTERMATH_MS,
  },
  {
    by: [...PLANNED, ...outages(...INGESTION, "data")],
    hides: ["measured:FeedsSilent:*", "app:candles:*"],
    lingerMs: AFTERMATH_MS,
  },
  {
    by: ["market-data:refused:*"],
    hides: FEED_NAMES.map((feed) => `measured:FeedsSilent:${feed}:$`),
    lingerMs: AFTERMATH_MS,
  },
  {
    by: [...PLANNED, ...outages(...INGESTION, "data", "api", "service:objectstore")],
    hides: [...API_VERDICTS, "app:agent runs", "app:ingest locks"],
    lingerMs: AFTERMATH_MS,
    lingersWhileFlapping: true,
  },
  {
    by: [...PLANNED, "silenced-node", ...outages("consul", "service:*", "rl-service")],
    hides: verdicts("rlErrorRatio"),
    lingerMs: AFTERMATH_MS,
    lingersWhileFlapping: true,
  },
  {
    by: [...PLANNED, "silenced-node", ...outages("consul", "service:*", "api", "frontend", "rl-service")],
    hides: ["measured:ErrorsForUsers"],
    lingerMs: AFTERMATH_MS,
    lingersWhileFlapping: true,
  },
];

/**
 * Matches an alert condition ID against a pattern. Returns the suffix that `*` matches, "" for an exact match, or
 * undefined for no match.
 */
function match(pattern: string, id: string): string | undefined {
  if (pattern.endsWith("*")) return id.startsWith(pattern.slice(0, -1)) ? id.slice(pattern.length - 1) : undefined;
  return pattern === id ? "" : undefined;
}

const CAUSES = [...new Set(INHIBITION_RULES.flatMap(({ by }) => by))];

/** Returns whether a rule may name one of a page's conditions as its cause. */
export const mayInhibit = (page: string): boolean =>
  CAUSES.some((pattern) => pattern.startsWith(`${page}:`) || match(pattern, page) !== undefined);

export class Inhibitor {
  /** When each pattern of alert condition IDs was last suppressed, keyed by the rule's `lingerMs` and the pattern. */
  private readonly hidden = new Map<string, { pattern: string; at: number; lingerMs: number }>();
  private updatedAt = -Infinity;

  /** @param present The causes that hold from now until the next update. */
  update(present: readonly InhibitionCause[], now: number): void {
    this.updatedAt = now;
    for (const { by, hides, lingerMs: linger = 0, lingersWhileFlapping } of INHIBITION_RULES)
      for (const { id, isOpen, isFlapping } of present) {
        const ending = by.map((pattern) => match(pattern, id)).find((it) => it !== undefined);
        if (ending === undefined || this.measureClearTime(id, now) <= 0) continue;
        const lingerMs = isOpen && (!isFlapping || lingersWhileFlapping) ? linger : 0;
        for (const pattern of hides.map((target) => target.replace("$", ending)))
          this.hidden.set(`${lingerMs} ${pattern}`, { pattern, at: now, lingerMs });
      }
  }

  /** Returns the time since a condition was last inhibited. It is 0 or less while the condition is inhibited. */
  measureClearTime(id: string, now: number): number {
    let clearMs = Infinity;
    for (const { pattern, at, lingerMs } of this.hidden.values())
      if (match(pattern, id) !== undefined)
        clearMs = Math.min(clearMs, (at === this.updatedAt ? 0 : now - at) - lingerMs);
    return clearMs;
  }
}
