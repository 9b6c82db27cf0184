/** Tests the doubles of the app's functions that the preload calls. */
import { readFileSync } from "node:fs";
import { buildSync } from "esbuild";
import { createAppFunctionDoubles } from "../../../lab/doubles/backend/app-functions";
import { loadAppFunctions } from "../../../runtime/app-preload/app-functions";
import { storeCandles } from "../../../runtime/app-preload/candle-rows";
import { MemoryStore } from "./support/store-double";
import { settings } from "./support/worker-double";

const SERIES = { pair: "BTC-USDT", interval: "1m" };
const at = (minute: number): string => new Date(Date.UTC(2026, 0, 1, 0, minute)).toISOString();
const PRICES = { open: "1", high: "3", low: "1", close: "2", volume: "4" };
const fetcher = async (): Promise<Response> =>
  Response.json({ code: 0, data: [3, 2, 1, 0].map((minute) => ({ ...PRICES, time: Date.parse(at(minute)) })) });
const WINDOW = { ...SERIES, startTime: at(0), endTime: at(3), maxBatches: 1, fetcher };
const createApp = (all = jest.fn(async () => [])) =>
  createAppFunctionDoubles(settings, new MemoryStore(), () => ({ all }));

test("the backend double's image exports every app function that the preload script imports, at the same module path as the app", async () => {
  const bundles = JSON.parse(readFileSync("lab/doubles/backend/bundle.json", "utf8")) as Record<string, string>;
  const functions: Record<string, unknown> = { ...createApp() };
  const load = async (module: string, name: string): Promise<unknown> => {
    const entryPoints = [`lab/doubles/backend/${bundles[`${module}.ts`]}`];
    const { outputs } = buildSync({ entryPoints, format: "esm", write: false, metafile: true }).metafile;
    return Object.values(outputs)[0].exports.includes(name) ? functions[name] : undefined;
  };
  expect((await loadAppFunctions(load)).missing).toEqual([]);
  expect(await load("src/services/bingx_market_data_ws", "parseBingxWsMessage")).toBeInstanceOf(Function);
});

test("the repair can store a candle through the doubles, after its entry in the undo log", async () => {
  const all = jest.fn(async () => []);
  const app = createApp(all);
  await storeCandles(app, SERIES, [{ ...PRICES, time: Date.parse(at(1)) }]);
  expect(all).toHaveBeenCalledWith(expect.stringContaining("undo_log"), ["BTC-USDT", "1m", expect.any(String)]);
  expect(await app.listBingxCandles(SERIES)).toMatchObject([{ open_time: at(1), close: 2 }]);
});

test("backfilling a window stores the fetched candles, and listing a range includes both ends", async () => {
  const app = createApp();
  await app.backfillBingxCandleWindow(WINDOW);
  expect(await app.listBingxCandles({ ...SERIES, start: at(1), end: at(2) })).toMatchObject(
    [1, 2].map((minute) => ({ open_time: at(minute), close: 2, source: "bingx_rest" })),
  );
  expect(await app.listBingxCandles({ ...SERIES, limit: 1 })).toMatchObject([{ open_time: at(0) }]);
});

test("as in the app, backfilling a window of zero length stores nothing", async () => {
  const app = createApp();
  await app.backfillBingxCandleWindow({ ...WINDOW, endTime: at(0) });
  expect(await app.listBingxCandles(SERIES)).toEqual([]);
});

test("funding rates are stored and listed oldest first", async () => {
  const app = createApp();
  const rates = [0, 480, 960].map((minute) => ({ pair: SERIES.pair, funding_time: at(minute), funding_rate: 0.01 }));
  await app.upsertBingxFundingRates(rates.toReversed());
  expect(await app.listBingxFundingRates({ pair: SERIES.pair, end: at(480) })).toEqual(rates.slice(0, 2));
});

test.each([
  { frame: "the exchange's", times: { T: Date.parse(at(5)) }, open: 4 },
  { frame: "a corrected", times: { t: Date.parse(at(5)), T: Date.parse(at(6)) }, open: 5 },
])(
  "parseBingxWsMessage, given $frame kline frame for minute 5, returns a candle that opens at minute $open",
  ({ times, open }) => {
    const frame = { dataType: "BTC-USDT@kline_1m", data: [{ o: "1", h: "3", l: "1", c: "2", v: "4", ...times }] };
    const app = createApp();
    expect(app.parseBingxWsMessage(JSON.stringify(frame), new Map([["1m", 60_000]]))).toMatchObject([
      { kind: "kline", ...SERIES, open_time: at(open), close_time: at(open + 1), close: 2 },
    ]);
  },
);
