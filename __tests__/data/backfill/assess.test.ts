import { loadEnvironment } from "../../../environments/load";
import { parseEnvironment, EnvironmentError } from "../../../environments/parse";
import { production } from "../../../environments/example";
import { Duration } from "../../../contracts/units";
import { edited } from "../../environments/support/edit";
import {
  assessCandleCoverage,
  assessFeedCoverage,
  computeCoverageWindow,
  type CoverageSettings,
  type RowTimestampsResult,
} from "../../../scripts/data/backfill/assess";
import { type CoverageGap, type SeriesCoverage } from "../../../scripts/data/backfill/report";
import { worstVerdict } from "../../../scripts/command/verdict";

const MINUTE = 60_000;
const NOW = Date.parse("2026-03-10T12:00:30Z");
const { coverage } = loadEnvironment("lab");
const settings: CoverageSettings = {
  ...coverage,
  intervals: ["1m", "1h"],
  maxSilence: { ...coverage.maxSilence, ticker: Duration.seconds(30) },
};

function grid(stepMs: number, from: number): number[] {
  const first = Math.ceil(from / stepMs) * stepMs;
  return Array.from({ length: Math.floor((NOW - first) / stepMs) + 1 }, (_, i) => first + i * stepMs);
}
const candles = (interval: string, stepMs: number): number[] =>
  grid(stepMs, computeCoverageWindow("candles", settings, NOW, interval).from);
const whole = (): Map<string, RowTimestampsResult> =>
  new Map<string, RowTimestampsResult>([
    ["1m", candles("1m", MINUTE)],
    ["1h", candles("1h", 60 * MINUTE)],
  ]);
const every = (stepMs: number, feed: "ticker" | "funding"): number[] =>
  grid(stepMs, computeCoverageWindow(feed, settings, NOW).from);

test("the candle coverage check passes if every interval has a full day of candles", () => {
  expect(assessCandleCoverage("BTC-USDT", whole(), settings, NOW)).toMatchObject({
    pair: "BTC-USDT",
    feed: "candles",
    table: "bingx_candles",
    verdict: "pass",
    reasons: [],
    since: "2026-03-09T12:00:30.000Z",
  });
});

/** Planted candle defects, each with the only interval that must be reported and the expected finding. */
const DEFECTS: readonly (readonly [
  string,
  (readings: Map<string, RowTimestampsResult>) => void,
  "fail" | "inconclusive",
  string,
  Partial<SeriesCoverage> | undefined,
])[] = [
  [
    "one candle missing in one interval",
    (r) => r.set("1m", candles("1m", MINUTE).toSpliced(700, 1)),
    "fail",
    "1m",
    { missing: 1, gaps: [{ from: "2026-03-09T23:40:00.000Z", to: "2026-03-09T23:42:00.000Z", missing: 1 }] },
  ],
  [
    "the newest hours missing",
    (r) => r.set("1h", candles("1h", 60 * MINUTE).slice(0, -4)),
    "fail",
    "1h",
    { missing: 3 },
  ],
  [
    "a window that begins late",
    (r) => r.set("1m", candles("1m", MINUTE).slice(100)),
    "fail",
    "1m",
    { missing: 100, gaps: [expect.objectContaining({ from: "2026-03-09T12:00:30.000Z" }) as CoverageGap] },
  ],
  ["no candle at all of an interval", (r) => r.set("1h", []), "fail", "1h", { rows: 0 }],
  [
    "an interval that cannot be read",
    (r) => r.set("1h", { unread: "could not be read: Convex is away" }),
    "inconclusive",
    "1h",
    undefined,
  ],
  [
    "a clock that is wrong",
    (r) => r.set("1m", [...candles("1m", MINUTE), NOW + 5 * MINUTE]),
    "inconclusive",
    "1m",
    { newest: "2026-03-10T12:05:30.000Z" },
  ],
];
test.each(DEFECTS)(
  "candle coverage does not pass, and names the affected interval, given %s",
  (_, plant, verdict, interval, found) => {
    const readings = whole();
    plant(readings);
    const cell = assessCandleCoverage("BTC-USDT", readings, settings, NOW);
    expect(cell.verdict).toBe(verdict);
    expect(cell.reasons).toEqual([expect.stringMatching(`^${interval}: `)]);
    expect(cell.series.find((one) => one.interval === interval)).toEqual(found && expect.objectContaining(found));
  },
);

test("candle coverage fails if one interval fails and another cannot be read, and both reasons are reported", () => {
  const cell = assessCandleCoverage(
    "BTC-USDT",
    new Map<string, RowTimestampsResult>([
      ["1m", []],
      ["1h", { unread: "away" }],
    ]),
    settings,
    NOW,
  );
  expect(cell).toMatchObject({
    verdict: "fail",
    reasons: [expect.stringMatching(/^1m: /), "1h: away"],
    series: [{ interval: "1m", rows: 0 }],
  });
});

test("for a candle interval longer than the coverage window, such as a month, the window is extended to two candles", () => {
  const month = computeCoverageWindow("candles", settings, NOW, "1M");
  expect(NOW - month.from).toBeGreaterThan(60 * 24 * 3_600_000);
  const cell = assessCandleCoverage(
    "BTC-USDT",
    new Map([["1M", ["2026-02-01", "2026-03-01"].map((date) => Date.parse(date))]]),
    settings,
    NOW,
  );
  expect(cell.verdict).toBe("pass");
  expect(assessCandleCoverage("BTC-USDT", new Map([["1M", [Date.parse("2026-02-01")]]]), settings, NOW).verdict).toBe(
    "pass",
  );
  expect(
    assessCandleCoverage("BTC-USDT", new Map<string, RowTimestampsResult>([["1M", []]]), settings, NOW).verdict,
  ).toBe("fail");
});

test("a live-only feed such as the ticker fails coverage if it is empty or its longest gap between rows exceeds the limit", () => {
  expect(assessFeedCoverage("BTC-USDT", "ticker", every(5_000, "ticker"), settings, NOW)).toMatchObject({
    verdict: "pass",
    table: "bingx_tickers",
  });
  const quiet = every(5_000, "ticker").filter((time) => time < NOW - 70_000 || time > NOW - 30_000);
  expect(assessFeedCoverage("BTC-USDT", "ticker", quiet, settings, NOW)).toMatchObject({
    verdict: "fail",
    reasons: [expect.stringMatching(/ 50\.0 s, .* 30\.0 s, /)],
    series: [{ gapCount: 1, longestSilenceMs: 50_000 }],
  });
  expect(
    assessFeedCoverage(
      "BTC-USDT",
      "ticker",
      every(5_000, "ticker").filter((time) => time < NOW - 40_000),
      settings,
      NOW,
    ).verdict,
  ).toBe("fail");
  expect(assessFeedCoverage("BTC-USDT", "ticker", [], settings, NOW)).toMatchObject({
    verdict: "fail",
    reasons: [expect.stringMatching(/ 3 min$/)],
    series: [{ rows: 0 }],
  });
  expect(assessFeedCoverage("BTC-USDT", "ticker", { unread: "away" }, settings, NOW)).toMatchObject({
    verdict: "inconclusive",
    reasons: ["away"],
    series: [],
  });
});

test("funding coverage expects a row every eight hours of the history window", () => {
  const settlements = every(8 * 3_600_000, "funding");
  expect(settlements).toHaveLength(3);
  expect(assessFeedCoverage("BTC-USDT", "funding", settlements, settings, NOW).verdict).toBe("pass");
  expect(assessFeedCoverage("BTC-USDT", "funding", settlements.toSpliced(1, 1), settings, NOW)).toMatchObject({
    verdict: "fail",
    series: [{ gapCount: 1, longestSilenceMs: 16 * 3_600_000 }],
  });
});

test("the overall verdict is the worst one, and is inconclusive when nothing was checked", () => {
  expect(worstVerdict([])).toBe("inconclusive");
  expect(worstVerdict(["pass", "inconclusive", "fail"])).toBe("fail");
  expect(worstVerdict(["pass", "inconclusive"])).toBe("inconclusive");
  expect(worstVerdict(["pass", "pass"])).toBe("pass");
});

/** Planted errors in the environment, each with the field at which it must be reported. */
const PLANTED: readonly (readonly [string, Record<string, unknown>, RegExp])[] = [
  [
    "a window shorter than the silence in it",
    { "coverage.live": "1m" },
    /coverage\.maxSilence\.(orderbook|trades): .*coverage\.live \(1m\)/,
  ],
  [
    "a history shorter than a settlement",
    { "coverage.history": "8h" },
    /coverage\.maxSilence\.funding: 8h30m .*coverage\.history \(8h\)/,
  ],
  ["an interval that is none", { "coverage.intervals": ["1m", "60s"] }, /coverage\.intervals\[1\]: /],
  ["an interval twice", { "coverage.intervals": ["1m", "1m"] }, /coverage\.intervals: /],
];
test.each(PLANTED)(
  "an environment's coverage settings are rejected, with the field's name, given %s",
  (_, edits, message) => {
    expect(() => parseEnvironment("planted", edited(production, edits))).toThrow(EnvironmentError);
    expect(() => parseEnvironment("planted", edited(production, edits))).toThrow(message);
  },
);

test("the alias pair Gold-USDT fails the coverage check if it has no rows, like any other pair", () => {
  expect(assessFeedCoverage("Gold-USDT", "ticker", [], coverage, NOW).verdict).toBe("fail");
});
