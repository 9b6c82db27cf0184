/** Made-up cookies, in the form in which each tool exports them. */
export const LOGIN = "made-up-login";
/** The year 2100, in seconds. */
export const FUTURE = 4_102_444_800;
const PAST = 1_600_000_000;

const login = { name: "sessionid", value: LOGIN, domain: ".tradingview.com", path: "/", httpOnly: true, secure: true };
const theme = {
  name: "theme",
  value: "dark",
  domain: "www.tradingview.com",
  path: "/",
  httpOnly: false,
  secure: false,
};
const json = (document: unknown): string => `${JSON.stringify(document, null, 2)}\n`;

/** Returns an extension's export of the login and of a host-only session cookie, whose fields can be replaced. */
export const extensionExport = (fields: object = {}): string =>
  json([
    {
      ...login,
      expirationDate: FUTURE + 0.25,
      hostOnly: false,
      sameSite: "no_restriction",
      session: false,
      storeId: null,
    },
    { ...theme, hostOnly: true, sameSite: null, session: true, storeId: null, ...fields },
  ]);

const NETSCAPE = [
  "# Netscape HTTP Cookie File",
  "",
  `#HttpOnly_.tradingview.com\tTRUE\t/\tTRUE\t${FUTURE}\tsessionid\t${LOGIN}`,
  "www.tradingview.com\tFALSE\t/\tFALSE\t0\ttheme\tdark",
  "",
].join("\n");

/** Each holds the same two live cookies of TradingView. */
export const EXPORTS: Readonly<Record<string, string | Buffer>> = {
  "Cookie-Editor": extensionExport(),
  EditThisCookie: json([
    { ...login, expirationDate: FUTURE, hostOnly: false, sameSite: "lax", session: false, storeId: "0", id: 1 },
    { ...theme, hostOnly: true, sameSite: "unspecified", session: true, storeId: "0", id: 2 },
  ]),
  "Cookie Quick Manager": json(
    [login, theme].map(({ name, value, domain, secure, httpOnly }) => ({
      "Host raw": `http${secure ? "s" : ""}://${domain}/`,
      "Name raw": name,
      "Path raw": "/",
      "Content raw": value,
      Expires: secure ? "01-01-2100 00:00:00" : "At the end of the session",
      "Expires raw": secure ? String(FUTURE) : "0",
      "Send for raw": String(secure),
      "HTTP only raw": String(httpOnly),
      "SameSite raw": "no_restriction",
      "This domain only raw": String(!domain.startsWith(".")),
      "First Party Domain": "",
    })),
  ),
  "Playwright's storage state": json({
    cookies: [
      { ...login, expires: FUTURE, sameSite: "Lax" },
      { ...theme, expires: -1, sameSite: "Lax" },
    ],
    origins: [{ origin: "https://www.tradingview.com", localStorage: [{ name: "a", value: "b" }] }],
  }),
  Puppeteer: json([
    { ...login, expires: FUTURE, size: 22, session: false, priority: "Medium", sourceScheme: "Secure" },
    { ...theme, expires: -1, size: 9, session: true, priority: "Medium", sourceScheme: "NonSecure" },
  ]),
  "cookies.txt": NETSCAPE,
  "cookies.txt with CRLF and a BOM": `\uFEFF${NETSCAPE.replaceAll("\n", "\r\n")}`,
  "cookies.txt with spaces for tabs": NETSCAPE.replaceAll("\t", "    "),
  "cookies.txt of a whole browser": `${NETSCAPE}.bank.example\tTRUE\t/\tTRUE\t0\tlogin\ta;b\n`,
  "UTF-16": Buffer.from(`\uFEFF${extensionExport()}`, "utf16le"),
  "milliseconds, a URL and an expired cookie": json([
    { ...login, expires: FUTURE * 1000 },
    { name: "theme", value: "dark", url: "http://www.tradingview.com/chart" },
    { ...theme, name: "old", expirationDate: PAST },
  ]),
};

export const EXPIRED_LOGIN = json([{ ...login, expirationDate: PAST }, theme]);
