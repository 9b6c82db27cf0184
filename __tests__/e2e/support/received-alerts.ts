/** What the lab's double of the alert destination received. */
import { setTimeout as pause } from "node:timers/promises";
import type { PageStateChange } from "../../../runtime/shared/alert-formats";
import { request } from "../../../scripts/systems/http";
import { log } from "./sequence";

const DESTINATION = "http://127.0.0.1:18081";

export interface ReceivedAlert extends Partial<PageStateChange> {
  /** Seconds from `since` until it arrived, by the destination's timestamp. */
  readonly afterSeconds: number;
  readonly kind: string;
  readonly severity: string;
  readonly summary: string;
  /** Space-separated ids of the alert's causes. */
  readonly causes?: string;
  readonly symptoms?: string;
}

/** Sets the status with which the destination answers alerts. It accepts them with 202. */
export async function setDestinationStatus(status: number): Promise<void> {
  expect(await request(`${DESTINATION}/lab/status?code=${status}`, { method: "PUT" })).toMatchObject({ status: 200 });
}

/** Returns the alerts received after `since`, oldest first. */
export async function readAlerts(since: Date): Promise<ReceivedAlert[]> {
  const { alerts } = JSON.parse((await request(`${DESTINATION}/lab/alerts`)).text) as {
    alerts: { at: string; body: Omit<ReceivedAlert, "afterSeconds"> }[];
  };
  return alerts
    .map(({ at, body }) => ({ ...body, afterSeconds: (Date.parse(at) - since.getTime()) / 1_000 }))
    .filter(({ afterSeconds }) => afterSeconds >= 0);
}

/** Waits for a matching alert until `seconds` after `since`. Asserts nothing. @returns all alerts since then */
export async function awaitAlert(
  since: Date,
  seconds: number,
  matches: (alert: ReceivedAlert) => boolean,
): Promise<ReceivedAlert[]> {
  for (;;) {
    const expired = Date.now() > since.getTime() + seconds * 1_000;
    const alerts = await readAlerts(since);
    if (expired || alerts.some(matches)) return alerts;
    await pause(1_000);
  }
}

/** Fields of an alert, as values or Jest's asymmetric matchers. */
interface AlertPattern extends Readonly<Record<string, unknown>> {
  /** Id of a page that the alert concerns. */
  readonly page?: unknown;
}

/** Waits for an alert that has these fields. */
export async function expectAlert(since: Date, seconds: number, { page, ...fields }: AlertPattern): Promise<void> {
  const pages = page ? { pages: expect.arrayContaining([expect.objectContaining({ id: page })]) } : {};
  const pattern = expect.objectContaining({ ...fields, ...pages });
  const matches = (alert: ReceivedAlert): boolean => pattern.asymmetricMatch(alert);
  const alerts = await awaitAlert(since, seconds, matches);
  expect(alerts).toContainEqual(pattern);
  const { severity, summary, afterSeconds } = alerts.find(matches)!;
  log(`${severity} ${summary} (after ${afterSeconds} s)`);
}
