/** Tests reading market data from Postgres, using canned psql output. */
import { createPostgresMarketDataReader } from "../../../scripts/data/backfill/postgres-market-data";
import { measureMarketDataFreshness } from "../../../scripts/health/status/freshness-and-expiry";
import { createCommandHints } from "../../../scripts/systems/connect";
import { environment } from "../../jobs/support/example-environment";

const runs = { lockRuns: async () => [] };

function data(...answers: readonly (readonly string[])[]) {
  const requested: string[] = [];
  const ask = async (sql: string) => answers[requested.push(sql) - 1] ?? [];
  return {
    requested,
    market: createPostgresMarketDataReader({ address: "here", query: ask }, ["BTC-USDT", "O'X"], runs),
  };
}

test("one SQL query fetches a feed's row timestamps for all pairs, and only a different start time causes another query", async () => {
  const { requested, market } = data(["BTC-USDT|1000", "O'X|1500", "BTC-USDT|2000"], ["BTC-USDT|2000"]);
  const times = [await market.times("ticker", "BTC-USDT", 500), await market.times("ticker", "O'X", 500)];
  expect([times, requested.length]).toEqual([[[1000, 2000], [1500]], 1]);
  expect(await market.times("ticker", "BTC-USDT", 1_500)).toEqual([2000]);
  expect(requested[1]).toMatch(
    /FROM bingx_tickers WHERE pair IN \('BTC-USDT', 'O''X'\) AND captured_at >= to_timestamp\(1.5\)/,
  );
});

test("reads candles by interval, with their first and last times", async () => {
  const { requested, market } = data(["BTC-USDT|1000"], [], ["1000|61000"], ["|"]);
  expect(await market.openTimes("BTC-USDT", "1m", 0)).toEqual([1000]);
  expect(await market.openTimes("BTC-USDT", "1h", 0)).toEqual([]);
  expect(requested.map((sql) => /interval = '(\w+)'/.exec(sql)?.[1])).toEqual(["1m", "1h"]);
  expect(await market.edges("BTC-USDT", "1m")).toEqual({ oldest: 1000, newest: 61000 });
  expect(await market.edges("BTC-USDT", "1m")).toEqual({ oldest: undefined, newest: undefined });
});

test("a failed Postgres query is not cached, so the next read runs it again", async () => {
  let times = 0;
  const ask = async () => (times++ === 0 ? Promise.reject(new Error("away")) : ["BTC-USDT|1000"]);
  const market = createPostgresMarketDataReader({ address: "here", query: ask }, ["BTC-USDT"], runs);
  await expect(market.times("ticker", "BTC-USDT", 0)).rejects.toThrow("away");
  expect(await market.times("ticker", "BTC-USDT", 0)).toEqual([1000]);
});

test("the market data reader returns no rows, instead of an error, if the app has not created its Postgres tables yet", async () => {
  const ask = () => Promise.reject(new Error('ERROR:  relation "bingx_candles" does not exist at character 9'));
  const market = createPostgresMarketDataReader({ address: "here", query: ask }, ["BTC-USDT"], runs);
  expect(await market.openTimes("BTC-USDT", "1m", 0)).toEqual([]);
  expect(await market.edges("BTC-USDT", "1m")).toEqual({ oldest: undefined, newest: undefined });
});

describe("the ages of each feed's newest row, which gvfx status shows", () => {
  const measure = async (query: (sql: string) => Promise<string[]>) => {
    const market = createPostgresMarketDataReader({ address: "here", query }, [], { lockRuns: async () => [] });
    const env = { ...environment, markets: { ...environment.markets, bingxOverride: ["BTC-USDT"] } };
    return (await measureMarketDataFreshness(env, market, createCommandHints(env))).map(({ since }) =>
      since?.getTime(),
    );
  };

  test("are read in one query, because each query needs an SSH connection", async () => {
    let queries = 0;
    expect(await measure(async () => (queries++, ["1|2||4|5|6"]))).toEqual([1, 2, undefined, 4, 5, 6]);
    expect(queries).toBe(1);
  });

  test("are still read for the other feeds if one table is missing", async () => {
    const ages = await measure(async (sql) => {
      if (sql.includes("bingx_candles")) throw new Error('relation "bingx_candles" does not exist');
      return [sql.includes("clock_timestamp") ? "9" : "BTC-USDT|7"];
    });
    expect(ages).toEqual([undefined, 7, 7, 7, 7, 7]);
  });
});
