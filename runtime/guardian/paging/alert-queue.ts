/**
 * The undelivered alerts. Holds the current state of each page rather than its history: at most one alert for its open
 * occurrence, and one for those that have ended.
 */
import type { Alert } from "../../shared/alert-formats";

/** Limit on the ended pages and notices, of which critical ones are dropped last. Open pages are never dropped. */
const MAX_EXPENDABLE = 1_000;
/** Number of replaced alerts whose text is kept: the first, and the latest ones. */
const MAX_EARLIER = 3;
const DROPPED_KEY = "dropped";

export interface QueuedAlert {
  readonly key: string;
  readonly alert: Alert;
  /** The undelivered `new` and `worse` alerts that this one replaces. */
  earlier: readonly Alert[];
  /** Number of further replaced alerts, whose text was not kept. */
  omitted: number;
  /** Whether the page has opened again since this resolution. */
  isReopened?: boolean;
  /** Whether the alert has waited through a failed delivery or a restart. */
  isLate?: boolean;
  /** Number of times that the destination has rejected it. */
  rejections: number;
}

export const isCritical = ({ severity }: Pick<Alert, "severity">): boolean => severity === "critical";
export const holdsCritical = ({ alert, earlier }: QueuedAlert): boolean => [alert, ...earlier].some(isCritical);
export const findPageId = ({ pages }: Alert): string | undefined => pages?.[0]?.id;
const isAnnouncement = ({ change }: Alert): boolean => change === "new" || change === "worse";

/** Builds the alert that stands for `count` dropped ones, of which `last` is the newest. */
export function createDroppedAlert(last: Alert, count: number): Alert {
  const { source, environment, namespace, mode, at } = last;
  const summary = `Undelivered alerts that were dropped for lack of room: ${count}. Read them with: gvfx logs guardian`;
  const fields = { kind: "summary", severity: "warning", summary, dropped: count };
  return { source, environment, namespace, mode, at, ...fields, change: "resolved", pages: [] };
}

export class AlertQueue {
  private readonly entries = new Map<string, QueuedAlert>();
  /** Keys of the entries that may be dropped, oldest first. */
  private readonly expendable = new Set<string>();
  /** Number of alerts ever added. */
  added = 0;
  dropped = 0;

  get size(): number {
    return this.entries.size;
  }

  list(): QueuedAlert[] {
    return [...this.entries.values()];
  }

  hasOpen(page: string): boolean {
    return this.entries.has(`open ${page}`);
  }

  add({ replaces = 0, ...alert }: Alert): void {
    this.added += 1;
    if (alert.dropped) return this.countDropped(alert, alert.dropped);
    const page = findPageId(alert);
    if (page === undefined) return this.put(`notice ${this.added}`, alert, [], replaces);
    const [open, ended] = [this.entries.get(`open ${page}`), this.entries.get(`ended ${page}`)];
    if (alert.change === "resolved")
      return this.put(`ended ${page}`, alert, [ended ?? [], open ?? []].flat(), replaces);
    if (ended) ended.isReopened = true;
    this.put(`open ${page}`, alert, open ? [open] : [], replaces);
  }

  /** Removes a delivered alert. If another has replaced it meanwhile, that one no longer stands for it. */
  remove(delivered: QueuedAlert): void {
    const { key, alert, earlier, omitted } = delivered;
    const current = this.entries.get(key);
    if (current === delivered) return this.delete(key);
    if (key === DROPPED_KEY) return;
    for (const next of new Set([current, this.entries.get(`ended ${findPageId(alert)}`)])) {
      const rest = next?.earlier.filter((it) => it !== alert && !earlier.includes(it));
      if (next && rest && rest.length < next.earlier.length)
        [next.earlier, next.omitted] = [rest, Math.max(0, next.omitted - omitted)];
    }
  }

  /** Returns each entry as the alerts that `add` turns into it again. */
  toStored(): Alert[][] {
    return this.list().map(({ alert, earlier, omitted }) => [...earlier, { ...alert, replaces: omitted || undefined }]);
  }

  /** Puts a previous guardian's alerts before this one's. */
  restore(alerts: readonly Alert[]): void {
    const own = this.toStored().flat();
    for (const { key } of this.list()) this.delete(key);
    for (const alert of [...alerts, ...own]) this.add(alert);
    for (const entry of this.entries.values()) entry.isLate = true;
  }

  private put(key: string, alert: Alert, replaced: readonly QueuedAlert[], replaces: number): void {
    const all = replaced.flatMap((it) => [...it.earlier, it.alert]).filter(isAnnouncement);
    const earlier = all.length > MAX_EARLIER ? [all[0], ...all.slice(1 - MAX_EARLIER)] : all;
    const omitted = replaced.reduce((sum, it) => sum + it.omitted, replaces + all.length - earlier.length);
    for (const it of replaced) this.delete(it.key);
    this.entries.set(key, { key, alert, earlier, omitted, rejections: 0 });
    if (key.startsWith("open ") || key === DROPPED_KEY || this.expendable.add(key).size <= MAX_EXPENDABLE) return;
    const keys = [...this.expendable];
    const oldest = keys.find((it) => !holdsCritical(this.entries.get(it)!)) ?? keys[0];
    const dropped = this.entries.get(oldest)!.alert;
    this.delete(oldest);
    this.dropped += 1;
    this.countDropped(dropped, 1);
  }

  private countDropped(last: Alert, count: number): void {
    const total = count + (this.entries.get(DROPPED_KEY)?.alert.dropped ?? 0);
    this.put(DROPPED_KEY, createDroppedAlert(last, total), [], 0);
  }

  private delete(key: string): void {
    this.entries.delete(key);
    this.expendable.delete(key);
  }
}
