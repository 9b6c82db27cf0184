/** Reads the cookies of a file that a browser extension, curl, Playwright or Puppeteer has exported. */
import { isRecord, parseJson } from "../../command/json";

export interface ExportedCookie {
  /** The cookie's position in the exported file, such as "cookie 3" or "line 5". */
  readonly place: string;
  /** The unvalidated fields, named as in Chrome's extension API. Undefined if the entry is not a cookie. */
  readonly fields: Readonly<Record<string, unknown>> | undefined;
}

/** Returns the entries of a JSON or Netscape cookies file, or undefined if the text is neither. */
export function readExportedCookies(text: string): ExportedCookie[] | undefined {
  const list = listJsonCookies(parseJson(text));
  if (!list) return readNetscapeCookies(text);
  return list.map((entry, index) => ({
    place: `cookie ${index + 1}`,
    fields: !isRecord(entry) ? undefined : "Name raw" in entry ? renameQuickManagerFields(entry) : entry,
  }));
}

/** Returns the cookies in a JSON export: an array, or an object with `cookies`, like Playwright's storage state. */
export function listJsonCookies(json: unknown): unknown[] | undefined {
  const list = isRecord(json) ? json.cookies : json;
  return Array.isArray(list) ? list : undefined;
}

/**
 * Converts a cookie exported by Firefox's Cookie Quick Manager to Chrome's field names. That extension writes the host
 * as a URL, such as `https://.example.com/`.
 */
function renameQuickManagerFields(entry: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const host = entry["Host raw"];
  return {
    name: entry["Name raw"],
    value: entry["Content raw"],
    domain: typeof host === "string" ? host.replace(/^\w+:\/\/|\/.*/g, "") : host,
    hostOnly: entry["This domain only raw"],
    path: entry["Path raw"],
    expirationDate: entry["Expires raw"],
    secure: entry["Send for raw"],
    httpOnly: entry["HTTP only raw"],
    sameSite: entry["SameSite raw"],
  };
}

function readNetscapeCookies(text: string): ExportedCookie[] | undefined {
  const entries = text.split(/\r\n?|\n/).flatMap((line, index): ExportedCookie[] => {
    if (/^\s*(#(?!HttpOnly_)|$)/i.test(line)) return [];
    return [{ place: `line ${index + 1}`, fields: parseNetscapeLine(line.trim()) }];
  });
  return entries.some(({ fields }) => fields) ? entries : undefined;
}

/** Parses a cookies.txt line. Accepts spaces for tabs, and a missing last tab, because editors may alter them. */
function parseNetscapeLine(line: string): ExportedCookie["fields"] {
  const separator = line.includes("\t") ? "\t" : " ";
  const [host, subdomains, path, secure, expires, name, ...value] = line.split(separator === " " ? / +/ : separator);
  if (name === undefined || !/^(TRUE|FALSE)$/i.test(subdomains)) return undefined;
  const domain = host.replace(/^#HttpOnly_/i, "");
  const hostOnly = /FALSE/i.test(subdomains);
  return { name, value: value.join(separator), domain, hostOnly, path, expires, secure, httpOnly: domain !== host };
}
