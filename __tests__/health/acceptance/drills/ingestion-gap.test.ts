import { longestIngestionGap } from "../../../../scripts/drill/acceptance/ingestion-gap";

/** A double of a store whose queries take 7 s. The worker writes a row in every second in which it runs. */
function slowStore(runs: (second: number) => boolean) {
  let seconds = 20;
  return {
    now: async () => seconds * 1_000,
    times: async (_feed: string, _pair: string, since: number) => {
      const written = Array.from({ length: seconds + 1 }, (_, second) => second).filter(runs);
      seconds += 7;
      return written.map((second) => second * 1_000).filter((time) => time >= since);
    },
  };
}

test.each<[string, (second: number) => boolean, number | undefined]>([
  ["a slow query is no gap", () => true, 1_000],
  ["a gap at the start", (second) => second >= 8, 8_000],
  ["a gap in the middle", (second) => second <= 5 || second >= 14, 9_000],
  ["a gap that has not ended", (second) => second <= 10, 10_000],
  ["no row at all", () => false, undefined],
])("measures the longest ingestion gap: %s", async (_title, runs, expected) => {
  expect((await longestIngestionGap(slowStore(runs), ["BTC-USDT"], 0))?.totalMs).toBe(expected);
});

test.each<[string, (second: number) => boolean, number]>([
  ["a gap that spans the start counts from its last row", (second) => second <= 8 || second >= 15, 7_000],
  ["a gap that ended before the start does not count", (second) => second <= 2 || second >= 9, 1_000],
])(
  "when the longest ingestion gap is measured with market data rows from before the drill, %s",
  async (_title, runs, expected) => {
    expect((await longestIngestionGap(slowStore(runs), ["BTC-USDT"], 10_000))?.totalMs).toBe(expected);
  },
);

test.each<[string, (second: number) => boolean, number, number[]]>([
  ["ends when the app starts", (second) => second <= 5 || second >= 15, 8_000, [10_000, 3_000, 5_000]],
  ["includes a later stall", (second) => second <= 2 || second === 6 || second >= 15, 4_000, [9_000, 9_000, 6_000]],
  ["includes a start that wrote no row", (second) => second <= 5, 8_000, [15_000, 15_000, 5_000]],
  [
    "is the whole gap if the node's clock is ahead",
    (second) => second <= 5 || second >= 15,
    17_500,
    [10_000, 10_000, 5_000],
  ],
])("the platform's share of a gap %s", async (_title, runs, appStartedAt, [totalMs, platformMs, platformFrom]) => {
  expect(await longestIngestionGap(slowStore(runs), ["BTC-USDT"], 0, appStartedAt)).toEqual({
    totalMs,
    platformMs,
    platformFrom,
  });
});
