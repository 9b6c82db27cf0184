/** TradingView's browser mode, in which the app renders the profile page in Chromium. */

/** The secret that holds the cookies file's JSON. */
export const TRADINGVIEW_COOKIES = "TRADINGVIEW_COOKIES";

/** Returns whether a service with these settings starts a browser. A cookies file alone also selects that mode. */
export function usesBrowser(settings: Readonly<Record<string, string | undefined>>): boolean {
  return settings.TRADINGVIEW_USE_BROWSER === "true" || Boolean(settings.TRADINGVIEW_COOKIES_PATH);
}

/** Returns whether a declared job starts a browser by its own declaration. */
export function jobUsesBrowser(job: {
  readonly secrets?: readonly string[];
  readonly tuning?: Readonly<Record<string, string>>;
}): boolean {
  return usesBrowser(job.tuning ?? {}) || (job.secrets ?? []).includes(TRADINGVIEW_COOKIES);
}
