/** REST market data endpoints, with the paths, parameters and field names of BingX's swap API that the app uses. */
import {
  orderBookAt,
  candlesInRange,
  FUNDING_INTERVAL_MS,
  fundingRateAt,
  indexPriceAt,
  parseCandleIntervalMs,
  lastTradeId,
  HISTORY_START_MS,
  openInterestAt,
  priceAt,
  pricePrecision,
  TRADING_SYMBOLS,
  tradeById,
} from "./market";

/** Body of a BingX response. The HTTP status is 200 even for errors, which have a non-zero `code`. */
export interface ResponseEnvelope {
  readonly code: number;
  readonly msg: string;
  readonly data?: unknown;
}

export const successEnvelope = (data: unknown): ResponseEnvelope => ({ code: 0, msg: "", data });
export const errorEnvelope = (code: number, msg: string): ResponseEnvelope => ({ code, msg });
/** Returns the error for an unknown symbol, which the app recognizes by the text "not exist". */
const unknownSymbolError = (symbol: string): ResponseEnvelope =>
  errorEnvelope(109425, `${symbol || "symbol"} not exist`);
const invalidParameterError = (what: string): ResponseEnvelope => errorEnvelope(109400, what);

type QuoteHandler = (
  symbol: string,
  params: URLSearchParams,
  nowMs: number,
  candlesFromMs?: number,
) => ResponseEnvelope;

const MAX_CANDLES = 1440;
const MAX_ROWS = 1000;
const formatNumber = (value: number): string => String(value);

function readLimitParam(params: URLSearchParams, fallback: number, max: number): number {
  const limit = Number(params.get("limit") ?? fallback);
  return Number.isInteger(limit) && limit > 0 ? Math.min(limit, max) : fallback;
}

function readTimeParam(params: URLSearchParams, name: string): number | undefined {
  const value = Number(params.get(name) ?? Number.NaN);
  return Number.isFinite(value) && value > 0 ? value : undefined;
}

const getKlines: QuoteHandler = (symbol, params, nowMs, candlesFromMs) => {
  const length = parseCandleIntervalMs(params.get("interval") ?? "");
  if (!length) return invalidParameterError(`interval "${params.get("interval") ?? ""}" is none; use for example 1m`);
  const rows = candlesInRange(
    symbol,
    length,
    {
      from: readTimeParam(params, "startTime"),
      to: readTimeParam(params, "endTime"),
      limit: readLimitParam(params, 500, MAX_CANDLES),
    },
    nowMs,
    candlesFromMs,
  );
  // The real exchange returns the newest candle first.
  return successEnvelope(
    rows.reverse().map((c) => ({
      open: formatNumber(c.open),
      close: formatNumber(c.close),
      high: formatNumber(c.high),
      low: formatNumber(c.low),
      volume: formatNumber(c.volume),
      time: c.openTime,
    })),
  );
};

const getDepth: QuoteHandler = (symbol, params, nowMs) =>
  successEnvelope({ T: nowMs, ...orderBookAt(symbol, readLimitParam(params, 20, MAX_ROWS), nowMs) });

const getTrades: QuoteHandler = (symbol, params, nowMs) => {
  const last = lastTradeId(nowMs);
  const rows = Array.from({ length: readLimitParam(params, 500, MAX_ROWS) }, (_, i) => tradeById(symbol, last - i));
  return successEnvelope(
    rows.map((t) => ({
      id: String(t.id),
      time: t.at,
      isBuyerMaker: t.isBuyerMaker,
      price: formatNumber(t.price),
      qty: formatNumber(t.quantity),
      quoteQty: formatNumber(t.price * t.quantity),
    })),
  );
};

const getFundingRates: QuoteHandler = (symbol, params, nowMs) => {
  const newest = Math.floor(Math.min(readTimeParam(params, "endTime") ?? nowMs, nowMs) / FUNDING_INTERVAL_MS);
  const oldest = Math.ceil(Math.max(readTimeParam(params, "startTime") ?? 0, HISTORY_START_MS) / FUNDING_INTERVAL_MS);
  const count = Math.min(readLimitParam(params, 100, MAX_ROWS), Math.max(0, newest - oldest + 1));
  return successEnvelope(
    Array.from({ length: count }, (_, i) => (newest - i) * FUNDING_INTERVAL_MS).map((at) => ({
      symbol,
      fundingRate: formatNumber(fundingRateAt(symbol, at)),
      fundingTime: at,
    })),
  );
};

const getTicker: QuoteHandler = (symbol, _params, nowMs) => {
  const [last, dayAgo] = [priceAt(symbol, nowMs), priceAt(symbol, nowMs - 86_400_000)];
  return successEnvelope({
    symbol,
    priceChange: formatNumber(last - dayAgo),
    priceChange24h: last - dayAgo,
    priceChangePercent: (((last - dayAgo) / dayAgo) * 100).toFixed(2),
    lastPrice: formatNumber(last),
    volume: "172800",
    time: nowMs,
  });
};

const getPremiumIndex: QuoteHandler = (symbol, _params, nowMs) =>
  successEnvelope({
    symbol,
    markPrice: formatNumber(priceAt(symbol, nowMs)),
    indexPrice: formatNumber(indexPriceAt(symbol, nowMs)),
    lastFundingRate: formatNumber(fundingRateAt(symbol, nowMs)),
    nextFundingTime: (Math.floor(nowMs / FUNDING_INTERVAL_MS) + 1) * FUNDING_INTERVAL_MS,
    time: nowMs,
  });

const getOpenInterest: QuoteHandler = (symbol, _params, nowMs) =>
  successEnvelope({ symbol, openInterest: formatNumber(openInterestAt(symbol, nowMs)), time: nowMs });

const contractDetails = (symbol: string): object => ({
  symbol,
  contractId: String(TRADING_SYMBOLS.indexOf(symbol) + 100),
  asset: symbol.split("-")[0],
  currency: "USDT",
  pricePrecision: pricePrecision(symbol),
  quantityPrecision: 3,
  tickSize: 10 ** -pricePrecision(symbol),
  stepSize: 0.001,
  minQty: 0.001,
  tradeMinQuantity: 0.001,
  tradeMinUSDT: 2,
  status: 1,
});

/** Returns one symbol's contract, or all contracts if no symbol is given. */
const getContracts: QuoteHandler = (symbol, params) =>
  successEnvelope((params.has("symbol") ? [symbol] : TRADING_SYMBOLS).map(contractDetails));

const QUOTE_HANDLERS: Readonly<Record<string, QuoteHandler>> = {
  "/openApi/swap/v3/quote/klines": getKlines,
  "/openApi/swap/v2/quote/klines": getKlines,
  "/openApi/swap/v2/quote/depth": getDepth,
  "/openApi/swap/v2/quote/trades": getTrades,
  "/openApi/swap/v2/quote/fundingRate": getFundingRates,
  "/openApi/swap/v2/quote/openInterest": getOpenInterest,
  "/openApi/swap/v2/quote/premiumIndex": getPremiumIndex,
  "/openApi/swap/v2/quote/ticker": getTicker,
  "/openApi/swap/v2/quote/contracts": getContracts,
};

/** Handles a market data request. Returns undefined if the path is not a market data endpoint. */
export function handleMarketDataRequest(
  path: string,
  params: URLSearchParams,
  nowMs: number,
  candlesFromMs?: number,
): ResponseEnvelope | undefined {
  if (!Object.hasOwn(QUOTE_HANDLERS, path))
    return path === "/openApi/swap/v2/server/time" ? successEnvelope({ serverTime: nowMs }) : undefined;
  const symbol = params.get("symbol") ?? "";
  if (!TRADING_SYMBOLS.includes(symbol) && !(path.endsWith("/contracts") && !params.has("symbol")))
    return unknownSymbolError(symbol);
  return QUOTE_HANDLERS[path](symbol, params, nowMs, candlesFromMs);
}
