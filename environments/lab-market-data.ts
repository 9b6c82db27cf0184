/**
 * The lab with market data in Convex. It is a separate file, because an operator's edited lab.ts may lack this export.
 */
import { STORE_SWITCHES } from "../contracts/app-store";
import { lab } from "./lab";
import type { EnvironmentInput } from "./schema";

/** The lab with the platform's market data in Convex. Legacy keeps its own in Postgres, so a data move is refused. */
export const labWithMarketDataInConvex: EnvironmentInput = {
  ...lab,
  tuning: {
    ...lab.tuning,
    api: { ...lab.tuning.api, [STORE_SWITCHES.marketData]: "false" },
    worker: { ...lab.tuning.worker, [STORE_SWITCHES.marketData]: "false" },
  },
};
