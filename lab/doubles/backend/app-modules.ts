/** Exports the doubles of the app's functions. bundle.json puts this file at the path of each of the app's modules. */
import { createAppFunctionDoubles } from "./app-functions";
import { openBackendSql, openBackendStore } from "./open-store";
import { readBackendSettings } from "./settings";

const settings = readBackendSettings("worker", process.env);

export const {
  backfillBingxCandleWindow,
  getIngestionConfig,
  getTimescaleSql,
  listBingxCandles,
  listBingxFundingRates,
  listOpenDataGapEvents,
  parseBingxWsMessage,
  resolveDataGapEvent,
  runBingxMarketDataIngest,
  shouldRunIngestion,
  toBingxSymbol,
  upsertBingxFundingRates,
} = createAppFunctionDoubles(settings, openBackendStore(settings), () => openBackendSql(settings));
