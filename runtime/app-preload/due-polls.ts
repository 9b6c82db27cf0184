/**
 * Polls each REST market data feed as soon as it is due, because the app's own scheduler polls too late. That scheduler
 * waits a full interval after startup, and then skips every second tick, because a poll is due one interval after the
 * previous one ended. With the default settings, the data then becomes old enough for the app to pause its trading
 * agent.
 */
import { FEED_NAMES } from "../../contracts/markets";
import { describeError } from "../shared/errors";
import type { AppMarketDataFunctions } from "./app-functions";
import { MINUTE_MS, sleepUnref } from "./time";

/** Delay before retrying a poll, for example while another ingestion run holds the feed's lock. */
const RETRY_MS = 15_000;
/** Feeds that become due within this time of each other share one poll. */
const TOGETHER_MS = 10_000;
const MARGIN_MS = 250;

type PollFunctions = Pick<AppMarketDataFunctions, "shouldRunIngestion" | "runBingxMarketDataIngest">;

/**
 * Polls the feeds forever, but only when one is due: each attempt adds an ingestion run, and the app's scheduler reads
 * only the latest 100.
 */
export async function pollFeedsWhenDue(app: PollFunctions, mayPoll = (): boolean => true): Promise<never> {
  for (;;) {
    try {
      const waitMs = mayPoll() ? await readWait(app) : RETRY_MS;
      // Wait at most two minutes, because the operator may change the feeds' schedule meanwhile.
      if (waitMs > 0) await sleepUnref(Math.min(waitMs + MARGIN_MS, 2 * MINUTE_MS));
      else
        await sleepUnref(
          (await app.runBingxMarketDataIngest({ trigger: "schedule" })).length > 0 ? MARGIN_MS : RETRY_MS,
        );
    } catch (error) {
      console.error(`gvfx: the poll failed: ${describeError(error)}`);
      await sleepUnref(MINUTE_MS);
    }
  }
}

/** Returns the time until the next poll, or Infinity if every feed is paused. */
async function readWait(app: PollFunctions): Promise<number> {
  const waits = await Promise.all(
    FEED_NAMES.map(async (feed) => {
      const due = await app.shouldRunIngestion({ sourceType: "bingx", sourceId: null, feed, trigger: "schedule" });
      if (due.allowed) return 0;
      if (due.reason === "paused") return Infinity;
      return due.reason === "running" || !due.nextRunAt
        ? RETRY_MS
        : Math.max(1, Date.parse(due.nextRunAt) - Date.now());
    }),
  );
  return Math.max(...waits.filter((wait) => wait <= Math.min(...waits) + TOGETHER_MS));
}
