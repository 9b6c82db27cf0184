/** The polls on a fake clock, with a double of the app's schedule. */
import { FEED_NAMES } from "../../contracts/markets";
import { pollWhenDue } from "../../runtime/app-preload/due-polls";
import { pause, toIso } from "../../runtime/app-preload/time";
import { clock, useFakeClock } from "./app-double";

useFakeClock(0);

/** Returns the second at which each poll started, and the number of feeds that it covered. */
async function simulate(seconds: number, intervalS: number, paused: readonly string[] = []) {
  const dueAt = new Map<string, number>(FEED_NAMES.map((feed) => [feed, 20_000]));
  const listDue = () => FEED_NAMES.filter((feed) => !paused.includes(feed) && Date.now() >= dueAt.get(feed)!);
  const polls: number[][] = [];
  void pollWhenDue({
    shouldRunIngestion: async ({ feed }) =>
      paused.includes(feed)
        ? { allowed: false, reason: "paused" }
        : { allowed: Date.now() >= dueAt.get(feed)!, reason: "interval", nextRunAt: toIso(dueAt.get(feed)!) },
    async runBingxMarketDataIngest() {
      const feeds = listDue();
      polls.push([Math.floor(Date.now() / 1_000), feeds.length]);
      // Each feed's run ends a little after the previous one's.
      for (const feed of feeds) dueAt.set(feed, await pause(1_000).then(() => Date.now() + intervalS * 1_000));
      return feeds;
    },
  });
  await clock.tickAsync(seconds * 1_000);
  return polls;
}

test("each poll starts as soon as all of its feeds are due", async () => {
  expect(await simulate(200, 60)).toEqual([20, 87, 154].map((second) => [second, 7]));
});

test("hourly feeds get one attempt an hour", async () => {
  expect(await simulate(7_300, 3_600)).toEqual([20, 3_627, 7_234].map((second) => [second, 7]));
});

test("a paused feed does not delay the others, and no attempt is made if all are paused", async () => {
  expect(await simulate(100, 60, ["candles"])).toEqual([20, 86].map((second) => [second, 6]));
  expect(await simulate(7_200, 60, FEED_NAMES)).toEqual([]);
});
