/** Finds settings that need a file which the image lacks. The app would carry on without it, and report nothing. */
import { existsSync } from "node:fs";
import { usesBrowser } from "../../contracts/tradingview";

/** The paths at which the app looks for a browser. */
const BROWSERS = ["chromium", "chromium-browser", "google-chrome"].map((name) => `/usr/bin/${name}`);
const FILE_SETTINGS = ["NEWS_FEED_PATH", "TRADINGVIEW_PLAYWRIGHT_EXECUTABLE_PATH"];

/** Returns a message for each setting whose file is missing, by environment variable. */
export function findSettingsWithMissingFiles(
  env: Readonly<Record<string, string | undefined>>,
  exists: (path: string) => boolean = existsSync,
): Record<string, string> {
  const problems: Record<string, string> = {};
  for (const key of FILE_SETTINGS)
    if (env[key] && !exists(env[key]))
      problems[key] =
        `${key} names ${env[key]}, which the backend image lacks. Fix: remove it from the tuning section of the environment file`;
  if (usesBrowser(env) && !env.TRADINGVIEW_PLAYWRIGHT_EXECUTABLE_PATH && !BROWSERS.some((path) => exists(path)))
    problems.TRADINGVIEW_USE_BROWSER =
      "TRADINGVIEW_USE_BROWSER is set, but the backend image has no browser, so most TradingView trade ideas are not ingested. " +
      "Fix: run gvfx release, which builds one with Chromium";
  return problems;
}
