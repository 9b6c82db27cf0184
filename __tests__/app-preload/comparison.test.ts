/** The comparison and its rounds on a fake clock, with doubles of the app and the exchange. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { MarketDataReport } from "../../contracts/market-data-report";
import { createAppModuleExportLoader, loadAppFunctions } from "../../runtime/app-preload/app-functions";
import { MarketDataSpotChecker } from "../../runtime/app-preload/comparison";
import type { ExchangeCandle } from "../../runtime/app-preload/exchange-client";
import { MarketDataChecks } from "../../runtime/app-preload/market-data-checks";
import { HOUR_MS, MINUTE_MS, sleepUnref, toIso } from "../../runtime/app-preload/time";
import { clock, createMarket, finish, toRow, useFakeClock } from "./support/app-double";

const PAIRS = ["BTC-USDT", "ETH-USDT"];
const START = Date.UTC(2027, 0, 31, 12, 10, 20);
useFakeClock(START);
let market: ReturnType<typeof createMarket>;
beforeEach(() => void (market = createMarket()));

describe("the comparison of stored market data with the exchange's", () => {
  const create = (intervals: string[], pairs = PAIRS) =>
    new MarketDataSpotChecker(pairs, intervals, market.app, market.createClient(), 5_000);
  /** Lets a faulty stream write every second. */
  function keepShifting(pair: string, interval: string) {
    const timer = clock.setInterval(() => void market.storeShifted(pair, interval, 1), 1_000);
    return () => clock.clearInterval(timer);
  }

  test("repairs candles that the legacy app stored with shifted timestamps, and then reports no difference from the exchange", async () => {
    for (const pair of PAIRS) for (const interval of ["1m", "4h"]) await market.storeShifted(pair, interval, 5);
    expect(await finish(create(["1m", "4h"]).run(true))).toEqual({ rows: 4, differing: [] });
  });

  test.each([1, 6, 20, 35, 45, 52, 58])(
    "reports one-minute candles that the stream keeps storing with shifted timestamps, when started at second %d of a minute",
    async (second) => {
      clock.setSystemTime(Date.UTC(2027, 0, 31, 12, 10, second));
      await market.storeShifted(PAIRS[0], "1m", 5);
      keepShifting(PAIRS[0], "1m");
      expect(await finish(create(["1m"], [PAIRS[0]]).run(true))).toMatchObject({
        differing: ["BTC-USDT 1m"],
        example: expect.stringMatching(/^BTC-USDT 1m at 2027-01-31T12:\d\d.*stored .*the exchange has /),
      });
    },
  );

  test("keeps sampling and reporting a candle series that differs from the exchange, until it matches again", async () => {
    await market.storeShifted(PAIRS[1], "1d", 5);
    await market.storeShifted(PAIRS[0], "1d", 5);
    const stop = keepShifting(PAIRS[0], "1d");
    const comparison = create(["1d"]);
    for (let round = 0; round < 2; round++) {
      await clock.tickAsync(2_000);
      expect((await finish(comparison.run(true))).differing).toEqual(["BTC-USDT 1d"]);
    }
    stop();
    expect((await finish(comparison.run(true))).differing).toEqual([]);
  });

  test("reports a stored funding rate that still differs from the exchange's after a repair attempt", async () => {
    const time = Date.UTC(2027, 0, 31, 8);
    market.rates.set(time, { pair: PAIRS[0], funding_time: toIso(time), funding_rate: 9 });
    market.app.upsertBingxFundingRates = async () => [];
    await market.storeShifted(PAIRS[0], "1d", 5);
    const comparison = create(["1d"], [PAIRS[0]]);
    expect((await finish(comparison.run(true))).differing).toEqual(["BTC-USDT funding"]);
    market.requests.length = 0;
    // A round without funding is no evidence that it has recovered.
    expect((await finish(comparison.run(false))).differing).toEqual(["BTC-USDT funding"]);
    expect(market.requests.filter(({ url }) => url.pathname.includes("funding"))).toEqual([]);
  });

  test("samples another pair in place of one that the exchange refuses, and still reports the refused pair's earlier difference", async () => {
    for (const pair of PAIRS) await market.storeShifted(pair, "1d", 5);
    const stop = keepShifting(PAIRS[0], "1d");
    const comparison = create(["1d"]);
    await finish(comparison.run(false));
    stop();
    market.exchange.configure({ refusedSymbols: { [PAIRS[0]]: 109415 } });
    expect(await finish(comparison.run(false))).toEqual({ rows: 2, differing: ["BTC-USDT 1d"] });
    market.exchange.configure({ refusedSymbols: { [PAIRS[1]]: 109415 } });
    await expect(finish(comparison.run(false))).rejects.toThrow("109415");
  });

  test("with repair disabled, reports candles that differ from the exchange's and writes no rows", async () => {
    await market.storeShifted(PAIRS[0], "1d", 5);
    const store = jest.spyOn(market.app, "backfillBingxCandleWindow");
    const comparison = new MarketDataSpotChecker(PAIRS, ["1d"], market.app, market.createClient(), 5_000, false);
    expect([(await finish(comparison.run(false))).differing, store.mock.calls]).toEqual([["BTC-USDT 1d"], []]);
  });

  test("fails with an error if no closed candle is stored, or while the exchange has banned the client", async () => {
    await expect(finish(create(["1m"]).run(true))).rejects.toThrow("no closed candle");
    for (const pair of PAIRS) await market.storeShifted(pair, "1m", 5);
    market.exchange.configure({ bannedUntil: START + HOUR_MS });
    await expect(finish(create(["1m"]).run(true))).rejects.toThrow(/^the exchange has banned/);
  });
});

describe("the periodic market data checks", () => {
  function start(
    config: { enabled: boolean; refresh_interval_seconds?: number } | null,
    pollMs = MINUTE_MS,
    of = "candles",
  ) {
    const state = { config, compare: async () => ({ rows: 1, differing: [] }), problem: undefined as unknown };
    const [report, minutes]: [Partial<MarketDataReport>, number[]] = [{}, []];
    const comparison = { run: () => (minutes.push((Date.now() - START) / MINUTE_MS), state.compare()) };
    const repair = {
      run: jest.fn(async (_: number, __: boolean, ___: () => Promise<boolean>) => undefined),
      describeProgress: () => undefined,
    };
    void new MarketDataChecks(
      { getIngestionConfig: async (_, __, feed) => (feed === of ? state.config : null) },
      comparison,
      repair,
      pollMs,
      {
        report: (change) => Object.assign(report, change),
        problem: (text) => (state.problem = text),
      },
      async () => [],
    ).run();
    return { state, report, minutes, repair };
  }

  test.each([
    ["five minutes", null, MINUTE_MS, 5],
    ["the feed's interval", { enabled: true, refresh_interval_seconds: 3_600 }, MINUTE_MS, 60],
    ["the poll's interval", null, 30 * MINUTE_MS, 30],
  ])(
    "compare stored data with the exchange's once per period, where the period is %s",
    async (_, config, pollMs, every) => {
      const { minutes, report, state } = start(config, pollMs);
      await clock.tickAsync((3 * every - 1) * MINUTE_MS);
      expect(minutes).toEqual([0, every, 2 * every]);
      expect(report.comparison!.validUntil).toBeGreaterThan(Date.now());
      expect(state.problem).toBeUndefined();
    },
  );

  test.each([
    [{ enabled: false }, []],
    [{ enabled: true, refresh_interval_seconds: 900 }, [0, 15]],
  ])(
    "include funding rates only as often as the funding feed's ingestion config %j allows",
    async (config, expected) => {
      const { minutes, repair } = start(config, MINUTE_MS, "funding");
      await clock.tickAsync(21 * MINUTE_MS);
      expect(minutes).toHaveLength(5);
      expect(minutes.filter((_, round) => repair.run.mock.calls[round][1])).toEqual(expected);
    },
  );

  test("end the candle repair 15 s before the next check, retry a failed check after a minute, and log its error once", async () => {
    const { state, repair, report } = start(null);
    await clock.tickAsync(MINUTE_MS);
    expect(report.comparison).toMatchObject({ at: START, validUntil: START + 15 * MINUTE_MS });
    const error = jest.spyOn(console, "error").mockImplementation(() => undefined);
    state.compare = () => Promise.reject(new Error("refused"));
    await clock.tickAsync(5 * MINUTE_MS);
    expect(repair.run.mock.calls.map(([deadline]) => (deadline - START) / MINUTE_MS)).toEqual([4.75, 5.75, 6.75]);
    expect(error.mock.calls).toEqual([["gvfx: the market data check failed: refused"]]);
  });

  test("tell a running repair to stop within 15 s after the operator pauses candle ingestion", async () => {
    const { state, repair } = start(null);
    const answers: boolean[] = [];
    repair.run.mockImplementationOnce(async (_, __, mayContinue) => {
      state.config = { enabled: false };
      for (const ms of [14_999, 1]) answers.push(await sleepUnref(ms).then(mayContinue));
    });
    await clock.tickAsync(15_000);
    expect(answers).toEqual([true, false]);
  });

  test("raise no premature overdue alert when the check interval (30 days) exceeds the maximum setTimeout delay", async () => {
    const { state } = start({ enabled: true, refresh_interval_seconds: 30 * 86_400 });
    await clock.tickAsync(MINUTE_MS);
    expect(state.problem).toBeUndefined();
  });

  test("postpone the overdue alert when the operator lengthens the interval", async () => {
    const { state } = start(null);
    await clock.tickAsync(MINUTE_MS);
    state.config = { enabled: true, refresh_interval_seconds: 3_600 };
    await clock.tickAsync(30 * MINUTE_MS);
    expect(state.problem).toBeUndefined();
  });

  test("repeat a failed comparison after a minute", async () => {
    const { minutes, report, state } = start(null);
    const { compare } = state;
    await clock.tickAsync(MINUTE_MS);
    jest.spyOn(console, "error").mockImplementation(() => undefined);
    state.compare = () => Promise.reject(new Error("refused"));
    await clock.tickAsync(5.5 * MINUTE_MS);
    expect(report.comparisonError).toBe("refused");
    state.compare = compare;
    await clock.tickAsync(6 * MINUTE_MS);
    expect([minutes, report.comparisonError]).toEqual([[0, 5, 6, 7, 12], undefined]);
  });

  test("do nothing while candle ingestion is paused, and restart within 15 s when it resumes", async () => {
    const { minutes, report, state, repair } = start({ enabled: false });
    await clock.tickAsync(HOUR_MS);
    expect([minutes, repair.run.mock.calls, report.isPaused, state.problem]).toEqual([[], [], true, undefined]);
    state.config = null;
    await clock.tickAsync(15_000);
    expect([minutes, report.isPaused]).toEqual([[60.25], false]);
  });

  test.each([
    ["fails", () => Promise.reject(new Error("refused")), "refused"],
    ["hangs", () => new Promise<never>(() => undefined), "it has not finished"],
  ])("alert 15 minutes after the last success, if the comparison with the exchange %s", async (_, compare, reason) => {
    const { state } = start(null);
    await clock.tickAsync(MINUTE_MS);
    state.compare = compare;
    jest.spyOn(console, "error").mockImplementation(() => undefined);
    await clock.tickAsync(13 * MINUTE_MS);
    expect(state.problem).toBeUndefined();
    await clock.tickAsync(MINUTE_MS);
    expect(state.problem).toContain(reason);
  });
});

test("loadAppFunctions reports a required function that the app does not export, and calling that function throws", async () => {
  const load = async (_: string, name: string) => (name === "runBingxMarketDataIngest" ? undefined : () => "ok");
  const { app, missing } = await loadAppFunctions(load);
  expect(missing).toEqual(["runBingxMarketDataIngest in src/services/bingx_market_data_ingest"]);
  expect(() => app.runBingxMarketDataIngest({ trigger: "schedule" })).toThrow(
    "lacks the function runBingxMarketDataIngest",
  );
});

describe("the comparison of stored market data with scripted exchange responses", () => {
  const candle = (time: number): ExchangeCandle => ({ time, open: "1", high: "1", low: "1", close: "1", volume: "1" });
  const [OLDEST, A, B, C] = [60, 3, 2, 1].map((minutes) => START - 20_000 - minutes * MINUTE_MS);

  /** The app stores nothing, so a row differs whenever it is served. @param script the open times of each answer */
  function create(script: number[][], intervals = ["1m"]) {
    for (const pair of PAIRS)
      for (const interval of intervals) market.candles(pair, interval).set(OLDEST, toRow(candle(OLDEST), "bingx_rest"));
    market.app.backfillBingxCandleWindow = async () => undefined;
    const listClosedCandles = jest.fn(async (..._: unknown[]) => (script.shift() ?? [OLDEST]).map(candle));
    return {
      listClosedCandles,
      comparison: new MarketDataSpotChecker(PAIRS, intervals, market.app, { listClosedCandles } as never, 5_000),
    };
  }

  test.each<[string, number[][], number, boolean]>([
    ["is repaired", [[A], []], 2, false],
    ["returns once", [[A], [A], []], 3, false],
    ["returns twice", [[A], [A], [A]], 3, true],
    ["returns twice while candles close", [[A], [A, B], [B, C]], 3, true],
    ["returns twice with a new candle between", [[A], [A], [B], [B]], 4, true],
    ["never affects the same candle", [[A], [B], [C], [A], [A], [A]], 4, false],
  ])(
    "resamples a differing candle and reports it only if the difference persists, given a difference that %s",
    async (_, script, attempts, isLasting) => {
      const { comparison, listClosedCandles } = create(script);
      const result = await finish(comparison.run(false));
      expect([result.rows, result.differing, "example" in result]).toEqual([
        1,
        isLasting ? ["BTC-USDT 1m"] : [],
        isLasting,
      ]);
      expect([listClosedCandles.mock.calls.length, Date.now() - START]).toEqual([attempts, (attempts - 1) * 10_000]);
    },
  );

  test("samples each candle interval from a different pair on each run, and requests nothing older than the oldest stored candle", async () => {
    const { comparison, listClosedCandles } = create([[], [], [], []], ["1m", "1h"]);
    for (let round = 0; round < 2; round++) await expect(finish(comparison.run(false))).rejects.toThrow("no closed");
    const recent = START - 3.5 * MINUTE_MS;
    expect(listClosedCandles.mock.calls).toEqual([
      [PAIRS[0], "1m", recent, START],
      [PAIRS[1], "1h", OLDEST, START],
      [PAIRS[1], "1m", recent, START],
      [PAIRS[0], "1h", OLDEST, START],
    ]);
  });

  test("stops reporting a candle series once it matches the exchange again, even in a run that skips funding rates", async () => {
    const { comparison } = create([[A], [A], [A], [A], []]);
    expect((await finish(comparison.run(false))).differing).toEqual(["BTC-USDT 1m"]);
    expect((await finish(comparison.run(false))).differing).toEqual([]);
  });

  test("requests no funding rates if none are stored, and stops reporting a wrong rate once it matches the exchange's", async () => {
    const comparison = new MarketDataSpotChecker([PAIRS[0]], [], market.app, market.createClient(), 5_000);
    await expect(finish(comparison.run(true))).rejects.toThrow("no closed candle");
    expect(market.requests).toEqual([]);
    const time = Date.UTC(2027, 0, 31, 8);
    market.rates.set(time, { pair: PAIRS[0], funding_time: toIso(time), funding_rate: 9 });
    jest.spyOn(market.app, "upsertBingxFundingRates").mockResolvedValue([]);
    expect((await finish(comparison.run(true))).differing).toEqual(["BTC-USDT funding"]);
    jest.restoreAllMocks();
    expect(await finish(comparison.run(true))).toEqual({ rows: 1, differing: [] });
  });
});

test("createAppModuleExportLoader loads a named export from a module in the app's folder, and returns undefined if the module is missing", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-app-"));
  try {
    writeFileSync(join(folder, "module.mjs"), "export const answer = 42;");
    const load = createAppModuleExportLoader(join(folder, "src/jobs/worker.ts"));
    expect([await load("module.mjs", "answer"), await load("missing.mjs", "answer")]).toEqual([42, undefined]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
