/** Orders the queued alerts, and combines them into as few messages as the operator needs. */
import type { Alert } from "../../shared/alert-formats";
import { findPageId, holdsCritical, isCritical, type QueuedAlert } from "./alert-queue";
import type { AlertMessage } from "./conditions";

/** Number of waiting alerts of one class above which they share a message. */
export const STORM_SIZE = 10;
/** Maximum total length of the alerts' texts in one message, so that it fits within each destination's size limit. */
const COMBINED_LENGTH = 1_400;
/** Shortest useful line of a combined message. The alerts that do not get one are counted. */
const MIN_LINE_LENGTH = 100;
const READ_LOG = "gvfx logs guardian";

/** Queued alerts that are sent as one message. */
export type Batch = readonly QueuedAlert[];

export interface BatchLimits {
  /** Number of alerts of one class above which they share a message. */
  readonly separateUpTo: number;
  readonly combinesReminders: boolean;
}

const isEnded = ({ alert }: QueuedAlert): boolean => alert.change === "resolved";
const isReminder = ({ alert }: QueuedAlert): boolean => alert.change === "reminder";
/** Returns whether the operator has not seen all of what a resolution ends. */
export const hasUnseen = ({ alert, earlier }: QueuedAlert): boolean => earlier.length > 0 || Boolean(alert.dropped);
export const isUrgent = (entry: QueuedAlert): boolean => !isEnded(entry) && holdsCritical(entry);
const needsSummary = (entry: QueuedAlert): boolean => hasUnseen(entry) || Boolean(entry.isReopened);

/** Returns the batches in the order of their delivery: open critical pages first, and what has ended last. */
export function planBatches(
  entries: readonly QueuedAlert[],
  { separateUpTo, combinesReminders }: BatchLimits,
): Batch[] {
  const split = (group: Batch, isCombined: boolean = group.length > separateUpTo): Batch[] =>
    isCombined && group.length > 0 ? [group] : group.map((entry) => [entry]);
  const select = (urgent: boolean, isPage: boolean): Batch[] =>
    split(
      entries.filter(
        (it) => !isEnded(it) && !isReminder(it) && isUrgent(it) === urgent && Boolean(it.alert.pages) === isPage,
      ),
    );
  const ended = entries.filter(isEnded);
  return [
    ...select(true, true),
    ...select(true, false),
    ...split(entries.filter(isReminder), combinesReminders),
    ...select(false, true),
    ...select(false, false),
    ...split(ended, ended.length > separateUpTo || ended.some((it) => it.isLate || needsSummary(it))),
  ];
}

/** @param describe Returns an open page's current message, which replaces that of an alert that has waited. */
export function composeAlert(batch: Batch, describe: (page: string) => AlertMessage | undefined): Alert {
  const [first] = batch;
  if (isEnded(first)) return batch.length > 1 || needsSummary(first) ? composeSummary(batch) : first.alert;
  const alerts = batch.map((entry) => refresh(entry, describe));
  if (alerts.length === 1) return alerts[0];
  const severity = ["critical", "warning"].find((it) => alerts.some((alert) => alert.severity === it)) ?? "info";
  const sorted = interleave(alerts, (alert) => alert).sort((a, b) => Number(isCritical(b)) - Number(isCritical(a)));
  const lines = joinLines(sorted.map(({ summary }) => summary));
  const pages = alerts.flatMap((alert) => alert.pages ?? []);
  const common = { ...copyHeader(batch), severity };
  if (isReminder(first)) return { ...common, kind: "reminder", summary: lines, change: "reminder", pages };
  const change = alerts.some((alert) => alert.change === "new") ? "new" : "worse";
  const summary = `${alerts.length} alerts at once. Fix: run gvfx status, and ${READ_LOG}\n${lines}`;
  return { ...common, kind: "storm", summary, ...(pages.length > 0 && { change, pages }) };
}

/** Returns an alert with its page's current text, and with the rank of the undelivered alerts that it replaces. */
function refresh(entry: QueuedAlert, describe: (page: string) => AlertMessage | undefined): Alert {
  const { alert, earlier, omitted, isLate } = entry;
  const page = findPageId(alert);
  const current = page && isLate && !isReminder(entry) && alert.change !== "update" ? describe(page) : undefined;
  const isOutdated = current !== undefined && !alert.summary.endsWith(current.summary);
  const replaces = earlier.length + omitted + Number(isOutdated);
  if (replaces === 0) return alert;
  const { summary, facts } = isOutdated ? current : { summary: alert.summary, facts: {} };
  return {
    ...alert,
    ...facts,
    change: earlier[0]?.change ?? alert.change,
    severity: isUrgent(entry) ? "critical" : alert.severity,
    summary: `${summary}\nUndelivered messages that this one replaces: ${replaces}. Read them with: ${READ_LOG}`,
    replaces,
  };
}

/** Builds the one message for the pages that ended while alerts could not be delivered. */
function composeSummary(batch: Batch): Alert {
  const weigh = ({ alert, earlier }: QueuedAlert): number =>
    alert.dropped ? 3 : earlier.some(isCritical) ? 2 : Math.sign(earlier.length);
  const lines = interleave(batch, ({ alert }) => alert)
    .sort((a, b) => weigh(b) - weigh(a))
    .map(describeEnded);
  const dropped = batch.find(({ alert }) => alert.dropped)?.alert.dropped;
  return {
    ...copyHeader(batch),
    kind: "summary",
    severity: batch.some((it) => hasUnseen(it) || it.alert.severity === "warning") ? "warning" : "info",
    summary: `These alerts have ended. Read them in full with: ${READ_LOG}\n${joinLines(lines)}`,
    change: "resolved",
    pages: batch.flatMap(({ alert, isReopened }) => (isReopened ? [] : (alert.pages ?? []))),
    ...(dropped && { dropped }),
  };
}

function describeEnded({ alert, earlier, omitted, isReopened }: QueuedAlert): string {
  if (alert.dropped) return alert.summary;
  const name = `${findPageId(alert)}${isReopened ? ", which has opened again since" : ""}`;
  if (earlier.length === 0) return `${name}: ${alert.summary}`;
  const texts = new Set(
    earlier.toSorted((a, b) => Number(isCritical(b)) - Number(isCritical(a))).map((it) => it.summary),
  );
  const since = earlier[0].at.slice(0, 19).replace("T", " ");
  return `${name} (${earlier.length + omitted} undelivered since ${since} UTC): ${[...texts].join(" / ")}`;
}

/** Puts one alert of each type first, so that hundreds of one type do not push another out of a combined message. */
function interleave<T>(items: readonly T[], toAlert: (item: T) => Alert): T[] {
  const counts = new Map<string, number>();
  const ranked = items.map((item) => {
    const type = findPageId(toAlert(item))?.split(":", 2).join() ?? toAlert(item).kind;
    counts.set(type, (counts.get(type) ?? 0) + 1);
    return { item, rank: counts.get(type)! };
  });
  return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item);
}

function joinLines(lines: readonly string[]): string {
  const shown = lines.slice(0, COMBINED_LENGTH / MIN_LINE_LENGTH);
  const room = COMBINED_LENGTH / shown.length;
  const rest = lines.length > shown.length ? [`and ${lines.length - shown.length} more`] : [];
  return [...shown.map((line) => (line.length > room ? `${line.slice(0, room)}…` : line)), ...rest].join("\n");
}

/** Returns the fields that identify the sender, and the time of the batch's latest alert. */
function copyHeader(batch: Batch): Pick<Alert, "source" | "environment" | "namespace" | "mode" | "at"> {
  const { source, environment, namespace, mode, at } = batch[batch.length - 1].alert;
  return { source, environment, namespace, mode, at };
}
