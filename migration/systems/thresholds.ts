/**
 * Sets the app's freshness thresholds where the operator has set none. The app's API cannot do that: it reports a
 * stored value like a default, and its PATCH overwrites every pair. So rows are inserted into the app's table, and read
 * back through the API.
 */
import { z } from "zod";
import { quoteSqlLiteral } from "../../contracts/sql";
import type { AppApiGetter } from "../../runtime/guardian/agent-runs";
import { allowInDryRun } from "../../scripts/command/write-guard";
import type { SqlDatabase } from "../../scripts/systems/legacy/psql";

/**
 * Freshness thresholds in seconds, by the app's source type, for the feeds whose default does not hold. The app pauses
 * its agent when a feed is older than its threshold.
 */
const FRESHNESS_THRESHOLDS: Readonly<Record<string, number>> = {
  // The default equals the funding period, so the feed is stale from each settlement until the next poll.
  bingx_funding: 29_400,
  // These feeds are only polled, and a poll and its pause take longer than the default of 120 s.
  bingx_open_interest: 300,
  bingx_index_price: 300,
  bingx_trades: 300,
};

const statusSchema = z.array(
  z.object({
    pair: z.string(),
    source_type: z.string(),
    enabled: z.boolean(),
    status: z.string(),
    last_seen_at: z.string().nullable(),
    freshness_threshold_seconds: z.number(),
  }),
);

export interface FeedThreshold {
  readonly pair: string;
  readonly source: string;
  readonly enabled: boolean;
  /** The threshold that the app applies. */
  readonly seconds: number;
  readonly wantedSeconds: number;
  /**
   * "default": to be set. "stored": a row exists, and is kept. "unseen": the app has no record of the feed, and would
   * report it as unavailable if it had a row.
   */
  readonly state: "default" | "stored" | "unseen";
}

export interface FreshnessThresholds {
  /** Returns the thresholds of the ingested pairs. Changes nothing. */
  read(): Promise<readonly FeedThreshold[]>;
  /** Stores the wanted value of each feed, unless it has a row by now. */
  store(feeds: readonly FeedThreshold[]): Promise<void>;
}

/** @param pairs the ingested pairs */
export function createFreshnessThresholds(
  readApp: AppApiGetter,
  database: SqlDatabase,
  pairs: readonly string[],
): FreshnessThresholds {
  return {
    async read() {
      // The API comes first, because the app creates its tables on first use.
      const statuses = statusSchema.parse(await readApp("/data-sources/status"));
      const stored = await allowInDryRun("read", () =>
        database.query("SELECT pair, source_type FROM data_source_configs;"),
      );
      return Object.entries(FRESHNESS_THRESHOLDS).flatMap(([source, wantedSeconds]) =>
        pairs.map((pair): FeedThreshold => {
          const row = statuses.find((status) => status.pair === pair && status.source_type === source);
          if (!row) throw new Error(`the app's API reports no source ${source} for ${pair}`);
          const isUnseen = row.last_seen_at === null && row.status === "ok";
          const state = stored.includes(`${pair}|${source}`) ? "stored" : isUnseen ? "unseen" : "default";
          return { pair, source, enabled: row.enabled, seconds: row.freshness_threshold_seconds, wantedSeconds, state };
        }),
      );
    },
    async store(feeds) {
      if (feeds.length === 0) return;
      const rows = feeds.map(
        ({ pair, source, enabled, wantedSeconds }) =>
          `(gen_random_uuid(), ${quoteSqlLiteral(pair)}, ${quoteSqlLiteral(source)}, ${enabled}, ${wantedSeconds})`,
      );
      await database.query(
        "INSERT INTO data_source_configs (id, pair, source_type, enabled, freshness_threshold_seconds) " +
          `VALUES ${rows.join(", ")} ON CONFLICT (pair, source_type) DO NOTHING;`,
      );
    },
  };
}

/** Returns one line for each group of pairs that get the same treatment. */
export function describeThresholds(feeds: readonly FeedThreshold[]): string[] {
  const groups = new Map<string, string[]>();
  for (const { pair, source, seconds, wantedSeconds, state } of feeds) {
    const treatment = {
      default: `${seconds} s -> ${wantedSeconds} s`,
      stored: `keeps its stored ${seconds} s${seconds < wantedSeconds ? ` (${wantedSeconds} s is advised)` : ""}`,
      unseen: `keeps ${seconds} s until the app has seen the feed`,
    }[state];
    const key = `${source}: ${treatment}`;
    groups.set(key, [...(groups.get(key) ?? []), pair]);
  }
  return [...groups].map(([key, pairs]) => `${key}, for ${pairs.join(", ")}`);
}
