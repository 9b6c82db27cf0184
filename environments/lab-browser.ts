/** The lab with a browser. It is a separate file, because an operator's edited lab.ts may lack this export. */
import { lab } from "./lab";
import type { EnvironmentInput } from "./schema";

/** The lab with TradingView's browser mode. It needs the app's real backend image. */
export const labWithBrowser: EnvironmentInput = {
  ...lab,
  tuning: { ...lab.tuning, api: { ...lab.tuning.api, TRADINGVIEW_USE_BROWSER: "true" } },
};
