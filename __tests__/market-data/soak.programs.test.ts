/**
 * 48 simulated hours of the app's real worker with the platform's preload, on real Postgres. The exchange and Convex
 * are doubles. The worker takes over from three hours of legacy, one of them without its stream. It is killed once, and
 * meets a ban, an outage and a paused pair. The exchange bans an endpoint after five errors.
 *
 * GVFX_APP_SOURCE=CHECKOUT npm run test:market-data -- soak
 * GVFX_SOAK_HOURS (at least 4) shortens the run, and GVFX_SIMULATION_KEEP=1 keeps the worker's logs.
 *
 * The worker has production's pairs, intervals and settings. These are reduced:
 * - Each topic of the stream sends a frame every 30 s, not about once a second. So the comparison's repeated attempts
 *   cannot see a row being overwritten here; corrections.programs.test.ts shows that, with frequent frames.
 * - A request for trades returns five. The exchange's candles begin 31 days before the run.
 * - The app's gap monitor searches one day, not 30, which would take a third of the run. So the preload alone heals
 *   older gaps.
 * - TradingView, news, Telegram and the RL service are off, and no agent runs.
 * - The lease program does not run. The simulation releases the killed worker's locks in its place.
 *
 * The clock stands still while Postgres, Convex or the worker's own code works. So it cannot show:
 * - what their time adds to a poll, or contention for the pool and the CPU: ages are lower bounds;
 * - a race between a slow write and the repair, a timeout, or a dropped or half-open connection;
 * - Bun's own WebSocket and fetch, or memory growth at the real rate of frames and trades;
 * - that Prometheus and the guardian raise and resolve a page: only the alert's query and limits are evaluated;
 * - anything in which BingX differs from its double.
 */
import { candleCloseTime } from "../../contracts/candle-interval";
import type { CandleSpan, MarketDataReport } from "../../contracts/market-data-report";
import { describeUnless } from "../systems/terraform/support/terraform";
import { readRaisedThresholds } from "./support/fault-guide";
import { findPeak, listPolls, median } from "./support/figures";
import { checkSmokeFreshness, findSilentFeeds, measureStoredCoverage, SILENT_FEEDS } from "./support/gates";
import type { ExchangeSettings, Outcome, Plan } from "./in-worker/plan";
import { DAY, HOUR, MINUTE, MONTH_END, Simulation, simulationMissing } from "./support/simulation";
import {
  compareCandles,
  compareFunding,
  formatDifference,
  isWithin,
  type Comparison,
  type Difference,
} from "./support/stored-rows";

const HOURS = Number(process.env.GVFX_SOAK_HOURS ?? 48);
const START = MONTH_END - 0.75 * HOURS * HOUR;
const after = (share: number): number => START + Math.round(share * HOURS * 60) * MINUTE;
const END = after(1);
/** The worker runs on, until its next round has fetched the candles that closed at the end. */
const NOW = END + 12 * MINUTE;

const FRAME_MS = 30_000;
const LEGACY = { from: START - 3 * HOUR, until: START - MINUTE };
const DOWN = { from: after(0.3) + 17_000, to: after(0.3) + 7 * MINUTE };
const BAN = { from: after(0.5) - 2 * MINUTE, to: after(0.5) + 8 * MINUTE };
const OUTAGE = { from: after(0.6), to: after(0.6) + 20 * MINUTE };
/** The pair stays paused until the end. */
const PAUSE = { pair: "BNB-USDT", from: after(0.8) };
const LEGACY_WITHOUT_STREAM: Plan["exchange"] = [
  [LEGACY.from + 10 * MINUTE, { streamDown: true }],
  [LEGACY.from + 70 * MINUTE, { streamDown: false }],
];
const BAN_FOR_ERRORS = 109429;
/** The time after each disturbance in which feeds may be stale. */
const RECOVERY_MS = 10 * MINUTE;
const DISTURBANCES = [{ from: START, to: START }, DOWN, BAN, OUTAGE];

const CANDLES_FROM = START - 31 * DAY;
/** One hole in the history, and one while the worker streams. */
const HOLES = [
  { pair: "BTC-USDT", interval: "1m", from: START - 10 * DAY, to: START - 10 * DAY + 40 * MINUTE },
  { pair: "ETH-USDT", interval: "1m", from: after(0.65), to: after(0.65) + 3 * MINUTE },
] as const satisfies CandleSpan[];
/** After the cutover the exchange keeps so little of one interval that legacy's first rows are beyond repair. */
const SHORT_HISTORY = { interval: "5m", ms: 2 * HOUR };

const EXCHANGE: ExchangeSettings = {
  candlesFrom: CANDLES_FROM,
  exclusiveEndTime: true,
  errorLimit: 5,
  holes: HOLES.map(({ pair, ...hole }) => ({ symbol: pair, ...hole })),
};

const RECORDS = `
  CREATE TABLE soak_ages (at timestamptz, source text, age float, threshold int);
  CREATE TABLE soak_silences (at timestamptz, pair text, feed text, age float);
  CREATE TABLE soak_deletions (name text);
  CREATE FUNCTION record_deletion() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN INSERT INTO soak_deletions VALUES (TG_TABLE_NAME); RETURN NULL; END $$;
  SELECT format('CREATE TRIGGER soak AFTER DELETE OR TRUNCATE ON %I EXECUTE FUNCTION record_deletion()', tablename)
    FROM pg_tables WHERE tablename LIKE 'bingx%' \\gexec`;
/** The periods share no factor with those of the frames and the polls. */
const SAMPLERS: Plan["samplers"] = [
  {
    everyMs: 13_000,
    sql: `INSERT INTO soak_ages SELECT now(), source_type,
      coalesce(extract(epoch FROM now() - last_seen_at), 'Infinity'),
      freshness_threshold_seconds FROM data_source_status WHERE source_type LIKE 'bingx%'
      AND (pair <> '${PAUSE.pair}' OR now() < to_timestamp(${PAUSE.from / 1_000}))`,
  },
  { everyMs: 59_000, sql: `INSERT INTO soak_silences SELECT now(), * FROM (${SILENT_FEEDS}) silent` },
];
const IS_UNDISTURBED = DISTURBANCES.map(
  ({ from, to }) => `extract(epoch FROM at) * 1000 NOT BETWEEN ${from} AND ${to + RECOVERY_MS}`,
).join(" AND ");
const isUndisturbed = (at: number): boolean => DISTURBANCES.every(({ from, to }) => at < from || at > to + RECOVERY_MS);
const isAfterPause = ({ pair, interval, time }: Difference): boolean =>
  pair === PAUSE.pair && (interval === "funding" ? time : candleCloseTime(time, interval)) > PAUSE.from - RECOVERY_MS;

describeUnless(simulationMissing(), `${HOURS} simulated hours of the real worker`, () => {
  let simulation: Simulation;
  let leftByLegacy: Comparison;
  let outcomes: Outcome[];
  let report: MarketDataReport;

  function printFigures(legacySeconds: number, seconds: number): void {
    const requests = outcomes.flatMap((it) => it.requests);
    const polls = listPolls(outcomes.flatMap((it) => it.runs)).filter((it) => isUndisturbed(it.from));
    const lengths = polls.filter((it) => isUndisturbed(it.to)).map(({ from, to }) => (to - from) / 1_000);
    const cpuSeconds = outcomes.reduce((sum, it) => sum + it.cpuSeconds, 0);
    const undisturbed = requests.filter(({ at }) => isUndisturbed(at));
    const ages = simulation.query(`
      SELECT format('  %-20s threshold %5s s, stale in %s of %s samples, largest age %s s', source, threshold,
        count(*) FILTER (WHERE age > threshold), count(*), round(max(age)))
      FROM soak_ages WHERE ${IS_UNDISTURBED} GROUP BY source, threshold ORDER BY source`);
    const lines = [
      `${HOURS} simulated hours took ${Math.round(seconds)} s, after ${Math.round(legacySeconds)} s for legacy's.`,
      `The worker and the doubles used ` +
        `${((cpuSeconds * HOUR) / (NOW - START)).toFixed(1)} s of CPU per simulated hour, without Postgres.`,
      `Requests: ${requests.length}, at most ${findPeak(requests, 1_000)} in 1 s and ${findPeak(requests, 10_000)} ` +
        `in 10 s. During the ban: ${requests.filter(({ at }) => at >= BAN.from && at < BAN.to).length}.`,
      `Repaired rows: ${outcomes.map((it) => it.reports.at(-1)?.marketData?.repair?.repairedRows).join(" and ")}.`,
      `Without the disturbances and ${RECOVERY_MS / MINUTE} minutes after each:`,
      `  at most ${findPeak(undisturbed, 10_000)} requests in 10 s`,
      `  ${lengths.length} polls took ${median(lengths)} s at the median, and at most ${Math.max(...lengths)} s`,
      ...ages,
    ];
    process.stderr.write(`${lines.join("\n")}\n`);
  }

  beforeAll(async () => {
    const began = performance.now();
    simulation = await Simulation.create({
      frameMs: FRAME_MS,
      exchange: EXCHANGE,
      settings: { DATA_GAP_LOOKBACK_DAYS: "1" },
    });
    await simulation.run({ ...LEGACY, preload: false, exchange: LEGACY_WITHOUT_STREAM });
    leftByLegacy = compareCandles(simulation, { from: CANDLES_FROM, closedBy: LEGACY.until - HOUR, now: START });
    simulation.query(RECORDS);
    const exchange: Plan["exchange"] = [
      [START, { limitedHistory: { [SHORT_HISTORY.interval]: SHORT_HISTORY.ms / DAY } }],
      [BAN.from, { bannedUntil: BAN.to }],
      [OUTAGE.from, { outage: 100500, streamDown: true }],
      [OUTAGE.to, { outage: null, streamDown: false }],
      [PAUSE.from, { refusedSymbols: { [PAUSE.pair]: 109415 } }],
    ];
    const run = (from: number, until: number): Promise<Outcome> =>
      simulation.run({ from, until, preload: true, exchange, samplers: SAMPLERS });
    const cutoverAt = performance.now();
    outcomes = [await run(START, DOWN.from), await run(DOWN.to, NOW)];
    report = outcomes[1].reports.at(-1)!.marketData!;
    printFigures((cutoverAt - began) / 1_000, (performance.now() - cutoverAt) / 1_000);
  }, 80 * MINUTE);
  afterAll(() => simulation?.destroy());

  test("the legacy worker left shifted candles (1m, 1h, 4h), truncated candles and single missing candles to repair", () => {
    const found = new Set(leftByLegacy.differences.map(({ interval, kind }) => `${interval} ${kind}`));
    expect([...found]).toEqual(
      expect.arrayContaining(["1m shifted", "1h shifted", "4h shifted", "1m wrong", "1m missing"]),
    );
    expect(leftByLegacy.differences.filter((it) => it.kind === "missing" && !isWithin(it, HOLES))).not.toEqual([]);
  });

  test("every closed candle matches the exchange, except a paused pair's newest and those reported as unavailable from the exchange", () => {
    const { unserved, holes } = report.repair!;
    const { rows, ...found } = compareCandles(simulation, { from: CANDLES_FROM, closedBy: END, now: NOW });
    const differences = found.differences.filter((it) => !isAfterPause(it));
    const named = differences.filter((it) => isWithin(it, it.kind === "missing" ? holes : unserved));
    expect(rows).toBeGreaterThan((simulation.pairs.length * 30 * DAY) / MINUTE);
    expect(
      differences
        .filter((it) => !named.includes(it))
        .map(formatDifference)
        .slice(0, 50),
    ).toEqual([]);

    // The report may name only what the exchange really lacks. Legacy's monthly rows open 30 days before a month.
    const isBeyondRepair = named.map(
      (it) =>
        isWithin(it, HOLES) ||
        (it.interval === SHORT_HISTORY.interval && it.time < START - SHORT_HISTORY.ms + RECOVERY_MS) ||
        (it.time < CANDLES_FROM && it.kind !== "missing") ||
        (it.interval === "1M" && it.kind === "misplaced" && it.time < START),
    );
    expect(
      named
        .filter((_, at) => !isBeyondRepair[at])
        .map(formatDifference)
        .slice(0, 50),
    ).toEqual([]);
    const shortened = unserved.filter(({ interval }) => interval === SHORT_HISTORY.interval);
    expect(shortened.map(({ pair }) => pair)).toEqual(simulation.pairs);
    expect(holes).toEqual(expect.arrayContaining([...HOLES]));
  });

  test("every funding rate equals the exchange's, up to the newest settlement", () => {
    expect(
      compareFunding(simulation, END)
        .differences.filter((it) => !isAfterPause(it))
        .map(formatDifference),
    ).toEqual([]);
  });

  test("no row was deleted from any market data table", () => {
    expect(simulation.query("SELECT count(*) FROM pg_trigger WHERE tgname = 'soak'")).toEqual(["7"]);
    expect(simulation.query("SELECT DISTINCT name FROM soak_deletions")).toEqual([]);
  });

  test("the worker's market data report never showed a difference from the exchange, and showed the repair at 100% until a pair was paused", () => {
    expect(outcomes[1].reports.findLast(({ at }) => at < PAUSE.from)!.marketData!.repair!.percent).toBe(100);
    expect(report).toMatchObject({ missing: [], comparison: { differing: [] } });
    expect(report.repair!.percent).toBeLessThan(100);
    expect(report.comparison!.validUntil).toBeGreaterThan(NOW);
    expect(report.comparisonError).toBeUndefined();
    const reports = outcomes.flatMap((it) => it.reports);
    expect(reports.filter((it) => it.marketData?.comparison?.differing.length).slice(0, 3)).toEqual([]);
    expect(reports.filter((it) => it.problems.candles && isUndisturbed(it.at)).slice(0, 3)).toEqual([]);
  });

  test("the worker's market data report listed the injected ban, outage and paused pair as exchange faults, and no others", () => {
    const listFaults = (isSelected: (at: number) => boolean): string[] => {
      const faults = outcomes
        .flatMap((it) => it.reports)
        .flatMap((it) => (isSelected(it.at) && it.marketData?.exchangeFaults) || []);
      return [...new Set(faults.map(({ kind, pair }) => pair ?? kind))];
    };
    expect(listFaults((at) => at > BAN.from && at <= BAN.to)).toEqual(["ban"]);
    expect(listFaults((at) => at > OUTAGE.from && at <= OUTAGE.to)).toEqual(["outage"]);
    expect(listFaults((at) => at < PAUSE.from && isUndisturbed(at))).toEqual([]);
    expect(listFaults((at) => at > PAUSE.from)).toEqual([PAUSE.pair]);
  });

  test("no request caused a ban, and during the injected ban each endpoint got no requests after the first refusal", () => {
    const requests = outcomes.flatMap((it) => it.requests);
    expect(requests.filter(({ code }) => code === BAN_FOR_ERRORS).slice(0, 3)).toEqual([]);
    const banned = requests.filter(({ code }) => code === 100410);
    expect(banned.filter(({ at }) => at < BAN.from || at >= BAN.to)).toEqual([]);
    // A request of the app's and one of the preload's can be in flight together.
    for (const { endpoint, at } of banned)
      expect(at - banned.find((it) => it.endpoint === endpoint)!.at).toBeLessThanOrEqual(300);
    expect(requests.filter(({ code }) => code === 109415).length).toBeLessThanOrEqual(4 + (NOW - PAUSE.from) / HOUR);
  });

  test("the data coverage check passes for all but the paused pair, and fails without the worker's list of the exchange's gaps", async () => {
    const listFailing = async (known: MarketDataReport | undefined): Promise<string[]> => {
      const { cells } = await measureStoredCoverage(simulation, NOW, known);
      return [...new Set(cells.filter((it) => it.verdict !== "pass").map((it) => it.pair))].sort();
    };
    expect(await listFailing(report)).toEqual([PAUSE.pair]);
    expect(await listFailing(undefined)).toEqual(expect.arrayContaining(HOLES.map(({ pair }) => pair)));
  });

  test("the smoke test's freshness check is inconclusive, not failed, when the worker reports that the exchange paused the stale pair", async () => {
    expect(await checkSmokeFreshness(simulation, NOW, report)).toMatchObject({ verdict: "inconclusive" });
    expect(await checkSmokeFreshness(simulation, NOW)).toMatchObject({ verdict: "fail" });
  });

  test("the FeedsSilent alert's condition was true only around the worker's starts, the injected ban and outage, and for the paused pair", () => {
    expect([...new Set(findSilentFeeds(simulation, NOW).map(({ pair }) => pair))]).toEqual([PAUSE.pair]);
    const isServed = `(pair <> '${PAUSE.pair}' OR at < to_timestamp(${PAUSE.from / 1_000}))`;
    expect(simulation.query(`SELECT * FROM soak_silences WHERE ${IS_UNDISTURBED} AND ${isServed} LIMIT 20`)).toEqual(
      [],
    );
    expect(simulation.query("SELECT feed FROM soak_silences")).toContain("open_interest");
  });

  test("with the documented staleness thresholds, no feed was stale enough to pause a trading agent outside the injected faults", () => {
    const raised = Object.entries(readRaisedThresholds()).map(
      ([source, seconds]) => `WHEN '${source}' THEN ${seconds}`,
    );
    // A poll records the newest stored candle's open time. The reduced stream is up to a frame late with that candle,
    // and again with its next record.
    raised.push(`WHEN 'bingx_candles' THEN threshold + ${(2 * FRAME_MS) / 1_000}`);
    const isStale = `age > CASE source ${raised.join(" ")} ELSE threshold END`;
    expect(simulation.query(`SELECT * FROM soak_ages WHERE ${IS_UNDISTURBED} AND ${isStale} LIMIT 20`)).toEqual([]);
  });
});
