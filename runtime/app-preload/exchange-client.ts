/** Sends GET requests to the exchange, independently of the app's client and within the rate limit. */
import { createHmac } from "node:crypto";
import { candleCloseTime, intervalMs } from "../../contracts/candle-interval";
import { describeError } from "../shared/errors";
import type { ExchangeRefusal } from "../shared/exchange-faults";
import { ExchangeCircuitBreaker, type ExchangeReply } from "./exchange-gate";
import type { Fetch } from "./lock-tracker";
import { sleepUnref } from "./time";

/** Base URL of BingX's API, the same as the app's default. */
export const EXCHANGE_URL = "https://open-api.bingx.com";
export const KLINES_PATH = "/openApi/swap/v3/quote/klines";
export const FUNDING_PATH = "/openApi/swap/v2/quote/fundingRate";
/** The exchange may still add trades to a candle for this long after its close. */
export const CANDLE_FINALIZATION_DELAY_MS = 5_000;

/** The strictest limit that BingX documents is one request a second for each endpoint. */
const REQUEST_INTERVAL_MS = 1_100;
const TIMEOUT_MS = 20_000;

/** A candle as the exchange sends it, whose values may be impossible (plausibility.ts). `time` is the open time. */
export interface ExchangeCandle {
  time: number;
  open: string;
  high: string;
  low: string;
  close: string;
  volume: string;
}

export interface ExchangeFundingRate {
  fundingTime: number;
  fundingRate: string;
}

export interface ExchangeApiCredentials {
  apiKey: string;
  secretKey: string;
}

export class ExchangeError extends Error {
  constructor(
    readonly refusal: ExchangeRefusal,
    options?: ErrorOptions,
  ) {
    super(refusal.message, options);
  }
}

/** Formats an error, prefixed with the series' name unless it is a ban or an outage, which affects every series. */
export function describeSeriesError(name: string, error: unknown): string {
  const isGeneral = error instanceof ExchangeError && ["ban", "outage"].includes(error.refusal.kind);
  return isGeneral ? error.message : `${name}: ${describeError(error)}`;
}

type Query = Record<string, string | number>;

export class ExchangeClient {
  private nextRequestAt = 0;

  constructor(
    private readonly baseUrl: string,
    private readonly send: Fetch,
    private readonly gate = new ExchangeCircuitBreaker(),
    private readonly timeoutMs = TIMEOUT_MS,
  ) {}

  /** Returns the closed candles that open in [from, to), oldest first. The range may hold at most 495 candles. */
  async listClosedCandles(symbol: string, interval: string, from: number, to: number): Promise<ExchangeCandle[]> {
    const closedBy = Date.now() - CANDLE_FINALIZATION_DELAY_MS;
    // Start one candle early, because descriptions of BingX's API disagree on whether time bounds are inclusive.
    const range = { startTime: Math.floor(from - intervalMs(interval)), endTime: Math.ceil(Math.min(to, Date.now())) };
    const rows = await this.list<ExchangeCandle>(KLINES_PATH, { symbol, interval, ...range, limit: 500 });
    const hasPrices = rows.length === 0 || rows.some(({ close }) => !Number.isNaN(Number(close)));
    if (!hasPrices || rows.some(({ time }) => !Number.isInteger(time)))
      throw new Error("the exchange's candles have an unknown format");
    return [...new Map(rows.map((row) => [row.time, row])).values()]
      .filter(({ time }) => time >= from && time < to && candleCloseTime(time, interval) <= closedBy)
      .sort((a, b) => a.time - b.time);
  }

  /** Returns a symbol's funding rates in a time range, which may hold at most 1,000 of them. */
  listFundingRates(symbol: string, startTime: number, endTime: number): Promise<ExchangeFundingRate[]> {
    return this.list(FUNDING_PATH, { symbol, startTime, endTime, limit: 1_000 });
  }

  private async list<Row>(path: string, query: Query): Promise<Row[]> {
    const rows = (await this.get(path, query)) ?? [];
    if (!Array.isArray(rows)) throw new Error("the data in the exchange's response is not an array");
    return rows;
  }

  /** Sends a GET request, and returns the response's `data`. @param key signs the request @throws ExchangeError */
  async get(path: string, query: Query, key?: ExchangeApiCredentials): Promise<unknown> {
    const url = new URL(this.baseUrl + path);
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, String(value));
    const { text, refusal } = this.gate.withhold(url) ?? (await this.request(url, key));
    if (refusal) throw new ExchangeError(refusal);
    return JSON.parse(text).data;
  }

  private async request(url: URL, key?: ExchangeApiCredentials): Promise<ExchangeReply> {
    await sleepUnref(Math.min(REQUEST_INTERVAL_MS, Math.max(0, this.nextRequestAt - Date.now())));
    this.nextRequestAt = Date.now() + REQUEST_INTERVAL_MS;
    if (key) {
      url.searchParams.set("timestamp", String(Date.now()));
      url.searchParams.sort();
      url.searchParams.set("signature", createHmac("sha256", key.secretKey).update(url.search.slice(1)).digest("hex"));
    }
    // Do not follow redirects, which could send the API key to another host.
    const init: RequestInit = key ? { headers: { "X-BX-APIKEY": key.apiKey }, redirect: "manual" } : {};
    const send = async (): Promise<ExchangeReply> => {
      const response = await this.send(url, { ...init, signal: AbortSignal.timeout(this.timeoutMs) });
      return { status: response.status, text: await response.text(), retryAfter: response.headers.get("retry-after") };
    };
    // Check the circuit breaker again: the exchange may have banned this IP address during the rate-limit pause.
    return (
      this.gate.withhold(url) ??
      this.gate.observe(url, send).catch((cause: unknown) => {
        const message = `the exchange is unreachable: ${describeError(cause)}`;
        throw new ExchangeError({ kind: "outage", message }, { cause });
      })
    );
  }
}
