/** Calls the exchange double's market side in this process, at a chosen time. */
import { ExchangeDouble } from "../../../../lab/doubles/exchange/app";
import type { ExchangeBehavior } from "../../../../lab/doubles/exchange/behavior";
import { StreamSession } from "../../../../lab/doubles/exchange/stream-session";

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
/** A Thursday. */
export const NOW = Date.parse("2026-03-05T13:34:56.789Z");
/** Open time of the current 1m candle. */
export const OPEN = Date.parse("2026-03-05T13:34:00Z");
/** Matches a number that is sent as a string. */
export const DECIMAL: unknown = expect.stringMatching(/^-?\d+\.\d+$/);

export type Row = Record<string, unknown>;
export type Query = Record<string, string | number | undefined>;

export interface Kline {
  readonly time: number;
  readonly open: string;
  readonly high: string;
  readonly low: string;
  readonly close: string;
  readonly volume: string;
}

export class MarketClient {
  readonly exchange = new ExchangeDouble(() => []);
  now = NOW;
  address = "10.0.0.9";

  constructor(behavior: Partial<ExchangeBehavior> = {}) {
    this.exchange.configure(behavior);
  }

  send(method: string, path: string, body?: string): Promise<Response> {
    return this.exchange.handle(new Request(`http://exchange.test${path}`, { method, body }), this.address, this.now);
  }

  /** Requests a quote endpoint, by default for BTC-USDT. */
  async quote<Data = Row>(name: string, query: Query = {}): Promise<{ code: number; msg: string; data: Data }> {
    const params = Object.entries({ symbol: "BTC-USDT", ...query })
      .filter(([, value]) => value !== undefined)
      .map(([key, value]) => `${key}=${value}`);
    const response = await this.send(
      "GET",
      `/openApi/swap/v${name === "klines" ? 3 : 2}/quote/${name}?${params.join("&")}`,
    );
    expect(response.status).toBe(200);
    return (await response.json()) as { code: number; msg: string; data: Data };
  }

  async klines(query: Query = {}): Promise<Kline[]> {
    return (await this.quote<Kline[]>("klines", { interval: "1m", ...query })).data;
  }

  async openTimes(query: Query = {}): Promise<number[]> {
    return (await this.klines(query)).map(({ time }) => time);
  }

  connect(): StreamClient {
    return new StreamClient(this);
  }
}

export interface Frame<Data> {
  readonly code: number;
  readonly dataType: string;
  readonly data: Data;
}

export class StreamClient {
  readonly session: StreamSession;
  private readonly received: string[] = [];

  constructor(private readonly clock: MarketClient) {
    this.session = new StreamSession(clock.exchange, (text) => this.received.push(text), clock.now);
  }

  /** Sends a message, and returns the replies. */
  say(text: string): unknown[] {
    this.session.receive(text, this.clock.now);
    return this.received.splice(0).map((reply): unknown => JSON.parse(reply));
  }

  subscribe(dataType: string, reqType = "sub"): unknown {
    return this.say(JSON.stringify({ id: "7", reqType, dataType }))[0];
  }

  /** Advances the clock in one step, and returns what was sent. */
  step(ms: number): string[] {
    this.session.publish((this.clock.now += ms));
    return this.received.splice(0);
  }

  /** Like `step`, but parses the frames and leaves out pings. */
  frames<Data = Row[]>(ms: number): Frame<Data>[] {
    return this.step(ms).flatMap((text) => (text === "Ping" ? [] : [JSON.parse(text) as Frame<Data>]));
  }
}
