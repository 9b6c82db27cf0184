/** Builds the request for an alert, in the format that its destination accepts. */

type AlertFormat = "json" | "slack" | "discord" | "telegram" | "ntfy" | "pagerduty";

/** A URL, or the name of the secret that holds it. */
export type UrlOrSecretName = string | { secret: string };

export interface DestinationSettings {
  destination: UrlOrSecretName;
  format?: AlertFormat;
  deadManUrl?: UrlOrSecretName;
}

/** The open incidents (pages) that a notification concerns, and how they changed. Absent from one-time notices. */
export interface PageStateChange {
  change: "new" | "worse" | "update" | "reminder" | "resolved";
  /** The affected incidents (pages). `revision` is 1 when one first fires, and increases with each escalation. */
  pages: readonly { id: string; revision: number }[];
}

export interface Alert extends Partial<PageStateChange> {
  source: string;
  environment: string;
  namespace?: string;
  mode?: string;
  at: string;
  kind: string;
  severity: string;
  summary: string;
  /** Number of undelivered alerts about the same page that this one stands for. */
  replaces?: number;
  /** Number of undelivered alerts that were dropped for lack of room. */
  dropped?: number;
}

/** A change to a PagerDuty incident. `key` is unique within the environment. */
export interface IncidentEvent {
  readonly action: "trigger" | "acknowledge" | "resolve";
  readonly key: string;
}

export interface IncidentRequest extends IncidentEvent {
  readonly environment: string;
  /** The alert that a trigger shows. */
  readonly alert?: Alert;
}

export type AlertSecrets = Readonly<Record<string, string | undefined>>;

export interface AlertRequest {
  url: URL;
  body: string;
  headers?: Record<string, string>;
}

const FORMAT_BY_HOST: Readonly<Record<string, AlertFormat>> = {
  "hooks.slack.com": "slack",
  "discord.com": "discord",
  "discordapp.com": "discord",
  "api.telegram.org": "telegram",
  "ntfy.sh": "ntfy",
  "events.pagerduty.com": "pagerduty",
  "events.eu.pagerduty.com": "pagerduty",
};
/** ntfy's priority for each severity. Priority 2 makes no sound. */
const NTFY_PRIORITY: Readonly<Record<string, string>> = { critical: "5", warning: "4", info: "2" };
const SLACK_ENTITIES: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;" };
/** Discord's reference requires a User-Agent of this form: the client's URL and version. */
const DISCORD_HEADERS = { "user-agent": "DiscordBot (https://github.com/nkgotcode/tv-goldviewfx, 1)" };
const DISCORD_FLAGS = { suppressEmbeds: 4, suppressNotifications: 4_096 };

export function selectAlertFormat({ format }: DestinationSettings, url: string | URL): AlertFormat {
  return format ?? FORMAT_BY_HOST[new URL(url).hostname.replace(/^(canary|ptb)\.(?=discord)/, "")] ?? "json";
}

export function buildAlertAuthHeaders({ ALERT_TOKEN }: AlertSecrets): Record<string, string> {
  return ALERT_TOKEN ? { authorization: `Bearer ${ALERT_TOKEN}` } : {};
}

/**
 * Escapes text and truncates it to `maxBytes` of UTF-8, which also satisfies a limit in characters. Never splits an
 * escape sequence.
 */
export function escapeAndTruncate(
  text: string,
  maxBytes: number,
  escape: (character: string) => string = (character) => character,
): string {
  let room = maxBytes - Buffer.byteLength("…");
  const parts = [...text].map(escape);
  const end = parts.findIndex((part) => (room -= Buffer.byteLength(part)) < 0);
  return end < 0 ? parts.join("") : `${parts.slice(0, end).join("")}…`;
}

/**
 * Builds the HTTP request that delivers an alert. Disables markup and @-mentions in every format, because an alert's
 * summary may quote another program's error.
 */
export function buildAlertRequest(
  format: AlertFormat,
  destination: URL,
  secrets: AlertSecrets,
  alert: Alert,
): AlertRequest {
  const url = new URL(destination);
  const text = `${alert.severity.toUpperCase()} ${alert.environment}, ${alert.at.slice(0, 19).replace("T", " ")} UTC\n${alert.summary}`;
  const isQuiet = alert.severity === "info";
  const post = (body: object): AlertRequest => ({ url, body: JSON.stringify(body) });
  switch (format) {
    case "json":
      return { url, body: JSON.stringify(alert), headers: buildAlertAuthHeaders(secrets) };
    case "slack": {
      const escaped = escapeAndTruncate(text, 4_000, (character) => SLACK_ENTITIES[character] ?? character);
      return post({ text: escaped, mrkdwn: false, unfurl_links: false });
    }
    case "discord": {
      // Use version 10 of Discord's API, because the default version gives `retry_after` in milliseconds.
      url.pathname = url.pathname.replace(/^\/api\/(v\d\/)?webhooks\//, "/api/v10/webhooks/");
      // Without `wait`, Discord confirms a message before it has stored it.
      url.searchParams.set("wait", "true");
      const content = escapeAndTruncate(text, 2_000, (character) => character.replace(/[\\*_~`|<>#[\]-]/, "\\$&"));
      const flags = DISCORD_FLAGS.suppressEmbeds + (isQuiet ? DISCORD_FLAGS.suppressNotifications : 0);
      return { ...post({ content, allowed_mentions: { parse: [] }, flags }), headers: DISCORD_HEADERS };
    }
    case "telegram": {
      const { parse_mode: _, disable_notification: __, ...parameters } = Object.fromEntries(url.searchParams);
      if (!parameters.chat_id)
        throw new Error(
          "The Telegram URL names no chat, so no alert can be sent. Fix: end it with /sendMessage?chat_id=<id>",
        );
      url.search = "";
      const options = { link_preview_options: { is_disabled: true }, disable_notification: isQuiet };
      return post({ ...parameters, text: escapeAndTruncate(text, 4_096), ...options });
    }
    case "ntfy": {
      const headers = { "content-type": "text/plain; charset=utf-8", "x-priority": NTFY_PRIORITY[alert.severity] };
      // ntfy turns a message of 4,096 bytes or more into an attachment.
      return { url, body: escapeAndTruncate(text, 4_000), headers: { ...headers, ...buildAlertAuthHeaders(secrets) } };
    }
    case "pagerduty":
      return buildPagerDutyNotice(url, alert);
  }
}

/** Builds a request of PagerDuty's Events API v2. */
export function buildIncidentRequest(
  destination: URL,
  { action, key, environment, alert }: IncidentRequest,
): AlertRequest {
  const payload = alert && { ...buildPagerDutyPayload(alert), severity: alert.severity, class: alert.kind };
  const event = { event_action: action, dedup_key: `${environment}/${key}`, payload };
  return buildPagerDutyRequest(destination, "", event);
}

/** Builds the request for an alert that no page keeps open. The operator resolves its incident. */
function buildPagerDutyNotice(destination: URL, alert: Alert): AlertRequest {
  const { environment, kind, at, severity } = alert;
  // A change event appears in the service's timeline, and opens no incident.
  if (severity === "info")
    return buildPagerDutyRequest(destination, "change/enqueue", { payload: buildPagerDutyPayload(alert) });
  return buildIncidentRequest(destination, { action: "trigger", key: `${kind}:${at}`, environment, alert });
}

function buildPagerDutyPayload(alert: Alert): object {
  const summary = escapeAndTruncate(`${alert.environment}: ${alert.summary}`, 1_024);
  return { summary, source: alert.environment, timestamp: alert.at, custom_details: alert };
}

/** @param path Relative to the destination. */
function buildPagerDutyRequest(destination: URL, path: string, event: object): AlertRequest {
  const routingKey = destination.searchParams.get("routing_key");
  if (!routingKey)
    throw new Error("The PagerDuty URL has no key, so no alert can be sent. Fix: end it with ?routing_key=<key>");
  const url = new URL(path, destination);
  url.search = "";
  return { url, body: JSON.stringify({ routing_key: routingKey, ...event }) };
}
