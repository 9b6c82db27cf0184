/**
 * Runs one round of the comparison and the repair in Bun, and prints the outcome as JSON. The app's functions are a double
 * on real Postgres, and the exchange is a double that serves the rows in the argument.
 */
import type { AppMarketDataFunctions } from "../../../runtime/app-preload/app-functions";
import { MarketDataSpotChecker } from "../../../runtime/app-preload/comparison";
import type { ExchangeCandle, ExchangeClient, ExchangeFundingRate } from "../../../runtime/app-preload/exchange-client";
import { MarketDataRepair } from "../../../runtime/app-preload/market-data-repair";

export interface RepairRound {
  url: string;
  candles: ExchangeCandle[];
  rates: ExchangeFundingRate[];
}

declare const Bun: { SQL: new (url: string) => ReturnType<AppMarketDataFunctions["getTimescaleSql"]> };

const { url, candles, rates }: RepairRound = JSON.parse(process.argv[2]);
const sql = new Bun.SQL(url);

async function list(table: string, time: string, { start = "-infinity", end = "infinity", limit = 1_000 }) {
  const query = `SELECT (to_jsonb(t) - 'updated_at')::text AS row FROM ${table} t
    WHERE ${time} BETWEEN $1::text::timestamptz AND $2::text::timestamptz ORDER BY ${time} LIMIT ${limit}`;
  const parseNaN = (_: string, value: unknown): unknown => (value === "NaN" ? NaN : value);
  return (await sql.unsafe(query, [start, end])).map(({ row }) => JSON.parse(row as string, parseNaN));
}

const app = {
  toBingxSymbol: (pair) => pair,
  getTimescaleSql: () => sql,
  listBingxCandles: (filter) => list("bingx_candles", "open_time", filter),
  listBingxFundingRates: (filter) => list("bingx_funding_rates", "funding_time", filter),
  upsertBingxFundingRates: (rows) =>
    sql.unsafe(
      `INSERT INTO bingx_funding_rates SELECT * FROM jsonb_populate_recordset(NULL::bingx_funding_rates, $1::text::jsonb)
      ON CONFLICT (pair, funding_time) DO UPDATE SET funding_rate = excluded.funding_rate, source = excluded.source`,
      [JSON.stringify(rows)],
    ),
  backfillBingxCandleWindow: async ({ pair, interval, fetcher }) =>
    sql.unsafe(
      `INSERT INTO bingx_candles
      SELECT $1, $2, to_timestamp(time / 1000), to_timestamp(time / 1000 + 3600), open, high, low, close, volume, NULL, 'bingx_rest', now()
      FROM jsonb_to_recordset($3::text::jsonb -> 'data') AS c(time bigint, open float8, high float8, low float8, close float8, volume float8)
      ON CONFLICT (pair, interval, open_time) DO UPDATE SET (close_time, open, high, low, close, volume, quote_volume, source, updated_at) =
        (excluded.close_time, excluded.open, excluded.high, excluded.low, excluded.close, excluded.volume, NULL, excluded.source, now())`,
      [pair, interval, await (await fetcher()).text()],
    ),
} satisfies Partial<AppMarketDataFunctions> as unknown as AppMarketDataFunctions;

const exchange = {
  listClosedCandles: async (_, __, from, to) => candles.filter(({ time }) => time >= from && time < to),
  listFundingRates: async (_, from, to) => rates.filter(({ fundingTime: time }) => time >= from && time <= to),
} satisfies Partial<ExchangeClient> as unknown as ExchangeClient;

async function main(): Promise<void> {
  const errors: string[] = [];
  const record = (error: unknown): number => errors.push(String(error));
  await new MarketDataSpotChecker(["BTC-USDT"], ["1h"], app, exchange, 1).run(true).catch(record);
  const repair = new MarketDataRepair(["BTC-USDT"], ["1h"], app, exchange);
  await repair.run(Infinity, true, async () => true).catch(record);
  process.stdout.write(JSON.stringify({ errors, ...repair.describeProgress() }), () => process.exit());
}

// The repair's pauses do not keep a process alive.
setInterval(() => undefined, 1_000);
void main();
