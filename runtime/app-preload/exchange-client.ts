/** Sends GET requests to the exchange, independently of the app's client and within the rate limit. */
import { createHmac } from "node:crypto";
import { candleCloseTime, intervalMs } from "../../contracts/candle-interval";
import { describeError } from "../shared/errors";
import { tryParseJson } from "../shared/http";
import type { Fetch } from "./lock-tracker";
import { HOUR_MS, MINUTE_MS, pause, toIso } from "./time";

/** The app's default. */
export const EXCHANGE_URL = "https://open-api.bingx.com";
export const KLINES_PATH = "/openApi/swap/v3/quote/klines";
export const FUNDING_PATH = "/openApi/swap/v2/quote/fundingRate";
/** The exchange may still add trades to a candle for this long after its close. */
export const SETTLE_MS = 5_000;

/** The strictest limit that BingX documents is one request a second for each endpoint. */
const REQUEST_INTERVAL_MS = 1_100;
const TIMEOUT_MS = 20_000;
const BANNED_CODE = 100410;
/** Length of a ban whose message gives no end. */
const DEFAULT_BAN_MS = 5 * MINUTE_MS;

/** A candle as the exchange sends it. `time` is the open time. */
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

export interface ExchangeKey {
  apiKey: string;
  secretKey: string;
}

export class ExchangeRefusal extends Error {
  constructor(
    readonly status: number,
    readonly exchangeCode: number | undefined,
    text = "",
  ) {
    super(`the exchange answered ${exchangeCode ?? `status ${status}`} ${text}`.trim());
  }
}

type Query = Record<string, string | number>;

export class ExchangeClient {
  private nextRequestAt = 0;
  private bannedUntil = 0;

  constructor(
    private readonly baseUrl: string,
    private readonly send: Fetch,
    private readonly timeoutMs = TIMEOUT_MS,
  ) {}

  /** Returns the closed candles that open in [from, to), oldest first. The span may hold at most 495. */
  async listClosedCandles(symbol: string, interval: string, from: number, to: number): Promise<ExchangeCandle[]> {
    const closedBy = Date.now() - SETTLE_MS;
    // Sources disagree on whether the ends are inclusive.
    const range = { startTime: Math.floor(from - intervalMs(interval)), endTime: Math.ceil(Math.min(to, Date.now())) };
    const rows = await this.list<ExchangeCandle>(KLINES_PATH, { symbol, interval, ...range, limit: 500 });
    if (rows.some(({ time, close }) => !Number.isInteger(time) || Number.isNaN(Number(close))))
      throw new Error("the exchange's candles have an unknown format");
    return [...new Map(rows.map((row) => [row.time, row])).values()]
      .filter(({ time }) => time >= from && time < to && candleCloseTime(time, interval) <= closedBy)
      .sort((a, b) => a.time - b.time);
  }

  /** The span may hold at most 1,000 rates. */
  listFundingRates(symbol: string, startTime: number, endTime: number): Promise<ExchangeFundingRate[]> {
    return this.list(FUNDING_PATH, { symbol, startTime, endTime, limit: 1_000 });
  }

  private async list<Row>(path: string, query: Query): Promise<Row[]> {
    const rows = (await this.get(path, query)) ?? [];
    if (!Array.isArray(rows)) throw new Error("the exchange answered without a list");
    return rows;
  }

  /**
   * Returns the answer's `data`. Sends nothing during a ban, which further requests could prolong.
   * @param key signs the request
   */
  async get(path: string, query: Query, key?: ExchangeKey): Promise<unknown> {
    if (Date.now() < this.bannedUntil) throw this.describeBan();
    await pause(Math.min(REQUEST_INTERVAL_MS, Math.max(0, this.nextRequestAt - Date.now())));
    this.nextRequestAt = Date.now() + REQUEST_INTERVAL_MS;
    const url = new URL(this.baseUrl + path);
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, String(value));
    if (key) {
      url.searchParams.set("timestamp", String(Date.now()));
      url.searchParams.sort();
      url.searchParams.set("signature", createHmac("sha256", key.secretKey).update(url.search.slice(1)).digest("hex"));
    }
    // A redirect would take the key to another host.
    const init: RequestInit = key ? { headers: { "X-BX-APIKEY": key.apiKey }, redirect: "manual" } : {};
    const { status, text } = await this.request(url, init);
    const body = tryParseJson<{ code?: number; msg?: string; data?: unknown }>(text);
    if (body?.code === 0) return body.data;
    if (body?.code !== BANNED_CODE && ![418, 429].includes(status))
      throw new ExchangeRefusal(status, body?.code, body?.msg);
    const end = Number(/\b\d{13}\b/.exec(body?.msg ?? "")?.[0] ?? Date.now() + DEFAULT_BAN_MS);
    this.bannedUntil = Math.min(Math.max(end, Date.now() + MINUTE_MS), Date.now() + HOUR_MS);
    throw this.describeBan();
  }

  private async request(url: URL, init: RequestInit): Promise<{ status: number; text: string }> {
    try {
      const response = await this.send(url, { ...init, signal: AbortSignal.timeout(this.timeoutMs) });
      return { status: response.status, text: await response.text() };
    } catch (cause) {
      throw new Error(`the exchange is unreachable: ${describeError(cause)}`, { cause });
    }
  }

  private describeBan(): Error {
    return new Error(`the exchange has banned this address for too many requests, until ${toIso(this.bannedUntil)}`);
  }
}
