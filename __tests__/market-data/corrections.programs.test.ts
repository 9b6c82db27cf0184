/**
 * Short runs of the app's real worker: without the corrections, with a fixed or changed app, and with the operator's
 * schedule. They have two pairs and frequent frames. soak.programs.test.ts says what the simulated clock cannot show.
 */
import { FEED_NAMES } from "../../contracts/markets";
import { MARKET_CORRECTIONS_ENV_VARIABLE, type MarketDataReport } from "../../contracts/market-data-report";
import { INTERVALS } from "../../lab/doubles/exchange/intervals";
import { INGEST_LOCK_FEED_NAME } from "../../scripts/data/backfill/market-data";
import { describeUnless } from "../systems/terraform/support/terraform";
import type { Edit } from "./support/app-copy";
import { listPolls, median } from "./support/figures";
import { findSilentFeeds } from "./support/gates";
import type { ExchangeSettings, Outcome } from "./in-worker/plan";
import { HOUR, MINUTE, MONTH_END, Simulation, simulationMissing, type SimulationOptions } from "./support/simulation";
import { compareCandles, compareFunding, formatDifference } from "./support/stored-rows";
import { UNDO_STATEMENT } from "./support/undo-guide";

jest.setTimeout(10 * MINUTE);

/** At the month's end, funding is settled and a candle closes in almost every interval. */
const SPAN = { from: MONTH_END - 15 * MINUTE, until: MONTH_END + 20 * MINUTE };
const CANDLES_FROM = MONTH_END - 24 * HOUR;
/** Little history keeps a run short: one day of the short intervals, and two months of the others. */
const EXCHANGE: ExchangeSettings = {
  candlesFrom: Date.UTC(2026, 6),
  holes: INTERVALS.filter((it) => /[mh]$/.test(it)).map((interval) => ({ interval, from: 0, to: CANDLES_FROM })),
};

/** Scratch edits of the app's stream. They only need to match its source; the replacements are this test's own. */
const CLOSE_TIME = /const closeTimeMs = toMillis\(.*\);/g;
const OPEN_TIME = /const openTimeMs = toMillis\(.*;/g;
const readOpenTimeFrom = (field: string): Edit[] => [
  [OPEN_TIME, ""],
  [CLOSE_TIME, `const openTimeMs = toMillis(${field}); const closeTimeMs = openTimeMs && openTimeMs + intervalMs;`],
];
const MOVE_IN_HANDLER: Edit = [
  "if (events.length === 0) return;",
  `$& for (const it of events) if (it.kind === "kline") {
    it.open_time = it.close_time;
    it.close_time = new Date(Date.parse(it.open_time) + parseIntervalMs(it.interval)).toISOString();
  }`,
];
const RENAME_PARSER: Edit = ["parseBingxWsMessage", "readStreamFrame"];
/** Adds a request for the newest rates before those for older ones. */
const REFRESH_FUNDING: Edit = [
  "const latestKnown = await getLatestFundingTime(pair);",
  "if (backfill) await ingestFundingRates({ ...params, backfill: false }); $&",
];

const lastReport = ({ reports }: Outcome): MarketDataReport => reports.at(-1)!.marketData!;
const countLocks = ({ runs }: Outcome): number => runs.filter(({ feed }) => feed === INGEST_LOCK_FEED_NAME).length;

describeUnless(simulationMissing(), "the real worker", () => {
  const simulations: Simulation[] = [];
  afterEach(() => Promise.all(simulations.splice(0).map((it) => it.destroy())));

  async function simulate({ settings, ...options }: Partial<SimulationOptions> = {}): Promise<Simulation> {
    const simulation = await Simulation.create({
      frameMs: 5_000,
      exchange: EXCHANGE,
      settings: { BINGX_MARKET_DATA_PAIRS: "XAUTUSDT,PAXGUSDT", ...settings },
      ...options,
    });
    simulations.push(simulation);
    return simulation;
  }

  const compareCandlesAt = (simulation: Simulation, now: number) =>
    compareCandles(simulation, { from: CANDLES_FROM, closedBy: now - 10 * MINUTE, now }).differences;

  test("with the market data corrections off, stores time-shifted candles and stale funding rates, and reports differences from the exchange", async () => {
    const simulation = await simulate({ settings: { [MARKET_CORRECTIONS_ENV_VARIABLE]: "off" } });
    const until = MONTH_END + 35 * MINUTE;
    const outcome = await simulation.run({ ...SPAN, until, preload: true });

    const shifted = compareCandlesAt(simulation, until).filter(({ kind }) => kind === "shifted");
    expect(shifted.map(({ interval }) => interval)).toEqual(expect.arrayContaining(["1m", "1h", "4h", "1d"]));
    expect(compareFunding(simulation, until).differences).toEqual(
      simulation.pairs.map((pair) => ({ pair, interval: "funding", time: MONTH_END, kind: "missing" })),
    );
    expect(findSilentFeeds(simulation, until)).toContainEqual({ pair: "XAUTUSDT", feed: "funding" });
    const differing = lastReport(outcome).comparison!.differing.map((series) => series.split(" ")[1]);
    expect(differing).toEqual(expect.arrayContaining(["1h", "4h", "1d"]));
  });

  test.each<[string, Edit[]]>([
    ["is unchanged", []],
    ["always reads T as the open time", readOpenTimeFrom("row.T")],
    ["reads t, or else T, as the open time", readOpenTimeFrom("row.t ?? row.T")],
    ["moves each candle in its message handler", [MOVE_IN_HANDLER]],
    ["has renamed its parser, which reads T", [RENAME_PARSER, ...readOpenTimeFrom("row.T")]],
    ["has renamed its parser, which reads t or else T", [RENAME_PARSER, ...readOpenTimeFrom("row.t ?? row.T")]],
  ])(
    "with the platform's fixes for the app's market data bugs loaded, stores the same candles and funding rates as the exchange if the app %s",
    async (_, edits) => {
      const simulation = await simulate({ edits });
      const outcome = await simulation.run({ ...SPAN, preload: true });

      expect(compareCandlesAt(simulation, SPAN.until).map(formatDifference)).toEqual([]);
      expect(compareFunding(simulation, SPAN.until).differences).toEqual([]);
      expect(lastReport(outcome)).toMatchObject({ missing: [], comparison: { differing: [] } });
      expect(outcome.reports.flatMap((it) => it.marketData?.comparison?.differing ?? [])).toEqual([]);
      // The repair alone would also store the right candles, so the stream must be seen to write in every series.
      const streamed = "SELECT DISTINCT pair, interval FROM bingx_candles WHERE source = 'bingx_ws'";
      expect(simulation.query(streamed)).toHaveLength(2 * 14);
    },
  );

  test("repairs legacy's shifted candles and a row of zeros, and the manual's statement restores them", async () => {
    const simulation = await simulate({ frameMs: 30_000 });
    await simulation.run({ ...SPAN, preload: false });
    const zeroed = `interval = '1h' AND open_time = to_timestamp(${(MONTH_END - 5 * HOUR) / 1_000})`;
    simulation.query(`UPDATE bingx_candles SET open = 0, high = 0, low = 0, close = 0 WHERE ${zeroed}`);
    const readRows = (): string[] =>
      simulation.query(`SELECT pair, interval, open_time, close_time, open, high, low, close, volume, quote_volume, source
        FROM bingx_candles WHERE close_time < to_timestamp(${(SPAN.until - 5 * MINUTE) / 1_000}) AND interval ~ '[mh]' ORDER BY 1, 2, 3`);
    const before = readRows();
    expect(simulation.query(`SELECT close FROM bingx_candles WHERE ${zeroed}`)).toEqual(["0", "0"]);

    const until = SPAN.until + 12 * MINUTE;
    await simulation.run({ from: SPAN.until, until, preload: true });
    // Legacy's extra monthly rows remain, because the repair deletes nothing.
    const differences = compareCandlesAt(simulation, until).filter(
      ({ interval, kind }) => interval !== "1M" || kind !== "misplaced",
    );
    expect(differences.map(formatDifference)).toEqual([]);
    expect(readRows()).not.toEqual(before);
    simulation.query(UNDO_STATEMENT);
    expect(readRows()).toEqual(before);
  });

  test("makes no extra funding rate requests with the platform's market data fixes loaded if the app already refreshes funding rates itself", async () => {
    /** The median leaves out the first polls, which fetch the history, and those that a comparison overlaps. */
    async function countPerPoll(edits: Edit[], preload: boolean): Promise<number> {
      const simulation = await simulate({ edits, frameMs: 30_000 });
      const { requests, runs } = await simulation.run({ ...SPAN, preload });
      if (edits.length > 0) expect(compareFunding(simulation, SPAN.until).differences).toEqual([]);
      const times = requests.filter(({ endpoint }) => endpoint === "fundingRate").map(({ at }) => at);
      return median(listPolls(runs).map(({ from, to }) => times.filter((at) => at >= from && at < to).length));
    }
    const ownRequests = await countPerPoll([REFRESH_FUNDING], false);
    expect(ownRequests).toBeGreaterThan(0);
    expect(await countPerPoll([REFRESH_FUNDING], true)).toBe(ownRequests);
  });

  /** Runs for a while, and then for three hours with the given settings for every feed. */
  async function runWithSchedule(config: object, preload: boolean): Promise<Outcome> {
    const simulation = await simulate({ frameMs: 30_000 });
    await simulation.run({ ...SPAN, preload });
    const ingestionConfigs = FEED_NAMES.map((feed) => ({ source_type: "bingx", source_id: null, feed, ...config }));
    return simulation.run({ from: SPAN.until, until: SPAN.until + 3 * HOUR, preload, ingestionConfigs });
  }

  test("while the feeds are paused, sends no request to the exchange, and the platform's market data fixes take no extra ingestion lock", async () => {
    const paused = { enabled: false };
    const outcome = await runWithSchedule(paused, true);
    expect(outcome.requests).toEqual([]);
    expect(lastReport(outcome).isPaused).toBe(true);
    expect(outcome.reports.flatMap(({ problems }) => problems.candles ?? [])).toEqual([]);
    expect(countLocks(outcome)).toBeLessThanOrEqual(countLocks(await runWithSchedule(paused, false)));
  });

  test("polls feeds with a one-hour refresh interval at most hourly, and the platform's market data fixes take at most one extra ingestion lock per poll", async () => {
    const hourly = { enabled: true, refresh_interval_seconds: 3_600 };
    const outcome = await runWithSchedule(hourly, true);
    const polls = listPolls(outcome.runs);
    expect(polls.length).toBeGreaterThanOrEqual(2);
    for (const [at, { from }] of polls.slice(1).entries()) expect(from - polls[at].to).toBeGreaterThanOrEqual(HOUR);
    const comparisons = new Set(outcome.reports.flatMap((it) => it.marketData?.comparison?.at ?? []));
    expect(comparisons.size).toBe(3);
    expect(countLocks(outcome)).toBeLessThanOrEqual(countLocks(await runWithSchedule(hourly, false)) + polls.length);
  });

  test("reports an app function as missing if the platform's market data fixes need it and the app has renamed it", async () => {
    const simulation = await simulate({ edits: [["runBingxMarketDataIngest", "pollExchange"]] });
    const outcome = await simulation.run({ from: SPAN.from, until: SPAN.from + 3 * MINUTE, preload: true });
    expect(lastReport(outcome).missing).toEqual(["runBingxMarketDataIngest in src/services/bingx_market_data_ingest"]);
  });
});
