/** How long a release waits for the new worker's comparison and polls, with doubles of its report and of the clock. */
import type { ExchangeFault } from "../../runtime/shared/exchange-faults";
import { failedOutcome, passedOutcome } from "../../scripts/command/outcome";
import { listExchangeFaults, type MarketDataReportOrError } from "../../scripts/data/backfill/worker-report";
import { markInconclusiveOnExchangeFault } from "../../scripts/health/acceptance/exchange-faults";
import { waitForSmokeChecks } from "../../scripts/release/checks";
import {
  checkMarketDataReport,
  EXCHANGE_COMPARISON_CHECK_ID,
  findRegressions,
} from "../../scripts/release/market-data-checks";
import { reportAt } from "../health/acceptance/support/worker-report";

const STARTING = { startedAt: 1_000, missing: [], isPaused: false };
const compared = (seconds: number, differing: string[] = []) => ({
  ...reportAt(seconds * 1e3, differing),
  ...STARTING,
});
const equalAt30 = (s: number) => (s < 30 ? STARTING : compared(s));
const failingWith = (comparisonError: string) => () => ({ ...STARTING, comparisonError });
const faultOf = (kind: ExchangeFault["kind"], symbol?: string) => ({ exchangeFaults: [{ kind, symbol, message: "" }] });
const refusedAs = (kind: ExchangeFault["kind"]) => () => ({
  ...STARTING,
  comparisonError: "refused",
  ...faultOf(kind),
});
/** The pair whose rows the failing checks lack. */
const PAIR = "XAUTUSDT";
const DATA = ["worker-writes", "fresh", "alive"];

interface Scenario {
  /** The report, by the seconds since the worker's task started. */
  readonly report: (seconds: number) => MarketDataReportOrError;
  /** Other checks, and the second until which they fail. */
  readonly failing?: readonly [readonly string[], number];
  readonly baseline?: readonly string[];
}

/** Expected: the seconds waited, the comparison's verdict, and the checks that cause a rollback. */
test.each<readonly [string, Scenario, readonly [number, string, readonly string[]]]>([
  ["equal rows", { report: equalAt30 }, [30, "pass", []]],
  [
    "a difference after a late start",
    { report: (s) => (s < 120 ? STARTING : compared(s, ["BTC-USDT 1h"])) },
    [120, "fail", [EXCHANGE_COMPARISON_CHECK_ID]],
  ],
  ["a fixed difference", { report: equalAt30, baseline: [EXCHANGE_COMPARISON_CHECK_ID] }, [30, "pass", []]],
  ["a missing function", { report: () => ({ ...STARTING, missing: ["a"] }) }, [0, "inconclusive", ["app-function:a"]]],
  ["the previous worker's equal rows", { report: () => reportAt(0) }, [180, "inconclusive", []]],
  [
    "the previous worker's faults",
    { report: (s) => (s < 10 ? { ...reportAt(0, ["BTC-USDT 1h"]), missing: ["a"] } : equalAt30(s)) },
    [30, "pass", []],
  ],
  ["an expired comparison", { report: () => compared(-601) }, [180, "inconclusive", []]],
  ["no report", { report: () => new Error("404") }, [180, "inconclusive", []]],
  [
    "a paused feed",
    { report: () => ({ ...STARTING, isPaused: true }), failing: [["worker-writes"], Infinity] },
    [0, "inconclusive", []],
  ],
  ["an outage", { report: refusedAs("outage"), failing: [DATA, Infinity] }, [300, "inconclusive", []]],
  ["a ban", { report: refusedAs("ban"), failing: [["worker-writes"], Infinity] }, [300, "inconclusive", []]],
  ["an unknown refusal", { report: refusedAs("unknown"), failing: [DATA, Infinity] }, [300, "inconclusive", []]],
  ["our own error", { report: refusedAs("request"), failing: [DATA, Infinity] }, [180, "inconclusive", DATA]],
  [
    "an outage after the comparison",
    { report: (s) => ({ ...equalAt30(s), ...(s > 40 && faultOf("outage")) }), failing: [DATA, Infinity] },
    [300, "pass", []],
  ],
  [
    "an outage that ends",
    { report: (s) => ({ ...equalAt30(s), ...faultOf("outage") }), failing: [DATA, 100] },
    [100, "pass", []],
  ],
  [
    "a pair that was paused before",
    {
      report: (s) => ({ ...equalAt30(s), ...faultOf("symbol", "XAUT-USDT") }),
      failing: [["fresh"], Infinity],
      baseline: ["inconclusive:fresh"],
    },
    [30, "pass", []],
  ],
  [
    "a symbol that the release misspells",
    { report: (s) => ({ ...equalAt30(s), ...faultOf("symbol", "XAU-USDT") }), failing: [["fresh"], Infinity] },
    [300, "pass", ["fresh"]],
  ],
  [
    "a difference with the repair off",
    { report: (s) => ({ ...compared(s, ["BTC-USDT 1h"]), isRepairOff: true }) },
    [180, "inconclusive", []],
  ],
  [
    "a store that loses rows",
    { report: failingWith("the app did not store the exchange's candle"), failing: [DATA, Infinity] },
    [180, "inconclusive", DATA],
  ],
  ["a poll that ends after 150 s", { report: equalAt30, failing: [["worker-writes"], 150] }, [150, "pass", []]],
  ["no poll", { report: equalAt30, failing: [["worker-writes"], Infinity] }, [300, "pass", ["worker-writes"]]],
  ["a silent stream", { report: equalAt30, failing: [DATA, Infinity] }, [90, "pass", DATA]],
  [
    "a broken API",
    { report: () => STARTING, failing: [["api-health"], Infinity] },
    [90, "inconclusive", ["api-health"]],
  ],
])(
  "the market data checks of a release give the expected wait, verdict and regressions for %s",
  async (_, { report, failing: [ids, until] = [[], 0], baseline = [] }, expected) => {
    let now = 0;
    const runOnce = async () => [
      ...checkMarketDataReport(report(now / 1e3), 0, now),
      ...ids.map((id) => ({
        id,
        title: id,
        outcome:
          now / 1e3 < until
            ? markInconclusiveOnExchangeFault(failedOutcome("", ""), listExchangeFaults(report(now / 1e3)), [PAIR])
            : passedOutcome(""),
      })),
    ];
    const clock = { now: () => now, wait: async (ms: number) => void (now += ms) };
    const checks = await waitForSmokeChecks(runOnce, baseline, { clock });
    expect([
      now / 1e3,
      checks.find(({ id }) => id === EXCHANGE_COMPARISON_CHECK_ID)!.outcome.verdict,
      findRegressions(checks, baseline).map(({ id }) => id),
    ]).toEqual(expected);
  },
);
