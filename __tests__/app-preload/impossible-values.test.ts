/** Impossible values in the repair and the comparison, with doubles of the app and the exchange. */
import { MarketDataSpotChecker } from "../../runtime/app-preload/comparison";
import { ExchangeClient, KLINES_PATH, type ExchangeCandle } from "../../runtime/app-preload/exchange-client";
import { keepFundingRatesCurrent } from "../../runtime/app-preload/funding-repair";
import { resolveFilledCandleGapEvents } from "../../runtime/app-preload/gap-events";
import { MarketDataRepair } from "../../runtime/app-preload/market-data-repair";
import { HOUR_MS, MINUTE_MS, toIso } from "../../runtime/app-preload/time";
import { deriveMarketDataStatus, formatMarketDataSection } from "../../scripts/health/status/market-data";
import { clock, createMarket, EXCHANGE_URL, finish, toRow, useFakeClock } from "./support/app-double";

const BTC = "BTC-USDT";
const START = Date.UTC(2027, 0, 31, 12, 0, 20);
const ZEROS = { open: "0", high: "0", low: "0", close: "0", volume: "0" };
const TINY = { open: "0.01", high: "0.01", low: "0.01", close: "0.01" };
useFakeClock(START);

let market: ReturnType<typeof createMarket>;
/** Returns the fields to change in a row of the exchange's reply. */
let corrupt: (row: ExchangeCandle) => object | false;
let exchange: ExchangeClient;
let repair: MarketDataRepair;
beforeEach(() => {
  market = createMarket();
  corrupt = () => false;
  exchange = new ExchangeClient(EXCHANGE_URL, async (input) => {
    const { data } = (await (await market.send(input)).json()) as { data: ExchangeCandle[] };
    return Response.json({ code: 0, data: data.map((row) => ({ ...row, ...corrupt(row) })) });
  });
  repair = new MarketDataRepair([BTC], ["1h"], market.app, exchange);
});

const rows = () => market.candles(BTC, "1h");
const compare = () => finish(new MarketDataSpotChecker([BTC], ["1h"], market.app, exchange, 5_000).run(true));
async function runAfter(ms: number) {
  clock.tick(ms);
  await finish(repair.run(Infinity, true, async () => true));
  return repair.describeProgress()!;
}

test.each<[string, object]>([
  ["zeros", ZEROS],
  ["a negative low", { low: "-1" }],
  ["an infinite high", { high: "Infinity" }],
  ["no close", { close: undefined }],
  ["a close that is text", { close: "n/a" }],
  ["an empty volume", { volume: "" }],
  ["a null volume", { volume: null }],
  ["a negative volume", { volume: "-1" }],
  ["a high below its low", { high: "1" }],
  ["an open above its high", { open: "1e9" }],
  ["a close below its low", { close: "1" }],
  ["a price jump", TINY],
])("a candle with %s is reported instead of stored, and is repaired an hour later", async (_, values) => {
  const [, { time, close }] = await market.storeShifted(BTC, "1h", 600);
  const before = { ...rows().get(time) };
  corrupt = (row) => row.time === time && values;
  expect(await runAfter(0)).toMatchObject({
    repairedRows: 599,
    unserved: [],
    rejected: [{ pair: BTC, from: time, rows: 1 }],
  });
  expect(rows().get(time)).toEqual(before);
  corrupt = () => false;
  expect(await runAfter(HOUR_MS)).not.toHaveProperty("rejected");
  expect(rows().get(time)).toMatchObject({ close: Number(close), source: "bingx_rest" });
});

test("a missing candle that the exchange serves as zeros stays missing, and is not excused as the exchange's hole", async () => {
  const [, { time }] = await market.storeShifted(BTC, "1h", 10);
  rows().delete(time);
  corrupt = (row) => row.time === time && ZEROS;
  expect([await runAfter(0), rows().has(time)]).toMatchObject([{ holes: [], rejected: [{ from: time }] }, false]);
});

test("lasting zeros cost one request an hour for old candles, and all are repaired in one round once they end", async () => {
  await market.storeShifted(BTC, "1h", 990);
  const old = START - 500 * HOUR_MS;
  corrupt = ({ time }) => time < old && ZEROS;
  const { rejected } = await runAfter(0);
  market.requests.length = 0;
  for (let round = 0; round < 3 * 12; round++) await runAfter(5 * MINUTE_MS);
  expect(market.requests.filter(({ url }) => Number(url.searchParams.get("startTime")) < old)).toHaveLength(3);
  expect(repair.describeProgress()!.rejected).toEqual(rejected);
  corrupt = () => false;
  expect(await runAfter(HOUR_MS)).not.toHaveProperty("rejected");
});

test("zeros that are already stored as final are repaired, and fill no gap event until then", async () => {
  const served = (await market.serve(BTC, "1h", 990)).slice(0, -1);
  for (const candle of served) rows().set(candle.time, toRow(candle, "bingx_rest"));
  const { time, close } = served[3];
  rows().set(time, toRow({ time, ...ZEROS }, "bingx_rest"));
  market.app.listOpenDataGapEvents = async () => [
    { id: "1", pair: BTC, interval: "1h", gap_start: toIso(time), gap_end: toIso(time) },
  ];
  const listOpenGaps = () => resolveFilledCandleGapEvents(market.app, [BTC], ["1h"], true);
  expect(await listOpenGaps()).toHaveLength(1);
  expect([(await runAfter(0)).repairedRows, rows().get(time)!.close, await listOpenGaps()]).toEqual([
    1,
    Number(close),
    [],
  ]);
});

test("a price jump that the exchange still serves after an hour replaces the stored row", async () => {
  const [, , , { time, close }] = await market.storeShifted(BTC, "1h", 10);
  Object.assign(rows().get(time)!, { open: 0.01, high: 0.01, low: 0.01, close: 0.01 });
  const closes = [];
  for (const minutes of [0, 55, 5])
    closes.push(await runAfter(minutes * MINUTE_MS).then(() => rows().get(time)!.close));
  expect(closes).toEqual([0.01, 0.01, Number(close)]);
});

test("the comparison stores neither zeros nor a price jump, and does not pass with them", async () => {
  await market.storeShifted(BTC, "1h", 10);
  const before = structuredClone([...rows()]);
  corrupt = () => ZEROS;
  await expect(compare()).rejects.toThrow("BTC-USDT 1h: the exchange sends impossible values (0/0/0/0/0)");
  corrupt = () => TINY;
  expect([(await compare()).differing, [...rows()]]).toEqual([["BTC-USDT 1h"], before]);
});

describe("a funding rate", () => {
  const store = (hours: number[]): void =>
    hours
      .map((hour) => Date.UTC(2027, 0, 31, hour))
      .forEach((time) => market.rates.set(time, { pair: BTC, funding_time: toIso(time), funding_rate: 0.5 }));
  const listRates = (): number[] => [...market.rates.values()].map(({ funding_rate }) => funding_rate);

  test.each([[""], [null], ["NaN"], ["2"]])(
    "of %j is stored by neither the repair, the comparison nor the refresh",
    async (fundingRate) => {
      const log = jest.spyOn(console, "error").mockImplementation(() => undefined);
      await market.storeShifted(BTC, "1h", 10);
      store([-16, 0]);
      corrupt = (row) => "fundingRate" in row && { fundingRate };
      expect((await runAfter(0)).rejected).toMatchObject([{ interval: "funding", rows: 1 }]);
      await expect(compare()).rejects.toThrow("BTC-USDT funding: the exchange sends impossible values");
      market.requests.length = 0;
      void keepFundingRatesCurrent(market.app, exchange, [BTC]);
      await finish(new Promise((resolve) => setTimeout(resolve, 10 * MINUTE_MS)));
      expect(listRates()).toEqual([0.5, 0.5]);
      expect(log).toHaveBeenCalledWith(expect.stringContaining("is impossible"));
      expect(market.requests.filter(({ url }) => url.pathname !== KLINES_PATH).length).toBeLessThanOrEqual(10);
    },
  );

  test("of zero is a difference, and does not replace the stored one", async () => {
    store([8]);
    corrupt = () => ({ fundingRate: "0" });
    expect([(await compare()).differing, listRates()]).toEqual([["BTC-USDT funding"], [0.5]]);
  });
});

test("status shows the rejected rows", async () => {
  const [{ time }] = await market.storeShifted(BTC, "1h", 10);
  corrupt = () => ZEROS;
  const report = { startedAt: START, missing: [], isPaused: false, repair: await runAfter(0) };
  expect(formatMarketDataSection({ value: deriveMarketDataStatus(report, new Date()) })).toContainEqual(
    expect.stringMatching(`rejected.*10 rows of 1 series.*BTC-USDT 1h at ${toIso(time)}: 0/0/0/0/0`),
  );
});
