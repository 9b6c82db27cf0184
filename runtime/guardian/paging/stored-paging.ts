/** Fits the pages and the undelivered alerts into the stored state, at a cost that is linear in their number. */
import type { Alert } from "../../shared/alert-formats";
import type { BriefPage, StoredPaging } from "../state-format";
import { createDroppedAlert, findPageId, isCritical } from "./alert-queue";
import type { StoredPage } from "./page";
import type { StoredIncidents } from "./pagerduty-incidents";
import type { StoredPageStore } from "./store";

const SHORTENED_SUMMARY_LENGTH = 150;
/** Room for the names of the fields, and for the alert that counts the dropped ones. */
const RESERVED_BYTES = 1_000;
/** Largest share of the room for each part that is stored before the pages. */
const SHARES = { silences: 0.1, endedIncidents: 0.1, criticalAlerts: 0.1 };

export const measureJsonBytes = (value: unknown): number => Buffer.byteLength(JSON.stringify(value)) + 1;

/**
 * Returns what is stored of the pages. If they exceed `maxBytes`, every page is kept briefly before any is kept whole.
 * @param queued The undelivered alerts, in groups that are kept or dropped together.
 */
export function packPaging(
  store: Required<StoredPageStore>,
  queued: readonly (readonly Alert[])[],
  pagerDuty: StoredIncidents | undefined,
  maxBytes: number,
): StoredPaging {
  const whole = { ...store, alerts: queued.flat(), pagerDuty };
  if (measureJsonBytes(whole) <= maxBytes) return whole;

  let room = maxBytes - RESERVED_BYTES;
  /** Keeps the items that fit, within a share of `maxBytes`. */
  const fit = <T>(items: readonly T[], share: number = 1, measure: (item: T) => number = measureJsonBytes): T[] => {
    const floor = Math.max(0, room - share * maxBytes);
    return items.filter((item) => {
      const size = measure(item);
      if (room - size < floor) return false;
      room -= size;
      return true;
    });
  };
  const silences = fit(store.silences, SHARES.silences);
  const ended = fit(pagerDuty?.ended ?? [], SHARES.endedIncidents);
  // An open page can be sent again from its own record, so events and ended pages go first.
  const open = new Set(store.pages.map(({ id }) => id));
  const isOpen = (group: readonly Alert[]): boolean =>
    group.at(-1)!.change !== "resolved" && open.has(findPageId(group[0]) ?? "");
  const events = queued.filter((group) => !isOpen(group));
  const kept = new Set(
    fit(
      events.filter((group) => group.some(isCritical)),
      SHARES.criticalAlerts,
    ),
  );
  const undelivered = new Set(queued.filter(isOpen).map(([alert]) => findPageId(alert)));

  const incidents = pagerDuty?.open ?? {};
  const toBrief = ({ id, kind, severity }: StoredPage): BriefPage => {
    const flags = `${severity === "critical" ? "c" : ""}${undelivered.has(id) ? "" : "d"}`;
    return id in incidents ? [id, kind, flags, incidents[id].key] : [id, kind, flags];
  };
  const byUrgency = [...store.pages.filter(isCritical), ...store.pages.filter((page) => !isCritical(page))];
  const otherIncidents = fit(Object.entries(incidents).filter(([id]) => !open.has(id)));
  const listed = fit(byUrgency, 1, (page) => measureJsonBytes(toBrief(page)));
  for (const group of fit(
    events.filter((it) => !kept.has(it)),
    room / maxBytes / 2,
  ))
    kept.add(group);
  const recurrences = fit(store.recurrences, room / maxBytes / 3);
  const shortened = listed.map((page) => ({
    ...page,
    summary: page.summary.slice(0, SHORTENED_SUMMARY_LENGTH),
    history: [],
    deliveredAt: undelivered.has(page.id) ? 0 : page.deliveredAt,
  }));
  const pages = fit(shortened, 1, (page) =>
    measureJsonBytes([page, page.id in incidents && [page.id, incidents[page.id]]]),
  );

  const inFull = new Set(pages.map(({ id }) => id));
  const dropped = events.filter((group) => !kept.has(group)).map((group) => group.at(-1)!);
  const count = dropped.reduce((sum, alert) => sum + (alert.dropped ?? 1), 0);
  const openIncidents = [...otherIncidents, ...Object.entries(incidents).filter(([id]) => inFull.has(id))];
  return {
    pages,
    briefPages: listed.filter(({ id }) => !inFull.has(id)).map(toBrief),
    omittedPages: store.pages.length - listed.length,
    recurrences,
    silences,
    alerts: [
      ...events.filter((group) => kept.has(group)).flat(),
      ...(count ? [createDroppedAlert(dropped.at(-1)!, count)] : []),
    ],
    pagerDuty: pagerDuty && { serial: pagerDuty.serial, open: Object.fromEntries(openIncidents), ended },
  };
}

/** Returns the stored pages and incidents, including the brief ones. An undelivered page's reminder is due at once. */
export function unpackPages(
  { pages = [], briefPages = [], pagerDuty }: StoredPaging,
  now: number,
): { pages: StoredPage[]; pagerDuty?: StoredIncidents } {
  const expanded = briefPages.map(([id, kind, flags]): StoredPage => {
    const severity = flags.includes("c") ? "critical" : "warning";
    const summary = `${id} was open before the guardian restarted. Fix: run gvfx status`;
    return {
      id,
      kind,
      severity,
      summary,
      since: now,
      revision: 1,
      history: [],
      deliveredAt: flags.includes("d") ? now : 0,
    };
  });
  const incidents = Object.fromEntries(briefPages.flatMap(([id, , , key]) => (key ? [[id, { key }]] : [])));
  return {
    pages: [...pages, ...expanded],
    pagerDuty: pagerDuty && { ...pagerDuty, open: { ...pagerDuty.open, ...incidents } },
  };
}
