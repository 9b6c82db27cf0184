/**
 * Sends a notice that a data move is about to halt trading. Uses the same receivers and format as the alerts of the
 * guardian (the monitoring job).
 */
import { needsAlertToken, sendAlert } from "../../../runtime/shared/alert-destination";
import type { DestinationSettings } from "../../../runtime/shared/alert-formats";
import { request } from "../../../scripts/systems/http";
import type { DataMoveClients } from "../clients";

export function createTradingHaltAnnouncer({
  alerts,
  environment,
  readSecret,
  reach,
  now,
  signal,
}: {
  readonly alerts: DestinationSettings;
  readonly environment: string;
  readonly readSecret: (field: string) => Promise<string | undefined>;
  /** Translates the destination's URL to one that is reachable from this machine. */
  readonly reach: (url: string) => string;
  readonly now: () => Date;
  readonly signal?: AbortSignal;
}): DataMoveClients["announce"] {
  return async (message) => {
    try {
      const secrets = {
        ALERT_TOKEN: await readSecret("ALERT_TOKEN"),
        ALERT_URL: typeof alerts.destination === "string" ? undefined : await readSecret("ALERT_URL"),
      };
      if (needsAlertToken(alerts) && !secrets.ALERT_TOKEN) return "ALERT_TOKEN is not set";
      const alert = {
        source: "gvfx-data-move",
        environment,
        at: now().toISOString(),
        kind: "data-move",
        severity: "info",
        summary: message,
      };
      await sendAlert(alerts, secrets, alert, (url, { headers, body }) =>
        request(reach(url), {
          method: "POST",
          signal,
          headers: { "content-type": "application/json", ...headers },
          body,
        }),
      );
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
  };
}
