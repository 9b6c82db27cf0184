/** A double of PagerDuty's Events API v2, written from its documented behaviour. */
import type { Alert } from "../../../../runtime/shared/alert-formats";
import type { Answer } from "../../support/doubles";
import type { SimulatedRequest } from "./process";

const SEVERITIES = ["critical", "error", "warning", "info"];
const MAX_LENGTH = { key: 255, summary: 1_024, body: 512_000 };

interface PagerDutyEvent {
  readonly routing_key?: string;
  readonly event_action?: string;
  readonly dedup_key?: string;
  readonly payload?: { summary: string; source: string; severity: string; custom_details: Alert };
}

/** An incident rings once, when it is opened. */
export interface Incident {
  readonly key: string;
  readonly title: string;
  readonly severity: string;
  /** The ID of the page that the first trigger named. Undefined for a notice or a summary. */
  readonly page?: string;
  status: "triggered" | "acknowledged" | "resolved";
  /** The trigger that opened the incident, and those that joined it. */
  readonly triggers: { at: number; title: string; severity: string; details: Alert }[];
}

function isWellFormed({ routing_key, event_action = "", dedup_key = "", payload }: PagerDutyEvent): boolean {
  if (!routing_key || dedup_key.length > MAX_LENGTH.key) return false;
  if (event_action !== "trigger") return ["acknowledge", "resolve"].includes(event_action) && dedup_key !== "";
  if (!payload?.summary || !payload.source) return false;
  return payload.summary.length <= MAX_LENGTH.summary && SEVERITIES.includes(payload.severity);
}

export class PagerDutyDouble {
  readonly incidents: Incident[] = [];
  /** The summaries of the change events, which open no incident. */
  readonly changes: string[] = [];
  /** The bodies that were answered with status 400. */
  readonly rejected: string[] = [];

  constructor(private readonly clock: { now: number }) {}

  listOpen(): Incident[] {
    return this.incidents.filter(({ status }) => status !== "resolved");
  }

  /** Returns the incidents as "status page". */
  listStatuses(): string[] {
    return this.incidents.map(({ status, page, triggers }) => `${status} ${page ?? triggers[0].details.kind}`);
  }

  answer({ url, body }: SimulatedRequest): Answer {
    const event: PagerDutyEvent = JSON.parse(body);
    const { pathname } = new URL(url);
    const fits = Buffer.byteLength(body) <= MAX_LENGTH.body;
    if (fits && pathname === "/v2/change/enqueue" && event.routing_key && event.payload?.summary)
      this.changes.push(event.payload.summary);
    else if (fits && pathname === "/v2/enqueue" && isWellFormed(event)) this.apply(event);
    else return (this.rejected.push(body), { status: 400, body: { status: "invalid event" } });
    return { status: 202, body: { status: "success", dedup_key: event.dedup_key } };
  }

  private apply({
    event_action: action,
    dedup_key: key = `generated-${this.incidents.length}`,
    payload,
  }: PagerDutyEvent): void {
    const open = this.listOpen().find((it) => it.key === key);
    if (action !== "trigger") {
      if (open) open.status = action === "resolve" ? "resolved" : "acknowledged";
      return;
    }
    const { summary: title, severity, custom_details: details } = payload!;
    const trigger = { at: this.clock.now, title, severity, details };
    const page = details.kind === "summary" ? undefined : details.pages?.[0]?.id;
    if (open) open.triggers.push(trigger);
    else this.incidents.push({ key, title, severity, page, status: "triggered", triggers: [trigger] });
  }
}
