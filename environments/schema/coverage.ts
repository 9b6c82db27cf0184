/** Schema of the market data that must be present before trading. `gvfx data coverage` checks these requirements. */
import * as z from "zod";
import { FEED_NAMES, FEED_DEFINITIONS, type Feed } from "../../contracts/markets";
import { duration, withExample } from "./fields";

/** Returns the schema of a candle interval in the notation of the app and the exchange, such as "1m". */
const interval = (example: string) =>
  withExample(
    z.string().regex(/^[1-9]\d?[mhdwM]$/, 'must be a candle interval: a number and m, h, d, w or M, for example "1m"'),
    example,
  );

const maxSilenceSchema = (feed: Feed) =>
  duration(FEED_DEFINITIONS[feed].silence).prefault(FEED_DEFINITIONS[feed].silence);
const maxSilenceFields = Object.fromEntries(FEED_NAMES.map((feed) => [feed, maxSilenceSchema(feed)])) as Record<
  Feed,
  ReturnType<typeof maxSilenceSchema>
>;

export const marketDataCoverageSchema = z.strictObject({
  /** Window in which candles and funding rates must be complete. A backfill can fill gaps in them. */
  history: duration("30d"),
  /** Candle intervals that must have no gaps. */
  intervals: withExample(
    z
      .array(interval("1m"))
      .min(1)
      .refine((all) => new Set(all).size === all.length, "names an interval twice"),
    ["1m", "1h"],
  ),
  /** Window checked for gaps in feeds that cannot be backfilled. The worker must have run throughout. */
  live: duration("15m"),
  /** Longest allowed gap in `<key>`, including the time since its last row. */
  maxSilence: z.strictObject(maxSilenceFields),
});
