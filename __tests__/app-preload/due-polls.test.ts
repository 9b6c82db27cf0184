/** The polls on a fake clock, with a double of the app's schedule. */
import { FEED_NAMES } from "../../contracts/markets";
import type { AppMarketDataFunctions } from "../../runtime/app-preload/app-functions";
import { pollFeedsWhenDue } from "../../runtime/app-preload/due-polls";
import { sleepUnref, toIso } from "../../runtime/app-preload/time";
import { clock, useFakeClock } from "./support/app-double";

useFakeClock(0);

/** Returns the second at which each poll started, and the number of feeds that it covered. */
async function simulate(seconds: number, intervalS: number, paused: readonly string[] = []) {
  const dueAt = new Map<string, number>(FEED_NAMES.map((feed) => [feed, 20_000]));
  const listDue = () => FEED_NAMES.filter((feed) => !paused.includes(feed) && Date.now() >= dueAt.get(feed)!);
  const polls: number[][] = [];
  void pollFeedsWhenDue({
    shouldRunIngestion: async ({ feed }) =>
      paused.includes(feed)
        ? { allowed: false, reason: "paused" }
        : { allowed: Date.now() >= dueAt.get(feed)!, reason: "interval", nextRunAt: toIso(dueAt.get(feed)!) },
    async runBingxMarketDataIngest() {
      const feeds = listDue();
      polls.push([Math.floor(Date.now() / 1_000), feeds.length]);
      // Each feed's run ends a little after the previous one's.
      for (const feed of feeds) dueAt.set(feed, await sleepUnref(1_000).then(() => Date.now() + intervalS * 1_000));
      return feeds;
    },
  });
  await clock.tickAsync(seconds * 1_000);
  return polls;
}

test("each market data poll starts as soon as all of its feeds are due", async () => {
  expect(await simulate(200, 60)).toEqual([20, 87, 154].map((second) => [second, 7]));
});

test("feeds with a one-hour refresh interval are polled exactly once an hour", async () => {
  expect(await simulate(7_300, 3_600)).toEqual([20, 3_627, 7_234].map((second) => [second, 7]));
});

test("a paused feed does not delay the polls of the other feeds, and no poll starts if all feeds are paused", async () => {
  expect(await simulate(100, 60, ["candles"])).toEqual([20, 86].map((second) => [second, 6]));
  expect(await simulate(7_200, 60, FEED_NAMES)).toEqual([]);
});

describe("a scheduled poll of the market data feeds", () => {
  type Due = Awaited<ReturnType<AppMarketDataFunctions["shouldRunIngestion"]>>;
  const dueAt = (ms: number): Due => ({ allowed: false, reason: "interval", nextRunAt: toIso(ms) });

  /** Returns the time of the schedule's second reading. @param first the candles' state; `others` is the rest's */
  async function findNextReading(first: Due, others: Due, ingest = async (): Promise<unknown[]> => []) {
    const times: number[] = [];
    void pollFeedsWhenDue({
      shouldRunIngestion: async ({ feed }) => (feed === "candles" ? (times.push(Date.now()), first) : others),
      runBingxMarketDataIngest: ingest,
    });
    await clock.tickAsync(120_000);
    return times[1];
  }

  test.each<[string, Due, Due, number]>([
    ["waits for feeds that are due within ten seconds", dueAt(20_000), dueAt(30_000), 30_250],
    ["does not wait for later feeds", dueAt(20_000), dueAt(30_001), 20_250],
    ["reads a changed schedule after two minutes", dueAt(600_000), dueAt(600_000), 120_000],
    ["waits for a running ingest", { ...dueAt(90_000), reason: "running" }, dueAt(90_000), 15_250],
    ["waits for a feed without a time", { allowed: false }, dueAt(90_000), 15_250],
    ["is not started for a feed that the app still refuses", dueAt(-5), dueAt(90_000), 251],
    ["is repeated after 15 s if it got no lock", { allowed: true }, { allowed: true }, 15_000],
  ])("%s", async (_, first, others, next) => expect(await findNextReading(first, others)).toBe(next));

  test("is followed at once by the next check of the schedule, or a minute later if it failed", async () => {
    const due = { allowed: true };
    const error = jest.spyOn(console, "error").mockImplementation(() => undefined);
    expect(await findNextReading(due, due, () => Promise.reject(new Error("refused")))).toBe(60_000);
    expect(error).toHaveBeenCalledWith("gvfx: the poll failed: refused");
    clock.reset();
    expect(await findNextReading(due, due, async () => ["summary"])).toBe(250);
  });
});
