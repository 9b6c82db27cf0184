/** An in-memory double of the app's functions, and a connection to the exchange's double, for a fake clock. */
import { install, type Clock } from "@sinonjs/fake-timers";
import { ExchangeDouble } from "../../../lab/doubles/exchange/app";
import type {
  AppMarketDataFunctions,
  StoredCandle,
  StoredFundingRate,
} from "../../../runtime/app-preload/app-functions";
import { ExchangeClient, KLINES_PATH, type ExchangeCandle } from "../../../runtime/app-preload/exchange-client";
import type { Fetch } from "../../../runtime/app-preload/lock-tracker";

export const EXCHANGE_URL = "http://exchange.invalid";
const iso = (ms: number) => new Date(ms).toISOString();

function select<Row>(rows: Map<number, Row>, { start, end, limit }: { start?: string; end?: string; limit?: number }) {
  const [from, to] = [start ? Date.parse(start) : 0, end ? Date.parse(end) : Infinity];
  const times = [...rows.keys()].filter((time) => time >= from && time <= to).sort((a, b) => a - b);
  return times.slice(0, limit).map((time) => rows.get(time)!);
}

/** @param writtenAt @default long after the candle's close */
export function toRow(
  { time, open, high, low, close, volume }: ExchangeCandle,
  source: string,
  writtenAt = 4e12,
): StoredCandle {
  const values = { open: +open, high: +high, low: +low, close: +close, volume: +volume };
  return { open_time: iso(time), ...values, source, updated_at: iso(writtenAt) };
}

export function createMarket() {
  const exchange = new ExchangeDouble(() => []);
  const requests: { at: number; url: URL }[] = [];
  const send: Fetch = (input) => {
    requests.push({ at: Date.now(), url: new URL(String(input)) });
    return exchange.handle(new Request(String(input)), "127.0.0.1", Date.now());
  };
  const tables = new Map<string, Map<number, StoredCandle>>();
  const rates = new Map<number, StoredFundingRate>();
  const candles = (pair: string, interval: string) =>
    tables.get(pair + interval) ?? tables.set(pair + interval, new Map()).get(pair + interval)!;
  const app: AppMarketDataFunctions = {
    toBingxSymbol: (pair) => pair,
    listBingxCandles: async (filter) => select(candles(filter.pair, filter.interval), filter),
    listBingxFundingRates: async (filter) => select(rates, filter).filter(({ pair }) => pair === filter.pair),
    upsertBingxFundingRates: async (rows) => rows.forEach((row) => rates.set(Date.parse(row.funding_time), row)),
    getIngestionConfig: async () => null,
    shouldRunIngestion: async () => ({ allowed: true }),
    runBingxMarketDataIngest: async () => [],
    async backfillBingxCandleWindow({ pair, interval, fetcher }) {
      const { data } = (await (await fetcher()).json()) as { data: ExchangeCandle[] };
      for (const candle of data) candles(pair, interval).set(candle.time, toRow(candle, "bingx_rest", Date.now()));
    },
    getTimescaleSql: () => ({ unsafe: async () => [] }),
    listOpenDataGapEvents: async () => [],
    resolveDataGapEvent: async () => undefined,
  };
  /** Returns the exchange's newest candles, oldest first. The last one is forming. */
  async function serve(symbol: string, interval: string, limit: number): Promise<ExchangeCandle[]> {
    const url = `${EXCHANGE_URL}${KLINES_PATH}?symbol=${symbol}&interval=${interval}&limit=${limit}`;
    const response = await exchange.handle(new Request(url), "127.0.0.2", Date.now());
    return ((await response.json()) as { data: ExchangeCandle[] }).data.reverse();
  }
  /** Stores the newest closed candles as the faulty stream does. */
  async function storeShifted(pair: string, interval: string, count: number) {
    const served = await serve(pair, interval, count + 1);
    for (const [at, { time }] of served.slice(0, -1).entries())
      candles(pair, interval).set(time, toRow({ ...served[at + 1], time }, "bingx_ws"));
    return served.slice(0, -1);
  }
  const createClient = () => new ExchangeClient(EXCHANGE_URL, send);
  return { exchange, requests, send, app, candles, rates, serve, storeShifted, createClient };
}

export let clock: Clock;

/** Advances the fake clock until `work` has settled. */
export async function finish<Value>(work: Promise<Value>): Promise<Value> {
  const state = { isDone: false };
  void work.catch(() => undefined).then(() => (state.isDone = true));
  for (let turn = 0; turn < 100_000; turn++) {
    await new Promise(setImmediate);
    if (state.isDone) return work;
    clock.next();
  }
  throw new Error("the work did not finish");
}

export function useFakeClock(now: number): void {
  beforeEach(() => void (clock = install({ now, toFake: ["Date", "setTimeout", "clearTimeout"] })));
  afterEach(() => {
    clock.uninstall();
    jest.restoreAllMocks();
  });
}
