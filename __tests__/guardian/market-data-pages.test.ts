/** The pages about market data. */
import type { MarketDataReport } from "../../contracts/market-data-report";
import { updateMarketDataAlerts } from "../../runtime/guardian/market-data-pages";
import type { PageStore } from "../../runtime/guardian/paging/store";
import { recordPageLines } from "./support/page-recorder";

describe("market data", () => {
  const STARTED: MarketDataReport = { startedAt: 0, missing: [], isPaused: false };
  const compared = (differing: string[], validUntil = 2): MarketDataReport => ({
    ...STARTED,
    comparison: { at: 0, validUntil, rows: 9, differing, example: "close 2, not 1" },
  });
  let pages: PageStore;
  let alerts: string[];
  const see = (report: MarketDataReport | undefined, owner = "nomad") =>
    updateMarketDataAlerts(pages, { owner, report, now: 1, uptimeMs: 1 });
  beforeEach(() => void (pages = recordPageLines(() => 1, (alerts = []))));

  test("a mismatch with the exchange's data alerts once, even across a worker restart, until a current comparison finds none", () => {
    const differs = compared(["BTC-USDT 1h", "BTC-USDT funding"]);
    for (const report of [differs, differs, undefined, STARTED, compared([], 0), differs]) see(report);
    expect(alerts).toEqual([
      "critical Stored market data differs from the exchange's in BTC-USDT 1h, BTC-USDT funding (close 2, not 1). " +
        "Fix: see docs/reference/app-faults.md, and check that marketDataCorrections is not false. " +
        "If a release caused it: gvfx release roll-back",
    ]);
    expect(pages.list()).toMatchObject([{ id: "market-data:differing" }]);
    see(compared([]));
    see(compared([]));
    expect([alerts.slice(1), pages.list()]).toEqual([[expect.stringMatching(/^info Resolved/)], []]);
  });

  test("pages once, with the function's name, if the app lacks a function that the platform's market data code needs", () => {
    const lacking = { ...STARTED, missing: ["listCandles in candles.ts"] };
    for (const report of [lacking, STARTED, lacking, compared([])]) see(report);
    expect(alerts).toEqual([
      expect.stringMatching(/^critical The app lacks listCandles in candles.ts/),
      expect.stringMatching(/^info Resolved/),
    ]);
  });

  test("a rollback to legacy closes the alert about differing market data as 'No longer checked'", () => {
    for (const owner of ["nomad", "nobody", "legacy", "legacy"]) see(compared(["BTC-USDT 1h"]), owner);
    expect([alerts.slice(1), pages.list()]).toEqual([[expect.stringMatching(/^info No longer checked/)], []]);
  });
});

test("a pair that the exchange has paused pages once, even across a worker restart, and suppresses stale-feed alerts only for that pair", () => {
  let now = 0;
  const alerts: string[] = [];
  const pages = recordPageLines(() => now, alerts);
  const paused = [{ kind: "symbol", symbol: "XAUT-USDT", pair: "XAUTUSDT", message: "109415" }] as const;
  function watch(
    minutes: number,
    startedAt: number,
    exchangeFaults: MarketDataReport["exchangeFaults"],
    stale: string[],
  ): void {
    for (const end = now + minutes * 60_000; now < end; now += 30_000) {
      updateMarketDataAlerts(pages, {
        owner: "nomad",
        now,
        uptimeMs: now - startedAt,
        report: { startedAt, missing: [], isPaused: false, exchangeFaults },
      });
      const feeds = stale.map((pair) => ({ key: `ticker:${pair}`, severity: "critical", summary: pair }) as const);
      pages.report("measured:FeedsSilent", feeds, { kind: "measured" });
    }
  }
  watch(3, 0, paused, []);
  expect(alerts).toEqual([]);
  watch(20, 0, paused, ["XAUTUSDT"]);
  const restartedAt = now;
  watch(2, restartedAt, undefined, ["XAUTUSDT"]);
  watch(5, restartedAt, paused, ["XAUTUSDT"]);
  expect(alerts).toEqual([expect.stringMatching(/^critical There is no market data for XAUTUSDT \(109415\)/)]);
  watch(1, restartedAt, paused, ["XAUTUSDT", "BTC-USDT"]);
  watch(1, restartedAt, [], []);
  expect(alerts.slice(1)).toEqual(["critical BTC-USDT", expect.stringMatching(/^info Resolved/)]);
});
