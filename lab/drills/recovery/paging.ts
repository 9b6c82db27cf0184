/**
 * Measures alerting during one fault of the recovery drill, from the lab's alert receiver: the first critical alert,
 * its resolution, and gaps in the heartbeats of the guardian (the alerting job).
 */
import { z } from "zod";
import type { Duration } from "../../../contracts/units";

const epochMsSchema = z.iso.datetime().transform((text) => Date.parse(text));
const alertSchema = z
  .object({ at: epochMsSchema, kind: z.string(), severity: z.string(), summary: z.string(), causes: z.string() })
  .partial();

/** The response to GET /lab/alerts, with times in milliseconds since 1970. */
export const receivedAlertsSchema = z.object({
  alerts: z.array(z.object({ at: epochMsSchema, body: alertSchema.catch({}) })),
  // Drop the backup job's heartbeats (those with a sender in `of`), which would mask gaps in the guardian's.
  heartbeats: z
    .array(z.object({ at: epochMsSchema, of: z.string().optional() }))
    .transform((beats) => beats.filter(({ of }) => of === undefined)),
});
export type ReceivedAlerts = z.output<typeof receivedAlertsSchema>;

export interface AlertDeliveryMeasurements {
  /** The first critical alert; null if none arrived. */
  readonly page: { readonly afterSeconds: number; readonly kind: string; readonly summary: string } | null;
  /** Ids of the outage causes that the received critical alerts reported, in order. */
  readonly causes: readonly string[];
  readonly resolutions: number;
  /**
   * Longest gap in the guardian's heartbeats; null if none was recorded before the fault, because a gap then proves
   * nothing.
   */
  readonly longestHeartbeatGapSeconds: number | null;
  /** Whether the guardian's heartbeats stopped for long enough to trigger a dead man's switch. */
  readonly heartbeatWithheld: boolean;
}

/** Kinds of alert that the guardian resolves when the platform has recovered. */
const OUTAGE_KINDS = ["outage", "one-worker"];

/** Converts to seconds, rounding up so that a late alert is never reported as on time. */
const toSeconds = (ms: number): number => Math.ceil(ms / 1_000);

export function measureAlertDelivery(
  { alerts, heartbeats }: ReceivedAlerts,
  from: number,
  to: number,
  deadManInterval: Duration,
): AlertDeliveryMeasurements & { readonly unresolved: boolean } {
  // Ignore alerts that were raised before this fault began, even if they were delivered during it.
  const raised = alerts.filter(({ at, body }) => Math.min(at, body.at ?? at) >= from);
  const critical = raised.filter(({ body }) => body.severity === "critical");
  const outages = raised.filter(({ body }) => OUTAGE_KINDS.includes(body.kind ?? "") && body.severity !== "warning");
  const [first] = critical;
  const baseline = heartbeats.findLastIndex(({ at }) => at <= from && from - at <= deadManInterval.milliseconds);
  const beats = [...heartbeats.slice(baseline).map(({ at }) => at), to];
  const gap = baseline < 0 ? null : toSeconds(Math.max(...beats.slice(1).map((at, index) => at - beats[index])));
  return {
    page: first
      ? { afterSeconds: toSeconds(first.at - from), kind: first.body.kind ?? "", summary: first.body.summary ?? "" }
      : null,
    causes: [...new Set(critical.flatMap(({ body }) => body.causes?.match(/\S+/g) ?? []))],
    resolutions: outages.filter(({ body }) => body.severity === "info").length,
    longestHeartbeatGapSeconds: gap,
    heartbeatWithheld: gap !== null && gap > deadManInterval.seconds,
    unresolved: outages.at(-1)?.body.severity === "critical",
  };
}
