/**
 * Checks the exchange double with ccxt, a client that was written against the real BingX. The test installs ccxt in a
 * temporary folder, and runs the double's server on loopback.
 */
import { execFile, spawn, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { INTERVALS, openTimeAt, type Interval } from "../../../lab/doubles/exchange/intervals";
import { candleAt, TRADING_SYMBOLS } from "../../../lab/doubles/exchange/market";
import { describeWithBun, until } from "../convex/support/processes";

const CCXT = "ccxt@4.5.92";
const SERVER = join(__dirname, "../../../lab/doubles/exchange/server.ts");
/** ccxt does not offer 8h. */
const TIMEFRAMES = INTERVALS.filter((interval) => interval !== "8h");
const NUMBER: unknown = expect.any(Number);

type Ohlcv = [time: number, open: number, high: number, low: number, close: number, volume: number];
type Row = Record<string, unknown>;

interface Reading extends Record<"ticker" | "streamedTicker" | "funding" | "openInterest", Row> {
  readonly urls: string[];
  readonly markets: Record<string, Row>;
  readonly candles: Record<string, { before: Ohlcv[]; streamed: Ohlcv; after: Ohlcv[] }>;
  readonly trades: Row[];
  readonly streamedTrades: Row[];
  readonly fundingHistory: { timestamp: number; fundingRate: number }[];
  readonly book: { bids: number[][]; asks: number[][] };
  readonly streamedBook: Reading["book"];
}

function expectedCandle(interval: Interval, openTime: number, nowMs: number): Ohlcv {
  const { open, high, low, close, volume } = candleAt("BTC-USDT", openTime, interval, nowMs);
  return [openTime, open, high, low, close, volume];
}

describeWithBun("ccxt reads the exchange double", () => {
  const run = promisify(execFile);
  let folder: string;
  let server: ChildProcess | undefined;
  let port: string;
  let reading: Reading;
  let [startedAt, endedAt] = [0, 0];

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "gvfx-ccxt-"));
    await run("npm", ["install", "--prefix", folder, "--ignore-scripts", "--no-audit", "--no-fund", CCXT]);

    // Neither program inherits a proxy, and both run outside the checkout, whose .env files Bun would load.
    const options = { cwd: folder, env: { PATH: process.env.PATH } };
    const loopback = { DOUBLE_BIND_ADDRESS: "127.0.0.1", DOUBLE_EXCHANGE_PORT: "0", DOUBLE_ALERTS_PORT: "0" };
    let log = "";
    server = spawn("bun", ["--no-install", SERVER], {
      ...options,
      env: { ...options.env, ...loopback },
      stdio: ["ignore", "pipe", "inherit"],
    });
    server.stdout!.on("data", (chunk: Buffer) => (log += chunk.toString()));
    await until(() => /listening on \d+,/.test(log), "the double listens");
    port = /listening on (\d+)/.exec(log)![1];

    startedAt = Date.now();
    const reader = [join(__dirname, "support/ccxt-reader.cjs"), folder, port, ...TIMEFRAMES];
    const { stdout } = await run(process.execPath, reader, { ...options, timeout: 90_000 });
    reading = JSON.parse(stdout) as Reading;
    endedAt = Date.now();
  }, 300_000);

  afterAll(() => {
    server?.kill();
    rmSync(folder, { recursive: true, force: true });
  });

  test("every URL that ccxt uses points to the double", () => {
    expect(new Set(reading.urls.map((url) => new URL(url).host))).toEqual(new Set([`127.0.0.1:${port}`]));
  });

  describe.each(TIMEFRAMES)("%s candles", (interval) => {
    test("the streamed candle matches the REST candle's time and open price, and its volume lies between REST readings before and after", () => {
      const { before, streamed, after } = reading.candles[interval];
      const [earlier, later] = [before, after].map((rows) => rows.find(([time]) => time === streamed[0]));
      expect(streamed.slice(0, 2)).toEqual(later?.slice(0, 2));
      // The candle may have opened after the first response.
      expect(streamed[5]).toBeGreaterThanOrEqual(earlier?.[5] ?? 0);
      expect(streamed[5]).toBeLessThanOrEqual(later![5]);
    });

    test("the streamed candle equals the candle that the double's price model computes for some second during the test", () => {
      const first = Math.floor(startedAt / 1_000);
      const seconds = Array.from({ length: endedAt / 1_000 - first + 1 }, (_, i) => (first + i) * 1_000);
      expect(seconds.map((at) => expectedCandle(interval, openTimeAt(interval, at), at))).toContainEqual(
        reading.candles[interval].streamed,
      );
    });

    test("closed candles fetched over REST have the final values that the exchange double's price model computes", () => {
      const { after } = reading.candles[interval];
      expect(after.slice(0, 2)).toEqual(
        [-2, -1].map((offset) => expectedCandle(interval, openTimeAt(interval, after[2][0], offset), Infinity)),
      );
    });
  });

  test("markets are active linear swaps with precisions and limits", () => {
    expect(
      Object.values(reading.markets)
        .map(({ id }) => id)
        .sort(),
    ).toEqual([...TRADING_SYMBOLS].sort());
    expect(reading.markets["BTC/USDT:USDT"]).toMatchObject({
      active: true,
      swap: true,
      linear: true,
      precision: { amount: 0.001, price: 0.01 },
      limits: { amount: { min: 0.001 }, cost: { min: 2 } },
    });
  });

  test("a trade from the WebSocket stream has no id, but the same trade fetched over REST has one", () => {
    const { id, timestamp, price, amount, side } = reading.streamedTrades[0];
    expect({ id, timestamp, price, amount }).toEqual({ timestamp: NUMBER, price: NUMBER, amount: NUMBER });
    expect(reading.trades).toContainEqual(
      expect.objectContaining({ id: expect.stringMatching(/^\d+$/), timestamp, price, amount, side }),
    );
  });

  test.each(["ticker", "streamedTicker"] as const)(
    "ccxt's %s result has a timestamp, a volume, and a last price between the bid and the ask",
    (name) => {
      const { bid, last, ask } = reading[name] as Record<string, number>;
      expect(reading[name]).toMatchObject({ timestamp: NUMBER, high: NUMBER, low: NUMBER, baseVolume: NUMBER });
      expect([bid < last, last < ask, ask / bid < 1.001]).toEqual([true, true, true]);
    },
  );

  test.each(["book", "streamedBook"] as const)("the best bid of %s is below its best ask", (name) => {
    expect(reading[name].bids[0][0]).toBeLessThan(reading[name].asks[0][0]);
  });

  test("the PAXG contract's funding rate is settled every 4 hours", () => {
    const [earlier, later] = reading.fundingHistory;
    expect(reading.funding).toMatchObject({ interval: "4h", fundingRate: NUMBER, markPrice: NUMBER });
    expect(later).toMatchObject({ timestamp: earlier.timestamp + 4 * 3_600_000, fundingRate: NUMBER });
  });

  test("open interest has a numeric value and a timestamp", () => {
    expect(reading.openInterest).toMatchObject({ openInterestValue: NUMBER, timestamp: NUMBER });
  });
});
