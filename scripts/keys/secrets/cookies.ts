/**
 * Converts an exported cookies file to the JSON that the app passes to Playwright. One invalid cookie makes Playwright
 * reject them all. Errors identify a cookie by position, because a misparsed name could contain part of a secret.
 */
import { isIP } from "node:net";
import { z } from "zod";
import { ProblemError } from "../../../contracts/problem";
import { TRADINGVIEW_COOKIES } from "../../../contracts/tradingview";
import { isRecord, parseJson } from "../../command/json";
import { listJsonCookies, readExportedCookies, type ExportedCookie } from "./cookie-formats";

type SameSite = "Strict" | "Lax" | "None";

interface PlaywrightCookie {
  readonly name: string;
  readonly value: string;
  /** The cookie's domain. With a leading dot, the cookie is also sent to subdomains. */
  readonly domain: string;
  readonly path: string;
  /** Expiry as Unix time in seconds. Undefined for a session cookie. */
  readonly expires?: number;
  readonly httpOnly?: true;
  readonly secure?: true;
  readonly sameSite?: SameSite;
  readonly partitionKey?: string;
  readonly _crHasCrossSiteAncestor?: boolean;
}

const LOGIN_COOKIE = "sessionid";
const HOST_NAME = /^\.?[\w-]+(\.[\w-]+)*$/;
const TRADINGVIEW_DOMAIN = /(^|\.)tradingview\.com$/i;
/**
 * The latest cookie expiry that Playwright accepts, in epoch seconds (year 9999). A larger value in a cookies file is
 * assumed to be in milliseconds.
 */
const MAX_EXPIRY_SECONDS = 253_402_300_799;
/** Chromium's size limit for a cookie's name and value combined. */
const MAX_COOKIE_BYTES = 4096;
/** Cookie name prefixes for which Chromium requires certain attributes, such as Secure for `__Secure-`. */
const SECURE_PREFIX = /^__(Secure|Host|Http)-/i;
const HOST_PREFIX = /^__Host-/i;
const HTTP_PREFIX = /^__(Host-)?Http-/i;
const MAX_LISTED_PROBLEMS = 10;
const SAME_SITE: Readonly<Record<string, SameSite | undefined>> = {
  strict: "Strict",
  lax: "Lax",
  none: "None",
  no_restriction: "None",
  unspecified: undefined,
  unset: undefined,
  "": undefined,
};

const flag = z.union([z.boolean(), z.stringbool()]).nullish();
/** Schema of a cookie's expiry: Unix time in seconds or milliseconds. Zero or less means a session cookie. */
const expiry = z
  .union([
    z.number(),
    z
      .string()
      .regex(/^(-?\d+(\.\d+)?)?$/)
      .transform(Number),
    z
      .string()
      .regex(/^session$/i)
      .transform(() => 0),
    z.iso.datetime({ offset: true }).transform((date) => Date.parse(date) / 1000),
  ])
  .nullish();

const exportedCookieSchema = z.object({
  name: z
    .string()
    .trim()
    .regex(/^[^;=\p{Cc}\uFFFD]*$/u),
  value: z
    .string()
    .trim()
    .regex(/^[^;\p{Cc}\uFFFD]*$/u),
  domain: z
    .string()
    .trim()
    .toLowerCase()
    .refine((host) => host === "" || HOST_NAME.test(host))
    .nullish(),
  url: z.url({ protocol: /^https?$/ }).nullish(),
  path: z
    .string()
    .trim()
    .regex(/^(\/[!-:<-~]{0,1023})?$/)
    .nullish(),
  hostOnly: flag,
  httpOnly: flag,
  secure: flag,
  session: flag,
  expires: expiry,
  expirationDate: expiry,
  expiry,
  sameSite: z
    .string()
    .toLowerCase()
    .pipe(z.enum(Object.keys(SAME_SITE)))
    .nullish(),
  partitionKey: z
    .preprocess(
      (key) => (typeof key === "string" ? { topLevelSite: key } : (key ?? {})),
      z.object({ topLevelSite: z.string().nullish(), sourceOrigin: z.string().nullish(), hasCrossSiteAncestor: flag }),
    )
    .optional(),
  _crHasCrossSiteAncestor: flag,
});

/**
 * Returns a file's unexpired cookies as compact JSON. Drops local storage, because a Nomad variable holds only 64 KiB.
 * If the file has TradingView cookies, drops those of other sites, so that unrelated logins are not stored.
 */
export function convertCookiesFileToJson(file: string, nowMs: number = Date.now()): string {
  const text = file.replace(/^\uFEFF+/, "");
  const entries = readExportedCookies(text);
  if (!entries)
    throw createRefusal("cookies-invalid", {}, "is neither JSON with a list of cookies nor a Netscape cookies.txt");
  const results = dropOtherSites(entries).map(({ place, fields }) => ({ place, result: convertCookie(fields) }));
  const problems = results.flatMap(({ place, result }) => (typeof result === "string" ? [`${place}: ${result}`] : []));
  if (problems.length > 0) {
    const listed =
      problems.slice(0, MAX_LISTED_PROBLEMS).join("; ") + (problems.length > MAX_LISTED_PROBLEMS ? "; ..." : "");
    throw createRefusal("cookies-invalid", { problems }, `has entries that a browser does not accept (${listed})`);
  }
  const all = results.flatMap(({ result }) => (typeof result === "string" ? [] : [result]));
  if (isLoginExpired(all, nowMs)) throw createRefusal("cookies-expired", {}, "holds a login that has expired");
  const cookies = all.filter((cookie) => isLive(cookie, nowMs));
  return JSON.stringify(isRecord(parseJson(text)) ? { cookies } : cookies);
}

/**
 * Returns why the app cannot log in to TradingView with the stored cookies, or undefined if it can. They may have
 * expired, or an earlier release or a recovery kit may have stored them in an unconverted export format.
 */
export function findStoredCookiesProblem(stored: string | undefined, nowMs: number = Date.now()): string | undefined {
  if (stored === undefined) return undefined;
  const cookies = listJsonCookies(parseJson(stored))?.map((entry) =>
    isAcceptedAsStored(entry) ? convertCookie(entry) : "",
  );
  if (!cookies?.every((cookie) => typeof cookie !== "string"))
    return "is in a form that the app's browser rejects, so every sync fails";
  return isLoginExpired(cookies, nowMs) ? "has expired, so the app is logged out of TradingView" : undefined;
}

const playwrightFieldsSchema = z
  .object({
    name: z.string(),
    url: z.string().optional(),
    domain: z.string().optional(),
    path: z.string().optional(),
    expires: z.union([z.literal(-1), z.number().min(0).max(MAX_EXPIRY_SECONDS)]).optional(),
    httpOnly: z.boolean().optional(),
    secure: z.boolean().optional(),
    sameSite: z.enum(["Strict", "Lax", "None"]).optional(),
    partitionKey: z.string().optional(),
  })
  .refine(({ url, domain, path }) => (url ? !domain && !path : domain && path))
  .refine(({ name, url, secure }) => url || secure || !SECURE_PREFIX.test(name))
  .refine(({ name, url, domain, path }) => url || !HOST_PREFIX.test(name) || (path === "/" && domain?.[0] !== "."));

function isAcceptedAsStored(entry: unknown): entry is Record<string, unknown> {
  return playwrightFieldsSchema.safeParse(entry).success;
}

/** Converts an exported cookie to Playwright's format. Returns an error message if the cookie is invalid. */
function convertCookie(fields: unknown): PlaywrightCookie | string {
  if (fields === undefined) return "not a cookie";
  const { data, error } = exportedCookieSchema.safeParse(fields);
  if (!data) return `invalid ${[...new Set(error.issues.map(({ path }) => String(path[0])))].join(", ")}`;
  const { name, value } = data;
  const url = data.url && !data.domain ? new URL(data.url) : undefined;
  const domain = data.domain || url?.hostname;
  if (!domain) return "no domain";
  if (name === "" && (value === "" || value.includes("=") || SECURE_PREFIX.test(value))) return "no name";
  if (Buffer.byteLength(name + value) > MAX_COOKIE_BYTES) return `longer than ${MAX_COOKIE_BYTES} bytes`;
  const host = domain.replace(/^\./, "");
  const isHostOnly = HOST_PREFIX.test(name) || isIP(host) !== 0 || (data.hostOnly ?? host === domain);
  const secure = data.secure || url?.protocol === "https:" || SECURE_PREFIX.test(name);
  const time = data.session ? 0 : (data.expires ?? data.expirationDate ?? data.expiry ?? 0);
  const sameSite = SAME_SITE[data.sameSite ?? ""];
  const partition = data.partitionKey ?? {};
  const site = partition.topLevelSite ?? partition.sourceOrigin ?? "";
  return {
    name,
    value,
    domain: isHostOnly ? host : `.${host}`,
    path: HOST_PREFIX.test(name) ? "/" : data.path || (url?.pathname.replace(/[^/]*$/, "") ?? "/"),
    ...(time > 0 && { expires: time > MAX_EXPIRY_SECONDS ? Math.min(time / 1000, MAX_EXPIRY_SECONDS) : time }),
    ...((data.httpOnly || HTTP_PREFIX.test(name)) && { httpOnly: true }),
    ...(secure && { secure: true }),
    // Omit SameSite=None from a cookie that is not Secure, because Chromium rejects that combination. Firefox exports
    // an unset SameSite as None.
    ...(sameSite && (secure || sameSite !== "None") && { sameSite }),
    ...(secure &&
      /^https?:\/\/[\w.-]+$/.test(site) && {
        partitionKey: site,
        _crHasCrossSiteAncestor: partition.hasCrossSiteAncestor ?? data._crHasCrossSiteAncestor ?? undefined,
      }),
  };
}

/** Keeps only TradingView cookies. If there are none, keeps all: TRADINGVIEW_PROFILE_URL may name another site. */
function dropOtherSites(entries: readonly ExportedCookie[]): readonly ExportedCookie[] {
  const hosts = entries.map(({ fields: { domain, url } = {} }) => {
    if (typeof domain === "string" && HOST_NAME.test(domain)) return domain;
    return typeof url === "string" && URL.canParse(url) ? new URL(url).hostname : "";
  });
  if (!hosts.some((host) => TRADINGVIEW_DOMAIN.test(host))) return entries;
  // Keep a cookie without a valid host, so that validation reports it.
  return entries.filter((_, index) => hosts[index] === "" || TRADINGVIEW_DOMAIN.test(hosts[index]));
}

function isLive({ expires = Infinity }: PlaywrightCookie, nowMs: number): boolean {
  return expires * 1000 > nowMs;
}

/** Returns whether the `sessionid` cookie has expired or, if there is none, whether all cookies have. */
function isLoginExpired(cookies: readonly PlaywrightCookie[], nowMs: number): boolean {
  const logins = cookies.filter(({ name }) => name === LOGIN_COOKIE);
  return cookies.length > 0 && !(logins.length > 0 ? logins : cookies).some((cookie) => isLive(cookie, nowMs));
}

function createRefusal(id: string, data: Readonly<Record<string, unknown>>, what: string): ProblemError {
  return new ProblemError(
    id,
    data,
    `the value of ${TRADINGVIEW_COOKIES} ${what}, so the app could not log in to TradingView. It was not stored.\n` +
      "Fix: log in, export the site's cookies as unencrypted JSON or cookies.txt, and run: " +
      `gvfx secrets put ${TRADINGVIEW_COOKIES} --file FILE`,
  );
}
