/** `gvfx status` lists an open page as a problem unless a problem of its own names the page's ID. */
import type { MarketDataReport } from "../../../contracts/market-data-report";
import { Duration } from "../../../contracts/units";
import { updateMarketDataAlerts } from "../../../runtime/guardian/market-data-pages";
import { formatConditionId, type AlertCondition, type OpenPage } from "../../../runtime/guardian/paging/conditions";
import type { PageStore } from "../../../runtime/guardian/paging/store";
import { reportPositionMismatches } from "../../../runtime/guardian/position-books";
import { comparePositions } from "../../../runtime/shared/position-comparison";
import type { ObservedPlatform } from "../../../scripts/health/status/report";
import { books, long, order, reading } from "../../trading/support/readings";
import { backup, before, certificate, NOW, platform, status } from "./support/observed";

type Results = NonNullable<Parameters<typeof status>[1]>;

const page = (id: string, summary: string, keys: readonly string[] = [""]): OpenPage => ({
  id,
  severity: "critical",
  summary,
  conditions: Object.fromEntries(keys.map((key) => [formatConditionId(id, key), { severity: "critical", level: 0 }])),
});

/** Counts the problems that the open pages add to those that status finds itself. */
const countListed = (pages: readonly OpenPage[], results: Results, seen: Partial<ObservedPlatform> = {}): number =>
  status(seen, { ...results, pages: { value: pages } }).problems.length - status(seen, results).problems.length;

/** Returns the pages that a monitor reports to a double of the store, which opens each condition at once. */
function collectPages(monitor: (store: PageStore) => void): OpenPage[] {
  const pages: OpenPage[] = [];
  const report = (id: string, conditions: readonly AlertCondition[]): void => {
    const keys = conditions.map(({ key = "" }) => key);
    if (keys.length > 0) pages.push(page(id, "In other words", keys));
  };
  monitor({ report } as unknown as PageStore);
  return pages;
}

const marketData = (differing: string[], pairs: string[], missing: string[]): MarketDataReport => ({
  startedAt: +NOW - 3_600_000,
  isPaused: false,
  missing,
  comparison: { at: +NOW, validUntil: +NOW + 300_000, rows: 84, differing },
  exchangeFaults: pairs.map((pair) => ({ kind: "symbol", pair, message: "delisted" })),
});

test("a page that quotes an unrelated problem is listed", () => {
  const sealed = { vault: { value: { initialized: true, sealed: true } } };
  const quoting = page("failed-run:gvfx-job-report", `The run failed: ${status(sealed).problems[0].what}`);
  expect(countListed([quoting], {}, sealed)).toBe(1);
  expect(countListed([page("outage:vault", "In other words")], {}, sealed)).toBe(0);
});

test("a page is not listed twice if its problem is reworded", () => {
  const late = { ...backup, what: "latest backup", since: before(Duration.hours(3)) };
  const ending = { ...certificate, what: "The certificate of server-1", at: NOW };
  const pages = [page("late:backup", "Late"), page("measured:CertificateEnds:server-1", "Ends")];
  expect(countListed(pages, { backup: { value: [late] }, ends: { value: [ending] } })).toBe(0);
});

test("a page for one node is not hidden by a node whose name begins the same", () => {
  const nodes = [{ name: "server-1", status: "down", eligible: true, draining: false }];
  const nomad = { value: { ...("value" in platform.nomad ? platform.nomad.value : undefined!), nodes } };
  expect(
    ["server-1", "server-10"].map((node) => countListed([page(`outage:node:${node}`, "")], {}, { nomad })),
  ).toEqual([0, 1]);
});

test("the market data pages are listed until status has found each of their conditions", () => {
  const all = marketData(["BTC-USDT 1h", "BTC-USDT funding"], ["A-USDT", "B-USDT"], ["f in a.ts", "g in b.ts"]);
  const some = marketData(["BTC-USDT 4h"], ["A-USDT"], ["f in a.ts"]);
  const pages = collectPages((store) =>
    updateMarketDataAlerts(store, { owner: "nomad", report: all, now: +NOW, uptimeMs: +NOW }),
  );
  expect([all, some].map((value) => countListed(pages, { marketData: { value } }))).toEqual([0, 3]);
});

test("the page for the books is listed until status has found each difference and order", () => {
  const [all, some] = [[order(long(1), 600_000)], []].map((orders) =>
    comparePositions(reading(books([long(1)], orders), [long(5)])),
  );
  const pages = collectPages((store) => reportPositionMismatches(store, all, []));
  expect([all, some].map((positions) => countListed(pages, { positions }))).toEqual([0, 1]);
});

test.each([[["BTC-USDT:LONG:missing"]], [[]]])("a page whose fault is absent just now is listed: %j", (keys) => {
  expect(countListed([page("positions:books", "The books differ. It is flapping.", keys)], {})).toBe(1);
});
