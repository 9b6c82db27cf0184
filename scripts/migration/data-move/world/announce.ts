/** Tells the receivers of the guardian's alerts that a freeze begins, in the same form. */
import { buildAlertRequest, needsToken, type DestinationSettings } from "../../../../runtime/guardian/destination.mjs";
import { request } from "../../../systems/http";
import type { World } from "../world";

export function announcer({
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
  /** Translates the destination's URL for this machine. */
  readonly reach: (url: string) => string;
  readonly now: () => Date;
  readonly signal?: AbortSignal;
}): World["announce"] {
  return async (message) => {
    try {
      const secrets = {
        ALERT_TOKEN: await readSecret("ALERT_TOKEN"),
        ALERT_URL: typeof alerts.destination === "string" ? undefined : await readSecret("ALERT_URL"),
      };
      if (needsToken(alerts) && !secrets.ALERT_TOKEN) return "ALERT_TOKEN is not set";
      const { url, headers, body } = buildAlertRequest(alerts, secrets, {
        source: "gvfx-data-move",
        environment,
        at: now().toISOString(),
        kind: "data-move",
        severity: "info",
        summary: message,
      });
      const { status } = await request(reach(url.href), {
        method: "POST",
        signal,
        headers: { "content-type": "application/json", ...headers },
        body,
      });
      return status >= 200 && status <= 299 ? undefined : `the alert destination answered ${status}`;
    } catch (error) {
      return (error as Error).message;
    }
  };
}
