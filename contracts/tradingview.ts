/** TradingView's browser mode, in which the app renders the profile page in Chromium. */

/** Name of the secret that holds the JSON of TradingView's cookies file. */
export const TRADINGVIEW_COOKIES = "TRADINGVIEW_COOKIES";

/** Returns whether a service with these settings starts Chromium. TRADINGVIEW_COOKIES_PATH alone also enables it. */
export function usesBrowser(settings: Readonly<Record<string, string | undefined>>): boolean {
  return settings.TRADINGVIEW_USE_BROWSER === "true" || Boolean(settings.TRADINGVIEW_COOKIES_PATH);
}

/** Returns whether a job in `app.jobs` starts Chromium because of its own `tuning` or `secrets`. */
export function jobUsesBrowser(job: {
  readonly secrets?: readonly string[];
  readonly tuning?: Readonly<Record<string, string>>;
}): boolean {
  return usesBrowser(job.tuning ?? {}) || (job.secrets ?? []).includes(TRADINGVIEW_COOKIES);
}
