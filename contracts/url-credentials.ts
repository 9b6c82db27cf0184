/** Recognizes URLs that contain a credential, and conceals it. */

/** Matches a URL inside a text. A reference such as `$NAME` or `{{ … }}` ends the match. */
const URL_IN_TEXT = /(?<![\w+])[A-Za-z][\w+]*:\/\/(?:(?!\$[A-Z_{(])[^\s"'`\\<>{}])+/g;
/** Matches the hosts of services for which a URL's path or query is the credential. */
const WEBHOOK_HOST =
  /(^|\.)(hooks\.slack(-gov)?\.com|discord(app)?\.com|api\.telegram\.org|ntfy\.sh|events\.(eu\.)?pagerduty\.com|hc-ping\.com|hchk\.io|nosnch\.in|cronitor\.link|heartbeat\.uptimerobot\.com|webhook\.office\.com|hooks\.zapier\.com)\.?$/;
const CREDENTIAL_PARAMETER = /(key|token|secret|password|passwd|pwd|signature|credentials?)$|^(sig|auth|pass|code)$/i;
/** The user of these schemes is an account's name. With any other, a user alone may be a token. */
const LOGIN_SCHEME = /^((git\+)?ssh|postgres(ql)?):$/;

/** Returns whether a URL has a password or token, or is the webhook of a known service. */
function hasCredential(text: string): boolean {
  if (!URL.canParse(text)) return /:\/\/[^/]*:.*@/.test(text);
  const { protocol, username, password, hostname, pathname, search, searchParams } = new URL(text);
  return (
    password !== "" ||
    (username !== "" && !LOGIN_SCHEME.test(protocol)) ||
    [...searchParams].some(([name, value]) => value !== "" && CREDENTIAL_PARAMETER.test(name)) ||
    (WEBHOOK_HOST.test(hostname) && `${pathname}${search}`.length > 1)
  );
}

export const containsUrlWithCredential = (text: string): boolean => (text.match(URL_IN_TEXT) ?? []).some(hasCredential);

/** Returns whether a part of a URL looks generated, unlike "gvfx-backup", "v2" or "alertmanager". */
export function looksGenerated(part: string): boolean {
  return part.split(/[^a-z0-9]+/i).some((word) => !/^([A-Za-z][a-z]{0,15}\d{0,2}|\d{0,4}|[a-z0-9]{0,3})$/.test(word));
}

/** Returns a URL's scheme, host and port, with `placeholder` for the rest, and for a generated label of the host. */
export function concealUrl(text: string, placeholder: string): string {
  if (!URL.canParse(text)) return placeholder;
  const { protocol, host } = new URL(text);
  const shown = host.replace(/[^.:]{12,}/g, (label) => (looksGenerated(label) ? placeholder : label));
  return `${protocol}//${shown}/${placeholder}`;
}

/** Conceals each URL in a text that has a credential, unless `placeholder` already replaces it. */
export function concealUrlsWithCredentials(text: string, placeholder: string): string {
  return text.replace(URL_IN_TEXT, (url) =>
    hasCredential(url.replace(`${placeholder}@`, "").replaceAll(`=${placeholder}`, "="))
      ? concealUrl(url, placeholder)
      : url,
  );
}
