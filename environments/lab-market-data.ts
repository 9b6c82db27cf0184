/**
 * The lab with market data in Convex. It is a separate file, because an operator's edited lab.ts may lack this export.
 */
import { STORE_SWITCHES } from "../contracts/app-store";
import { lab } from "./lab";
import type { EnvironmentInput } from "./schema";

/** Lab variant that stores market data in Convex. The legacy host uses Postgres, so `gvfx data move` refuses to run. */
export const labWithMarketDataInConvex: EnvironmentInput = {
  ...lab,
  tuning: {
    ...lab.tuning,
    api: { ...lab.tuning.api, [STORE_SWITCHES.marketData]: "false" },
    worker: { ...lab.tuning.worker, [STORE_SWITCHES.marketData]: "false" },
  },
};
