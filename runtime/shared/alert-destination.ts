/** Delivers alerts and heartbeats, and interprets the replies. Used by the guardian, the backup and the CLI. */
import { isTailnetAddress } from "../../contracts/ip-range";
import {
  buildAlertAuthHeaders,
  buildAlertRequest,
  buildIncidentRequest,
  escapeAndTruncate,
  selectAlertFormat,
  type Alert,
  type AlertRequest,
  type AlertSecrets,
  type DestinationSettings,
  type IncidentRequest,
  type UrlOrSecretName,
} from "./alert-formats";
import { sendHttpRequest, tryParseJson, type HttpResponse } from "./http";

interface ErrorBody {
  ok?: unknown;
  description?: unknown;
  errors?: unknown[];
  message?: unknown;
  error?: { message?: unknown };
  detail?: unknown;
  retry_after?: number;
  parameters?: { migrate_to_chat_id?: number; retry_after?: number };
}

export const ALERT_SECRET_NAMES = ["ALERT_TOKEN", "ALERT_URL", "DEAD_MAN_URL", "BACKUP_DEAD_MAN_URL"];
/** A slow destination gets a copy for each timeout, so an alert waits longer than a heartbeat. */
const TIMEOUT_MS = { alert: 30_000, heartbeat: 10_000 };
/** node:http sends no User-Agent, and some firewalls refuse a request without one. */
const CLIENT_HEADERS = { "user-agent": "gvfx" };
/** Matches the body of a ping that Healthchecks ignored, although it responded with status 200. */
const IGNORED_PING = /^OK \((not found|rate limited)\)/;
const MAX_REASON_BYTES = 200;
/** Minimum length of a URL part to redact from errors. Shorter parts, such as "api", are ordinary words. */
const MIN_SECRET_LENGTH = 4;

/** The destination responded, but did not accept the request. */
export class AlertRejectedError extends Error {
  readonly status: number;
  readonly retryAfterMs: number;

  /** @param reason The destination's explanation, with secrets redacted. */
  constructor({ status, text, retryAfter = "" }: HttpResponse, reason?: string) {
    super(`the destination answered ${status}${reason ? `: ${reason}` : ""}`);
    this.status = status;
    // Discord and Telegram give the retry delay in the body, in seconds. The Retry-After header has seconds or a date.
    const body = tryParseJson<ErrorBody | null>(text);
    const seconds = Number(body?.retry_after ?? body?.parameters?.retry_after ?? retryAfter);
    this.retryAfterMs = seconds * 1_000 || Date.parse(retryAfter) - Date.now() || 0;
  }
}

/** Returns whether alerts to this destination are authenticated only by ALERT_TOKEN. */
export function needsAlertToken(settings: DestinationSettings): boolean {
  return typeof settings.destination === "string" && selectAlertFormat(settings, settings.destination) === "json";
}

/**
 * Returns a URL that is given literally or stored in a secret.
 * @throws If the secret is unset or is not an acceptable URL. The error does not quote the secret.
 */
export function resolveLiteralOrSecretUrl(source: UrlOrSecretName, secrets: AlertSecrets): URL {
  if (typeof source === "string") return new URL(source);
  const value = secrets[source.secret]?.trim() ?? "";
  const url = URL.canParse(value) ? new URL(value) : undefined;
  const isPrivate = isTailnetAddress(url?.hostname ?? "") || url?.hostname === "127.0.0.1";
  if (url?.protocol === "https:" || (url?.protocol === "http:" && isPrivate)) return url;
  throw new Error(
    `${source.secret} is ${value ? "neither an https URL nor an http URL of a tailnet address" : "not set"}, ` +
      `so nothing can be sent there. Fix: gvfx secrets put ${source.secret} --overwrite`,
  );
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
  const destination = resolveLiteralOrSecretUrl(settings.destination, secrets);
  const format = selectAlertFormat(settings, destination);
  const request = buildAlertRequest(format, destination, secrets, alert);
  let response = await post(request, send);
  // A Telegram group that was upgraded to a supergroup has a new chat ID, which the error response contains.
  const movedTo = tryParseJson<ErrorBody>(response.text)?.parameters?.migrate_to_chat_id;
  if (movedTo && response.status === 400 && format === "telegram") {
    const body = JSON.stringify({ ...JSON.parse(request.body), chat_id: String(movedTo) });
    response = await post({ ...request, body }, send);
  }
  throwIfRejected(response, destination, secrets);
}

/**
 * Triggers, acknowledges or resolves an incident at a PagerDuty destination.
 * @throws If PagerDuty does not accept the event.
 */
export async function sendIncidentEvent(
  settings: DestinationSettings,
  secrets: AlertSecrets,
  event: IncidentRequest,
  send: typeof sendHttpRequest,
): Promise<void> {
  const destination = resolveLiteralOrSecretUrl(settings.destination, secrets);
  throwIfRejected(await post(buildIncidentRequest(destination, event), send), destination, secrets);
}

function post({ url, body, headers }: AlertRequest, send: typeof sendHttpRequest): Promise<HttpResponse> {
  return send(url.href, {
    method: "POST",
    body,
    headers: { ...CLIENT_HEADERS, ...headers },
    timeoutMs: TIMEOUT_MS.alert,
  });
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
  const url = resolveLiteralOrSecretUrl(deadManUrl, secrets);
  // Send ALERT_TOKEN only to the origin of the alert destination.
  const headers =
    url.origin === resolveLiteralOrSecretUrl(destination, secrets).origin ? buildAlertAuthHeaders(secrets) : {};
  const options = { headers: { ...CLIENT_HEADERS, ...headers }, timeoutMs: TIMEOUT_MS.heartbeat };
  throwIfRejected(await sendHttpRequest(url.href, options), url, secrets);
}

function throwIfRejected(response: HttpResponse, url: URL, secrets: AlertSecrets): void {
  const isIgnored = IGNORED_PING.test(response.text) || tryParseJson<ErrorBody | null>(response.text)?.ok === false;
  if (response.status >= 200 && response.status <= 299 && !isIgnored) return;
  const reason = redactSecrets(extractErrorMessage(response.text), url, secrets)
    .replace(/[\s\p{Cc}]+/gu, " ")
    .trim();
  throw new AlertRejectedError(response, escapeAndTruncate(reason, MAX_REASON_BYTES));
}

/**
 * Extracts the error message from a response body. Slack and Healthchecks use plain text, the others a JSON field,
 * and a proxy uses an HTML title.
 */
function extractErrorMessage(body: string): string {
  const json = tryParseJson<ErrorBody | null>(body);
  if (typeof json === "object")
    return (
      [json?.description, json?.errors?.[0], json?.message, json?.error, json?.error?.message, json?.detail].find(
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
  return [...parts, ...decoded, login, ...ALERT_SECRET_NAMES.map((name) => secrets[name]?.trim() ?? "")]
    .flatMap((secret) => (secret.length >= MIN_SECRET_LENGTH ? [secret, encodeURIComponent(secret)] : []))
    .sort((a, b) => b.length - a.length)
    .reduce((rest, secret) => rest.replaceAll(secret, "[redacted]"), text);
}
