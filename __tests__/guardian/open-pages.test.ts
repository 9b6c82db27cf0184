/** The register of open pages, and the pages about market data. */
import type { MarketDataReport } from "../../contracts/market-data-report";
import {
  listMarketDataPages,
  updateMarketDataPages,
  type MarketDataPages,
} from "../../runtime/guardian/market-data-pages";
import { OpenPageRegister, type OpenPage } from "../../runtime/guardian/open-pages";

describe("the register", () => {
  const page = (id: string, summary = id): OpenPage => ({ id, severity: "critical", summary });
  let now: number;
  let own: OpenPage[];
  let register: OpenPageRegister;
  beforeEach(() => {
    [now, own] = [0, []];
    register = new OpenPageRegister(
      () => now,
      () => undefined,
    );
    register.register(() => ({ listOpenPages: () => own }));
  });

  test("lists a predecessor's page until it is found again, or for two minutes", () => {
    register.inherit([page("lasting"), page("ended")]);
    own = [page("lasting", "found again")];
    expect(register.list()).toEqual([...own, page("ended")]);
    own = [];
    now = 119_000;
    expect(register.list()).toEqual([page("ended")]);
    now = 120_000;
    expect(register.list()).toEqual([]);
  });

  test("a changing age in a summary does not change what is stored", () => {
    own = [page("late", "31 min")];
    register.listForSuccessor();
    own = [page("late", "32 min")];
    expect(register.listForSuccessor()).toEqual([page("late", "31 min")]);
    own = [];
    expect(register.listForSuccessor()).toEqual([]);
  });
});

describe("market data", () => {
  const STARTED: MarketDataReport = { startedAt: 0, missing: [], isPaused: false };
  const compared = (differing: string[], validUntil = 2): MarketDataReport => ({
    ...STARTED,
    comparison: { at: 0, validUntil, rows: 9, differing, example: "close 2, not 1" },
  });
  let pages: MarketDataPages;
  let alerts: string[];
  const see = (report: MarketDataReport | undefined, owner = "nomad") =>
    updateMarketDataPages(pages, { owner, report, now: 1 }, (severity, text) => alerts.push(`${severity} ${text}`));
  beforeEach(() => void ([pages, alerts] = [{}, []]));

  test("a difference pages once, through a worker's restart, and only a current comparison resolves it", () => {
    const differs = compared(["BTC-USDT 1h", "BTC-USDT funding"]);
    for (const report of [differs, differs, undefined, STARTED, compared([], 0), differs]) see(report);
    expect(alerts).toEqual([
      "critical Stored market data differs from the exchange's in BTC-USDT 1h, BTC-USDT funding (close 2, not 1). " +
        "Fix: see docs/reference/app-faults.md, and check that marketDataCorrections is not false. " +
        "If a release caused it: gvfx release roll-back",
    ]);
    expect(listMarketDataPages(pages)).toMatchObject([{ id: "market-data:differing" }]);
    see(compared([]));
    see(compared([]));
    expect([alerts.slice(1), pages]).toEqual([[expect.stringMatching(/^info Resolved/)], {}]);
  });

  test("a missing function pages once, by name", () => {
    const lacking = { ...STARTED, missing: ["listCandles in candles.ts"] };
    for (const report of [lacking, STARTED, lacking, compared([])]) see(report);
    expect(alerts).toEqual([
      expect.stringMatching(/^critical The app lacks listCandles in candles.ts/),
      expect.stringMatching(/^info Resolved/),
    ]);
  });

  test("a rollback to legacy closes the page, which no worker could resolve", () => {
    for (const owner of ["nomad", "nobody", "legacy", "legacy"]) see(compared(["BTC-USDT 1h"]), owner);
    expect([alerts.slice(1), pages]).toEqual([[expect.stringMatching(/^info No longer checked/)], {}]);
  });
});
