import {
  findFailedIngestionRunIds,
  MarketDataFreshness,
  findUnresolvedRetryQueueItemIds,
  type IngestionRun,
} from "../../runtime/guardian/ingestion-runs";
import { RUN_CLOSED_BY_IMPORT_ERROR_SUMMARY } from "../../scripts/data/convex/runs";

const NOW = Date.parse("2026-01-01T12:00:00Z");
const ago = (seconds: number) => new Date(NOW - seconds * 1_000).toISOString();
const WINDOW = { now: NOW, windowMs: 600_000, timeoutMs: 1_800_000 };
let ids = 0;
/** Builds an ingestion run. `from` and `to` are in seconds ago. Without `to`, the run is still in progress. */
const run = (from: number, to?: number, more: Partial<IngestionRun> = {}): IngestionRun => ({
  id: `run-${(ids += 1)}`,
  source_type: "bingx",
  source_id: null,
  feed: "candles",
  status: to === undefined ? "running" : "succeeded",
  started_at: ago(from),
  finished_at: to === undefined ? null : ago(to),
  ...more,
});

describe("counting unresolved ingestion write failures", () => {
  const at = WINDOW;
  test("a failed run counts until a later one of the same feed succeeds", () => {
    const failed = run(300, 290, { status: "failed", id: "failed" });
    expect(findFailedIngestionRunIds([failed], at)).toEqual(["failed"]);
    expect(findFailedIngestionRunIds([failed, run(200, 190)], at)).toEqual([]);
    expect(findFailedIngestionRunIds([failed, run(400, 390), run(200, 190, { feed: "trades" })], at)).toEqual([
      "failed",
    ]);
    expect(findFailedIngestionRunIds([{ ...failed, started_at: ago(600) }], at)).toEqual([]);
    // A run that a data import closed is not a write failure.
    for (const error_summary of [RUN_CLOSED_BY_IMPORT_ERROR_SUMMARY, "manually cleared hung lock", "timeout"])
      expect(findFailedIngestionRunIds([{ ...failed, error_summary }], at)).toEqual([]);
  });

  test("a feed's latest failed run is not counted while a later run is in progress, but its earlier failed runs are", () => {
    const failed = (from: number, id: string) => run(from, from - 5, { status: "failed", id });
    expect(findFailedIngestionRunIds([failed(300, "stopped"), run(290)], at)).toEqual([]);
    expect(findFailedIngestionRunIds([failed(300, "first"), failed(290, "second"), run(280)], at)).toEqual(["first"]);
    expect(findFailedIngestionRunIds([failed(300, "first"), failed(290, "second"), failed(280, "third")], at)).toEqual([
      "first",
      "second",
      "third",
    ]);
    expect(
      findFailedIngestionRunIds([failed(300, "of another feed"), run(290, undefined, { feed: "trades" })], at),
    ).toEqual(["of another feed"]);
    // A run in progress does not excuse a failure if it started before the failed run, or has exceeded the run timeout.
    expect(findFailedIngestionRunIds([run(310), failed(300, "later")], at)).toEqual(["later"]);
    expect(findFailedIngestionRunIds([failed(300, "stuck"), run(290)], { ...at, timeoutMs: 290_000 })).toEqual([
      "stuck",
    ]);
  });

  test("a pending retry counts once it is older than the rollback trigger's window, and a failed retry if it failed in the look-back period", () => {
    const item = (status: string, created: number, updated = created) => ({
      id: `${status}-${created}`,
      status,
      created_at: ago(created),
      updated_at: ago(updated),
    });
    const unresolved = (...items: ReturnType<typeof item>[]) =>
      findUnresolvedRetryQueueItemIds(items, { ...at, lookBackMs: 86_400_000 });
    expect(
      unresolved(item("pending", 599), item("pending", 600), item("processing", 900), item("succeeded", 900)),
    ).toEqual(["pending-600", "processing-900"]);
    expect(unresolved(item("failed", 86_399), item("failed", 86_401), item("failed", 100_000, 60))).toEqual([
      "failed-86399",
      "failed-100000",
    ]);
  });
});

test("market data is fresh only if an enabled live source was seen within the strictest freshness threshold", () => {
  const row = (seen: string | null, more: object = {}) => ({
    pair: "BTC-USDT",
    source_type: "bingx_trades",
    enabled: true,
    last_seen_at: seen,
    freshness_threshold_seconds: 120,
    ...more,
  });
  const book = row(ago(61), { source_type: "bingx_orderbook", freshness_threshold_seconds: 60 });
  const isFresh = (rows: unknown) => new MarketDataFreshness({ now: () => NOW, steadyNow: () => NOW }).check(rows);
  expect(isFresh([book, row(ago(60))])).toBe(true);
  expect(isFresh([row(ago(120))])).toBe(true);
  for (const rows of [
    [row(ago(121))],
    [book, row(ago(61))],
    [row(ago(-3_600))],
    [row(ago(-30), { source_type: "bingx_candles" })],
    [row(ago(3_600), { source_type: "bingx_funding", freshness_threshold_seconds: 28_800 })],
    [row(ago(1), { source_type: "trades" })],
    [row(null)],
    [row(ago(1), { enabled: false })],
    [row("soon")],
    [row(ago(1), { freshness_threshold_seconds: undefined })],
    [],
    {},
    undefined,
  ])
    expect(isFresh(rows)).toBe(false);
});
