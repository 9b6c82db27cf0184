/** Tests how a list of checks, or a coverage report, becomes a gate's outcome. */
import { combineCheckResults } from "../../../scripts/health/acceptance/result";
import { judgeMarketDataCoverage } from "../../../scripts/migration/cutover/world/coverage";
import type { CoverageReport } from "../../../scripts/data/backfill/report";
import { fail, inconclusive, pass, type CheckOutcome } from "../../../scripts/command/outcome";

const result = (title: string, outcome: CheckOutcome) => ({ id: title, title: `server-1: ${title}`, outcome });

test("passes when all checks pass, and otherwise names each failed check with its fix", () => {
  const [ahead, silent] = [fail("3 s ahead", "start chrony"), inconclusive("no answer", "log in")];
  expect(combineCheckResults([result("clock", pass("0 ms")), result("disk", pass("fast"))], "gvfx doctor")).toEqual(
    pass(expect.stringMatching(/^2 /) as string),
  );
  expect(
    combineCheckResults([result("clock", ahead), result("disk", silent), result("ports", pass("free"))], "gvfx doctor"),
  ).toEqual(
    fail(
      expect.stringMatching(/^1 of 3 .*: server-1: clock: 3 s ahead$/) as string,
      expect.stringMatching(/^start chrony.*gvfx doctor$/) as string,
    ),
  );
  expect(combineCheckResults([result("disk", silent)], "gvfx doctor")).toEqual(
    inconclusive(
      expect.stringMatching(/^1 of 1 .*: server-1: disk: no answer$/) as string,
      expect.stringMatching(/^log in.*gvfx doctor$/) as string,
    ),
  );
});

test("an empty list of checks does not pass, and more than a few are counted instead of listed", () => {
  expect(combineCheckResults([], "gvfx doctor").verdict).toBe("inconclusive");
  const many = Array.from({ length: 9 }, (_, index) => result(`check ${index}`, fail("bad", "fix it")));
  expect(combineCheckResults(many, "gvfx doctor")).toMatchObject({
    detail: expect.stringMatching(/^9 of 9 .*check 5: bad; .*\b3\b/),
    mend: expect.stringMatching(/^fix it.*gvfx doctor$/),
  });
});

const cell = (verdict: "pass" | "fail" | "inconclusive", reasons: readonly string[]) => ({
  pair: "BTC-USDT",
  feed: "candles" as const,
  table: "bingx_candles",
  verdict,
  reasons,
  since: "2026-01-01T00:00:00Z",
  series: [],
});
const report = (verdict: CoverageReport["verdict"], cells: CoverageReport["cells"]): CoverageReport => ({
  version: 1,
  environment: "production",
  side: "nomad",
  convex: "http://c",
  at: "2026-01-01T12:00:00Z",
  verdict,
  pairs: ["BTC-USDT"],
  cells,
});

test("coverage: missing data is named, and data that could not be judged is inconclusive", () => {
  expect(
    judgeMarketDataCoverage(report("pass", [cell("pass", [])]), {
      coverage: "gvfx data coverage",
      backfill: "gvfx data backfill",
    }),
  ).toMatchObject({ verdict: "pass" });
  expect(
    judgeMarketDataCoverage(report("fail", [cell("fail", ["60 missing"]), cell("inconclusive", ["unread"])]), {
      coverage: "gvfx data coverage",
      backfill: "gvfx data backfill",
    }),
  ).toMatchObject({
    verdict: "fail",
    detail: expect.stringMatching(/^1 of 2 .*BTC-USDT candles: 60 missing$/),
    mend: expect.stringContaining("gvfx data backfill"),
  });
  expect(
    judgeMarketDataCoverage(report("inconclusive", [cell("inconclusive", ["unread"])]), {
      coverage: "gvfx data coverage",
      backfill: "gvfx data backfill",
    }).verdict,
  ).toBe("inconclusive");
});
