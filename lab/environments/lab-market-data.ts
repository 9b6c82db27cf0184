/**
 * The lab with market data in Convex. It is a separate file, because an operator's edited lab.ts may lack this export.
 */
import { POSTGRES_STORAGE_FLAGS } from "../../contracts/app-store";
import { lab } from "./lab";
import type { EnvironmentInput } from "../../environments/schema";

/** Lab variant that stores market data in Convex. The legacy host uses Postgres, so `gvfx data move` refuses to run. */
export const labWithMarketDataInConvex: EnvironmentInput = {
  ...lab,
  tuning: {
    ...lab.tuning,
    api: { ...lab.tuning.api, [POSTGRES_STORAGE_FLAGS.marketData]: "false" },
    worker: { ...lab.tuning.worker, [POSTGRES_STORAGE_FLAGS.marketData]: "false" },
  },
};
