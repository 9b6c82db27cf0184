/** A variant of the lab. It is not in lab.ts, so that an edited lab.ts of an earlier release still loads. */
import { lab } from "./lab";
import type { EnvironmentInput } from "./schema";

/** The lab with TradingView's browser mode. It needs the app's real backend image. */
export const labWithBrowser: EnvironmentInput = {
  ...lab,
  tuning: { ...lab.tuning, api: { ...lab.tuning.api, TRADINGVIEW_USE_BROWSER: "true" } },
};
