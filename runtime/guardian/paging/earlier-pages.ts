/** Migrates the open alerts (pages) that earlier releases stored. */
import type { Alert } from "../../shared/alert-formats";
import { OUTAGE_PAGE_ID, type Severity } from "./conditions";
import type { StoredPage } from "./page";
import type { StoredIncidents } from "./pagerduty-incidents";

export interface OldFormatPagingState {
  pages?: { id: string; severity: Severity; summary: string }[];
  outage?: { kind: string; since: number; paged: string[] };
  halt?: { paged: string[] };
}

/** Maps an alert ID pattern to the alert's kind, for alerts whose kind is not the first part of their ID. */
const KINDS: readonly (readonly [RegExp, string])[] = [
  [/^(late|backup-stream|storage:(local|s3))/, "backup"],
  [/^storage/, "disk"],
  [/^job:gvfx-(gateway|backup-stream)$/, "system-job"],
  [/^job/, "given-up"],
  [/^two-workers/, "one-worker"],
  [/^outage/, "kill-switch"],
];

/**
 * Migrates open alerts stored by releases up to 1.2.0. That format has no delivery time, so their reminders are due
 * immediately.
 */
export function migrateOldFormatPages({ pages = [], outage, halt }: OldFormatPagingState, now: number): StoredPage[] {
  const common = { since: now, revision: 1, history: [], deliveredAt: 0, severity: "critical" } as const;
  const killSwitch = {
    id: "outage:kill-switch",
    severity: "critical",
    summary: "The app's kill switch is on",
  } as const;
  const converted = [...pages.filter(({ id }) => !id.startsWith("outage:")), ...(halt ? [killSwitch] : [])].map(
    (page): StoredPage => {
      const kind = KINDS.find(([pattern]) => pattern.test(page.id))?.[1] ?? page.id.split(":")[0];
      return { ...common, kind, ...page };
    },
  );
  if (!outage) return converted;
  const { kind, since, paged: history } = outage;
  const conditions = history.map((key) => ({ key, rank: { severity: common.severity, level: 0 }, isSent: true }));
  const summary = `Outage: ${history.join(", ")}. Fix: run gvfx status`;
  return [...converted, { ...common, id: OUTAGE_PAGE_ID, kind, since, history, summary, conditions }];
}

/** Returns the PagerDuty incidents of a release up to 1.3.0, which derived each key from a page's ID and revision. */
export function deriveEarlierIncidents(
  pages: readonly Pick<StoredPage, "id" | "revision">[],
  undelivered: readonly Alert[],
): StoredIncidents {
  const toKey = (id: string, revision: number): string => (revision > 1 ? `${id}#${revision}` : id);
  const ended = undelivered.flatMap(({ change, pages: about = [] }) =>
    about.map(({ id, revision }) => toKey(id, change === "worse" ? revision - 1 : revision)),
  );
  const open = Object.fromEntries(pages.map(({ id, revision }) => [id, { key: toKey(id, revision) }]));
  // Those releases left an outage's incident open if their guardian was lost while Nomad was down.
  return { open, ended: [...ended, OUTAGE_PAGE_ID] };
}
