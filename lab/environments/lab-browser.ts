/** Lab variant that scrapes TradingView with Chromium. It is not in lab.ts, which an operator may have edited. */
import { lab } from "./lab";
import type { EnvironmentInput } from "../../environments/schema";

/** The lab with TradingView's browser mode. It needs the app's real backend image. */
export const labWithBrowser: EnvironmentInput = {
  ...lab,
  tuning: { ...lab.tuning, api: { ...lab.tuning.api, TRADINGVIEW_USE_BROWSER: "true" } },
};
