/** Reads candles and funding rates from the exchange, independently of the app's parser and within the rate limit. */
import { candleCloseTime, intervalMs } from "../../contracts/candle-interval";
import { describeError } from "../shared/errors";
import { tryParseJson } from "../shared/http";
import type { Fetch } from "./lock-tracker";
import { HOUR_MS, MINUTE_MS, pause, toIso } from "./time";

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

export class ExchangeClient {
  private nextRequestAt = 0;
  private bannedUntil = 0;

  constructor(
    private readonly baseUrl: string,
    private readonly send: Fetch,
  ) {}

  /** Returns the closed candles that open in [from, to), oldest first. The span may hold at most 495. */
  async listClosedCandles(symbol: string, interval: string, from: number, to: number): Promise<ExchangeCandle[]> {
    const closedBy = Date.now() - SETTLE_MS;
    // Sources disagree on whether the ends are inclusive.
    const range = { startTime: Math.floor(from - intervalMs(interval)), endTime: Math.ceil(Math.min(to, Date.now())) };
    const rows = await this.get<ExchangeCandle>(KLINES_PATH, { symbol, interval, ...range, limit: 500 });
    if (rows.some(({ time, close }) => !Number.isInteger(time) || Number.isNaN(Number(close))))
      throw new Error("the exchange's candles have an unknown format");
    return [...new Map(rows.map((row) => [row.time, row])).values()]
      .filter(({ time }) => time >= from && time < to && candleCloseTime(time, interval) <= closedBy)
      .sort((a, b) => a.time - b.time);
  }

  /** The span may hold at most 1,000 rates. */
  listFundingRates(symbol: string, startTime: number, endTime: number): Promise<ExchangeFundingRate[]> {
    return this.get(FUNDING_PATH, { symbol, startTime, endTime, limit: 1_000 });
  }

  /** Sends nothing during a ban, which further requests could prolong. */
  private async get<Row>(path: string, query: Record<string, string | number>): Promise<Row[]> {
    if (Date.now() < this.bannedUntil) throw this.describeBan();
    await pause(Math.min(REQUEST_INTERVAL_MS, Math.max(0, this.nextRequestAt - Date.now())));
    this.nextRequestAt = Date.now() + REQUEST_INTERVAL_MS;
    const url = new URL(this.baseUrl + path);
    for (const [key, value] of Object.entries(query)) url.searchParams.set(key, String(value));
    const { status, text } = await this.request(url);
    const body = tryParseJson<{ code?: number; msg?: string; data?: Row[] | null }>(text);
    if (body?.code === 0 && Array.isArray(body.data ?? [])) return body.data ?? [];
    if (body?.code !== BANNED_CODE && ![418, 429].includes(status))
      throw new Error(`the exchange answered ${body?.code ?? `status ${status}`} ${body?.msg ?? ""}`.trim());
    const end = Number(/\b\d{13}\b/.exec(body?.msg ?? "")?.[0] ?? Date.now() + DEFAULT_BAN_MS);
    this.bannedUntil = Math.min(Math.max(end, Date.now() + MINUTE_MS), Date.now() + HOUR_MS);
    throw this.describeBan();
  }

  private async request(url: URL): Promise<{ status: number; text: string }> {
    try {
      const response = await this.send(url, { signal: AbortSignal.timeout(TIMEOUT_MS) });
      return { status: response.status, text: await response.text() };
    } catch (cause) {
      throw new Error(`the exchange is unreachable: ${describeError(cause)}`, { cause });
    }
  }

  private describeBan(): Error {
    return new Error(`the exchange has banned this address for too many requests, until ${toIso(this.bannedUntil)}`);
  }
}
