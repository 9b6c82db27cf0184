/** The platform's own judgements of the stored market data, with production's thresholds and at a simulated time. */
import { listExporterSqlQueries } from "../../../constructs/metrics/queries";
import type { MarketDataReport } from "../../../contracts/market-data-report";
import type { Feed } from "../../../contracts/markets";
import type { CheckOutcome } from "../../../scripts/command/outcome";
import type { MarketDataReader } from "../../../scripts/data/backfill/market-data";
import { measureCoverage } from "../../../scripts/data/backfill/measure";
import { createPostgresMarketDataReader } from "../../../scripts/data/backfill/postgres-market-data";
import type { CoverageReport } from "../../../scripts/data/backfill/report";
import { smokeChecks, type SmokeOptions } from "../../../scripts/health/acceptance/smoke";
import { ENVIRONMENT, type Simulation } from "./simulation";

const { coverage } = ENVIRONMENT;

/** The exporter's query for the age of each pair's feeds, which the alert FeedsSilent reads. */
const FEED_AGES = listExporterSqlQueries(ENVIRONMENT).find(({ name }) => name === "gvfx_feed")!.sql;
const LIMITS = Object.entries(coverage.maxSilence).map(([feed, { seconds }]) => `('${feed}', ${seconds})`);
/** Selects the pairs and feeds for which the condition of FeedsSilent is true. */
export const SILENT_FEEDS =
  `SELECT pair, feed, age_seconds FROM (${FEED_AGES}) ages ` +
  `JOIN (VALUES ${LIMITS.join(", ")}) limits (feed, seconds) USING (feed) WHERE age_seconds > seconds`;

const atTime = (sql: string, now: number): string =>
  sql.replaceAll(/\b(now|clock_timestamp)\(\)/g, `to_timestamp(${now / 1_000})`);

export function findSilentFeeds(simulation: Simulation, now: number): { pair: string; feed: Feed }[] {
  return simulation
    .query(atTime(SILENT_FEEDS, now))
    .map((line) => line.split("|"))
    .map(([pair, feed]) => ({ pair, feed: feed as Feed }));
}

function createReader(simulation: Simulation, now: number): MarketDataReader {
  const database = { address: "the simulation", query: async (sql: string) => simulation.query(atTime(sql, now)) };
  return createPostgresMarketDataReader(database, simulation.pairs, { lockRuns: async () => [] });
}

export function measureStoredCoverage(
  simulation: Simulation,
  now: number,
  report: MarketDataReport | undefined,
): Promise<CoverageReport> {
  return measureCoverage(createReader(simulation, now), {
    environment: ENVIRONMENT.name,
    side: "nomad",
    pairs: simulation.pairs,
    settings: coverage,
    holes: report?.repair?.holes,
  });
}

/** Runs smoke's check "fresh", which needs none of the options of the other checks. */
export function checkSmokeFreshness(
  simulation: Simulation,
  now: number,
  report?: MarketDataReport,
): Promise<CheckOutcome> {
  const options: Partial<SmokeOptions> = {
    data: createReader(simulation, now),
    pairs: simulation.pairs,
    maxSilence: coverage.maxSilence,
    interval: coverage.intervals[0],
    apart: coverage.live,
    workerRuns: async () => true,
    exchangeFaults: async () => report?.exchangeFaults ?? [],
    commands: { why: "", lease: "", log: "" },
  };
  const check = smokeChecks(options as SmokeOptions).find(({ id }) => id === "fresh")!;
  return check.run(new AbortController().signal);
}
