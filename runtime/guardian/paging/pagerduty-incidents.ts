/**
 * Keeps PagerDuty's incidents equal to the pages: one for each occurrence or escalation, acknowledged while its page is
 * silenced, and resolved with it.
 *
 * PagerDuty notifies nobody of an event whose key is open, and its Events API cannot list the keys. So each incident's key
 * is the next number of a stored sequence. A guardian may be lost before it has stored the numbers that it used, and its
 * successor therefore resolves the numbers that follow the stored one. A guardian that has not read the sequence counts
 * from 1, and every successor resolves those numbers too.
 */
import type { Alert, IncidentEvent } from "../../shared/alert-formats";
import { describeError } from "../../shared/errors";
import type { ClockAndLogger } from "../clock-and-logger";
import { DeliveryQueue } from "../delivery-queue";
import { findPageId } from "./alert-queue";
import type { PageStore } from "./store";

/** How many incidents a guardian may open without storing them, and still have them resolved by its successor. */
const UNSTORED_INCIDENTS = 20;
const MAX_QUEUED_EVENTS = 2_000;

export interface Incident {
  readonly key: string;
  /** Keys of the page's earlier incidents, which are resolved once this one is open. */
  replaced?: readonly string[];
  isAcknowledged?: boolean;
}

export interface StoredIncidents {
  /** The last number of the sequence. Absent if the keys are those of an earlier release. */
  readonly serial?: number;
  /** By page ID. */
  readonly open: Readonly<Record<string, Incident>>;
  /** Keys that are yet to be resolved. */
  readonly ended: readonly string[];
}

type Send = (event: IncidentEvent, alert?: Alert) => Promise<void>;

const listKeys = ({ key, replaced = [] }: Incident): string[] => [key, ...replaced];
const listFollowing = (serial: number): string[] =>
  Array.from({ length: UNSTORED_INCIDENTS }, (_, index) => String(serial + index + 1));

export class PagerDutyIncidents {
  private serial = 0;
  private readonly open = new Map<string, Incident>();
  /** Keys that a predecessor may have left open, and that this guardian uses because it has not read the sequence. */
  private readonly reused = new Set<string>();
  private hasSequence = false;
  /** Why the last acknowledgement or resolution failed; undefined after a success. */
  failure: string | undefined;
  /** Acknowledgements and resolutions. They notify nobody, so they never delay a page. */
  readonly backlog: DeliveryQueue<IncidentEvent>;

  constructor(
    private readonly send: Send,
    private readonly runtime: ClockAndLogger,
  ) {
    const deliver = (event: IncidentEvent): Promise<void> => send(event).then(() => void (this.failure = undefined));
    const onFailure = (error: unknown): void =>
      runtime.log("warning", `a PagerDuty incident cannot be updated: ${(this.failure = describeError(error))}`);
    this.backlog = new DeliveryQueue(deliver, { limit: MAX_QUEUED_EVENTS, onFailure, now: runtime.steadyNow });
  }

  /** Follows a page's change when its alert is queued, so that a new key is stored with the alert. */
  track(alert: Alert): void {
    const page = findPageId(alert);
    if (page === undefined) return;
    const incident = this.open.get(page);
    if (alert.change === "resolved") {
      this.open.delete(page);
      this.resolve(incident ? listKeys(incident) : []);
    } else if (alert.change === "new" || alert.change === "worse" || !incident) this.renew(page);
  }

  /** Opens the incident of an alert's page, or adds the alert to it. */
  async trigger(page: string, alert: Alert): Promise<void> {
    const incident = this.open.get(page);
    if (!incident) return;
    const { key } = incident;
    if (this.reused.has(key)) await this.send({ action: "resolve", key });
    this.reused.delete(key);
    try {
      await this.send({ action: "trigger", key }, alert);
    } finally {
      // The page may have changed meanwhile, and its resolution may have overtaken this event.
      if (this.open.get(page) !== incident) this.resolve([key]);
    }
    this.resolve(incident.replaced ?? []);
    incident.replaced = undefined;
  }

  /** Acknowledges the incidents of silenced pages. Opens a new one for a page that outlasts its silence. */
  followSilences(
    pages: Pick<PageStore, "isSilenced" | "describe" | "repeat">,
    isQueued: (page: string) => boolean,
  ): void {
    for (const [page, incident] of this.open) {
      if (isQueued(page)) continue;
      if (!incident.isAcknowledged && pages.isSilenced(page)) {
        incident.isAcknowledged = true;
        this.backlog.add({ action: "acknowledge", key: incident.key });
      } else if (incident.isAcknowledged && pages.describe(page)) {
        this.renew(page);
        pages.repeat(page);
      }
    }
  }

  toStored(): StoredIncidents {
    const ended = this.backlog.waiting.flatMap(({ action, key }) => (action === "resolve" ? [key] : []));
    return { serial: this.serial, open: Object.fromEntries(this.open), ended };
  }

  /** @param pages IDs of the restored pages. Any other incident would never be resolved, so it is resolved now. */
  restore({ serial, open, ended }: StoredIncidents, pages: ReadonlySet<string>): void {
    const unstored = [...listFollowing(0), ...(serial === undefined ? [] : listFollowing(serial))];
    const obsolete = new Set([...ended, ...unstored]);
    const used = new Set([...this.open.values()].flatMap(listKeys));
    for (const [page, incident] of Object.entries(open)) {
      const isAdopted = pages.has(page) && !this.open.has(page) && !used.has(incident.key);
      if (!isAdopted) for (const key of listKeys(incident)) obsolete.add(key);
      else this.open.set(page, incident);
      // The acknowledgement may not have been delivered.
      if (isAdopted && incident.isAcknowledged) this.backlog.add({ action: "acknowledge", key: incident.key });
    }
    for (const key of [...this.open.values()].flatMap(listKeys)) obsolete.delete(key);
    this.resolve([...obsolete]);
    // The time keeps the numbers apart from those of a sequence that was lost with a damaged state.
    this.serial = Math.max(this.serial, (serial ?? 0) + UNSTORED_INCIDENTS, Math.floor(this.runtime.now() / 1_000));
    this.hasSequence = true;
    for (const page of pages) if (!this.open.has(page)) this.renew(page);
  }

  private renew(page: string): void {
    const previous = this.open.get(page);
    const incident = { key: String((this.serial += 1)), replaced: previous && listKeys(previous) };
    if (!this.hasSequence) this.reused.add(incident.key);
    this.open.set(page, incident);
  }

  private resolve(keys: readonly string[]): void {
    for (const key of keys) this.backlog.add({ action: "resolve", key });
  }
}
