"use strict";
/**
 * Reads the exchange double with ccxt, and prints the results as JSON.
 * Usage: node ccxt-reader.cjs INSTALL_FOLDER PORT TIMEFRAME...
 */
const assert = require("node:assert/strict");

const [folder, port, ...timeframes] = process.argv.slice(2);
const HOST = `127.0.0.1:${port}`;
const SYMBOL = "BTC/USDT:USDT";

const listStrings = (value) => (typeof value === "string" ? [value] : Object.values(value ?? {}).flatMap(listStrings));

/** Replaces the host of every URL. The paths remain, because ccxt recognizes the swap stream by its path. */
function pointAtLoopback(value) {
  if (typeof value === "string") return value.replace(/^(http|ws)s?:\/\/[^/]+/, (_, scheme) => `${scheme}://${HOST}`);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, pointAtLoopback(item)]));
}

async function createClient() {
  const ccxt = require(require.resolve("ccxt", { paths: [folder] }));
  // This option only keeps ccxt from loading spot and coin-margined markets, which the double lacks.
  const client = new ccxt.pro.bingx({ enableRateLimit: false, options: { sandboxMode: true } });
  client.urls = pointAtLoopback(client.urls);
  client.hostname = HOST;
  assert.deepEqual([...new Set(listStrings(client.urls).map((url) => new URL(url).host))], [HOST]);
  // Without this, ccxt refuses a stream that has no TLS.
  await client.loadHttpProxyAgent();
  return client;
}

/** Returns a streamed candle, and REST's newest candles from just before and just after it. */
async function readCandles(client, timeframe) {
  const before = await client.fetchOHLCV(SYMBOL, timeframe, undefined, 3);
  const streamed = [...(await client.watchOHLCV(SYMBOL, timeframe)).at(-1)];
  const after = await client.fetchOHLCV(SYMBOL, timeframe, undefined, 3);
  return { before, streamed, after };
}

async function main() {
  const client = await createClient();
  const markets = await client.loadMarkets();
  const candles = await Promise.all(timeframes.map(async (name) => [name, await readCandles(client, name)]));
  const result = {
    urls: listStrings(client.urls),
    markets,
    candles: Object.fromEntries(candles),
    streamedTrades: await client.watchTrades(SYMBOL),
    trades: await client.fetchTrades(SYMBOL, undefined, 100),
    streamedTicker: await client.watchTicker(SYMBOL),
    ticker: await client.fetchTicker(SYMBOL),
    streamedBook: await client.watchOrderBook(SYMBOL),
    book: await client.fetchOrderBook(SYMBOL, 5),
    funding: await client.fetchFundingRate("PAXG/USDT:USDT"),
    fundingHistory: await client.fetchFundingRateHistory("PAXG/USDT:USDT", undefined, 2),
    openInterest: await client.fetchOpenInterest(SYMBOL),
  };
  await client.close();
  process.stdout.write(JSON.stringify(result), () => process.exit(0));
}

void main();
