/** Delivers an alert in the format that its destination accepts. Used by the guardian, the backup and the CLI. */
import { sendHttpRequest, tryParseJson, type HttpResponse } from "./http";

type AlertFormat = "json" | "slack" | "discord" | "telegram" | "ntfy";

/** A URL, or the name of the secret that holds it. */
type UrlOrSecretName = string | { secret: string };

export interface DestinationSettings {
  destination: UrlOrSecretName;
  format?: AlertFormat;
  deadManUrl?: UrlOrSecretName;
}

export interface Alert {
  source: string;
  environment: string;
  namespace?: string;
  mode?: string;
  at: string;
  kind: string;
  severity: string;
  summary: string;
}

export type AlertSecrets = Readonly<Record<string, string | undefined>>;

interface ErrorBody {
  description?: unknown;
  message?: unknown;
  error?: { message?: unknown };
  detail?: unknown;
  parameters?: { migrate_to_chat_id?: number };
}

export const ALERT_SECRETS = ["ALERT_TOKEN", "ALERT_URL", "DEAD_MAN_URL", "BACKUP_DEAD_MAN_URL"];
const TIMEOUT_MS = 10_000;
const FORMAT_BY_HOST: Readonly<Record<string, AlertFormat>> = {
  "hooks.slack.com": "slack",
  "discord.com": "discord",
  "discordapp.com": "discord",
  "api.telegram.org": "telegram",
  "ntfy.sh": "ntfy",
};
const NTFY_PRIORITY: Readonly<Record<string, string>> = { critical: "5", warning: "4" };
const SLACK_ENTITIES: Readonly<Record<string, string>> = { "&": "&amp;", "<": "&lt;", ">": "&gt;" };
const DISCORD_SUPPRESS_EMBEDS = 4;
const MAX_REASON_BYTES = 200;
/** Minimum length of a URL part to redact from errors. Shorter parts, such as "api", are ordinary words. */
const MIN_SECRET_LENGTH = 4;

/** The destination responded, but did not accept the request. */
export class AlertRejectedError extends Error {
  readonly status: number;
  readonly retryAfterMs: number;

  /** @param reason The destination's explanation, with secrets redacted. */
  constructor({ status, retryAfter }: HttpResponse, reason?: string) {
    super(`the destination answered ${status}${reason ? `: ${reason}` : ""}`);
    this.status = status;
    this.retryAfterMs = Number(retryAfter) * 1_000 || 0;
  }
}

function detectFormat(url: string | URL): AlertFormat {
  return FORMAT_BY_HOST[new URL(url).hostname.replace(/^(canary|ptb)\.(?=discord)/, "")] ?? "json";
}

/** Returns whether alerts to this destination are authenticated only by ALERT_TOKEN. */
export function needsAlertToken({ destination, format }: DestinationSettings): boolean {
  return typeof destination === "string" && (format ?? detectFormat(destination)) === "json";
}

/**
 * Returns a URL that is given literally or stored in a secret.
 * @throws If the secret is unset or is not an acceptable URL. The error does not quote the secret.
 */
export function resolveUrl(source: UrlOrSecretName, secrets: AlertSecrets): URL {
  if (typeof source === "string") return new URL(source);
  const value = secrets[source.secret]?.trim() ?? "";
  const url = URL.canParse(value) ? new URL(value) : undefined;
  const [, second] = /^100\.(\d+)\.\d+\.\d+$/.exec(url?.hostname ?? "") ?? [];
  const isPrivate = (Number(second) >= 64 && Number(second) <= 127) || url?.hostname === "127.0.0.1";
  if (url?.protocol === "https:" || (url?.protocol === "http:" && isPrivate)) return url;
  throw new Error(
    `${source.secret} is ${value ? "neither an https URL nor an http URL of a tailnet address" : "not set"}, ` +
      `so nothing can be sent there. Fix: gvfx secrets put ${source.secret} --overwrite`,
  );
}

/**
 * Escapes text and truncates it to `maxBytes` of UTF-8, which also satisfies a limit in characters. Never splits an
 * escape sequence.
 */
function escapeAndTruncate(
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
 * Builds the HTTP request for an alert in the destination's format. Markup and mentions are disabled in every format,
 * because summaries quote other programs' errors.
 */
export function buildAlertRequest(
  settings: DestinationSettings,
  secrets: AlertSecrets,
  alert: Alert,
): { url: URL; body: string; headers?: Record<string, string> } {
  const url = resolveUrl(settings.destination, secrets);
  const text = `${alert.severity.toUpperCase()} ${alert.environment}, ${alert.at.slice(0, 19).replace("T", " ")} UTC\n${alert.summary}`;
  switch (settings.format ?? detectFormat(url)) {
    case "json":
      return { url, body: JSON.stringify(alert), headers: authorizationHeaders(secrets) };
    case "slack":
      return {
        url,
        body: JSON.stringify({
          text: escapeAndTruncate(text, 4_000, (character) => SLACK_ENTITIES[character] ?? character),
          mrkdwn: false,
          unfurl_links: false,
        }),
      };
    case "discord": {
      // Without `wait`, Discord confirms a message before it has stored it.
      url.searchParams.set("wait", "true");
      const content = escapeAndTruncate(text, 2_000, (character) => character.replace(/[\\*_~`|<>#[\]-]/, "\\$&"));
      return {
        url,
        body: JSON.stringify({ content, allowed_mentions: { parse: [] }, flags: DISCORD_SUPPRESS_EMBEDS }),
      };
    }
    case "telegram": {
      url.searchParams.delete("parse_mode");
      const parameters = Object.fromEntries(url.searchParams);
      if (!parameters.chat_id)
        throw new Error(
          "The Telegram URL names no chat, so no alert can be sent. Fix: end it with /sendMessage?chat_id=<id>",
        );
      url.search = "";
      return {
        url,
        body: JSON.stringify({
          ...parameters,
          text: escapeAndTruncate(text, 4_096),
          link_preview_options: { is_disabled: true },
        }),
      };
    }
    case "ntfy":
      // ntfy turns a message of 4,096 bytes or more into an attachment.
      return {
        url,
        body: escapeAndTruncate(text, 4_000),
        headers: {
          "content-type": "text/plain; charset=utf-8",
          "x-priority": NTFY_PRIORITY[alert.severity] ?? "3",
          ...authorizationHeaders(secrets),
        },
      };
  }
}

/**
 * Posts an alert to its destination.
 * @param send HTTP client. The CLI passes its own.
 * @throws If the destination does not accept the alert.
 */
export async function sendAlert(
  settings: DestinationSettings,
  secrets: AlertSecrets,
  alert: Alert,
  send: typeof sendHttpRequest = sendHttpRequest,
): Promise<void> {
  const { url, body, headers } = buildAlertRequest(settings, secrets, alert);
  const post = (content: string) => send(url.href, { method: "POST", body: content, headers, timeoutMs: TIMEOUT_MS });
  let response = await post(body);
  // A Telegram group that was upgraded to a supergroup has a new chat ID, which the error response contains.
  const movedTo = tryParseJson<ErrorBody>(response.text)?.parameters?.migrate_to_chat_id;
  if (movedTo && response.status === 400 && (settings.format ?? detectFormat(url)) === "telegram")
    response = await post(JSON.stringify({ ...JSON.parse(body), chat_id: String(movedTo) }));
  throwIfRejected(response, resolveUrl(settings.destination, secrets), secrets);
}

/**
 * Sends a heartbeat to the dead man's switch, if one is configured.
 * @throws If the heartbeat is not accepted.
 */
export async function sendHeartbeat(
  { deadManUrl, destination }: DestinationSettings,
  secrets: AlertSecrets,
): Promise<void> {
  if (!deadManUrl) return;
  const url = resolveUrl(deadManUrl, secrets);
  // Send ALERT_TOKEN only to the origin of the alert destination.
  const headers = url.origin === resolveUrl(destination, secrets).origin ? authorizationHeaders(secrets) : {};
  throwIfRejected(await sendHttpRequest(url.href, { headers, timeoutMs: TIMEOUT_MS }), url, secrets);
}

function authorizationHeaders({ ALERT_TOKEN }: AlertSecrets): Record<string, string> {
  return ALERT_TOKEN ? { authorization: `Bearer ${ALERT_TOKEN}` } : {};
}

function throwIfRejected(response: HttpResponse, url: URL, secrets: AlertSecrets): void {
  if (response.status >= 200 && response.status <= 299) return;
  const reason = redactSecrets(extractErrorMessage(response.text), url, secrets)
    .replace(/[\s\p{Cc}]+/gu, " ")
    .trim();
  throw new AlertRejectedError(response, escapeAndTruncate(reason, MAX_REASON_BYTES));
}

/**
 * Extracts the error message from a response body. Telegram, Discord and ntfy use a JSON field, Slack uses plain text,
 * and a proxy uses an HTML title.
 */
function extractErrorMessage(body: string): string {
  const json = tryParseJson<ErrorBody | null>(body);
  if (typeof json === "object")
    return (
      [json?.description, json?.message, json?.error, json?.error?.message, json?.detail].find(
        (text) => typeof text === "string",
      ) ?? ""
    );
  return body.trimStart().startsWith("<") ? (/<title>([^<]*)</i.exec(body)?.[1] ?? "") : body;
}

/**
 * Removes the alert secrets and the URL's parts from text. A server may echo the request, and any part of a webhook URL
 * may be secret.
 */
function redactSecrets(text: string, url: URL, secrets: AlertSecrets): string {
  const parts = [
    ...url.pathname.replace(/^\/bot/, "/").split(/[/:]/),
    ...url.search.split(/[?&][^=&]*=|[?&]/),
    url.username,
    url.password,
  ];
  const decoded = parts.map((part) => new URLSearchParams(`part=${part}`).get("part") ?? "");
  const login = url.password ? Buffer.from(`${decoded.at(-2)}:${decoded.at(-1)}`).toString("base64") : "";
  return [...parts, ...decoded, login, ...ALERT_SECRETS.map((name) => secrets[name]?.trim() ?? "")]
    .flatMap((secret) => (secret.length >= MIN_SECRET_LENGTH ? [secret, encodeURIComponent(secret)] : []))
    .sort((a, b) => b.length - a.length)
    .reduce((rest, secret) => rest.replaceAll(secret, "[redacted]"), text);
}
