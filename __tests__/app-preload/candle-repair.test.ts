/** The candle repair on a simulated clock, with doubles of the app's functions. */
import { CandleRepair, type CandleFunctions } from "../../runtime/app-preload/candle-repair";

const MINUTE = 60_000;
const START = Date.UTC(2027, 0);
let now: number;
/** The source of each stored candle, by minute. */
let stored: Map<number, string>;
let requests: number[];
let isDown: boolean;

const minuteOf = (time: string) => (Date.parse(time) - START) / MINUTE;
const app: CandleFunctions = {
  listBingxCandles: async () =>
    [...stored]
      .sort(([a], [b]) => a - b)
      .map(([at, source]) => ({ open_time: new Date(START + at * MINUTE).toISOString(), source })),
  async backfillBingxCandleWindow({ pair, startTime, endTime }) {
    requests.push(now);
    if (isDown || pair === "DELISTED") throw new Error("refused");
    const first = Math.max(0, Math.ceil(minuteOf(startTime)));
    for (let at = first; at <= minuteOf(endTime) && at < first + 500; at++) stored.set(at, "bingx_rest");
  },
};
const createRepair = (...pairs: string[]) =>
  new CandleRepair(
    pairs.map((pair) => ({ pair, interval: "1m" })),
    () => now,
    async (ms) => void (now += ms),
  );
const listUnrepaired = (minutes: number) => [...Array(minutes).keys()].filter((at) => stored.get(at) !== "bingx_rest");

beforeEach(() => {
  [now, stored, requests, isDown] = [START + 10.1 * MINUTE, new Map([[0, "bingx_ws"]]), [], false];
});

test.each(["bingx_ws", "bingx_rest"])(
  "a new worker repairs two days after a candle from %s, at two requests a second",
  async (source) => {
    now = START + 2_880.1 * MINUTE;
    stored.set(0, source).set(2_880, "bingx_ws");
    await createRepair("BTC-USDT").run(app);
    // The forming candle is left to the stream.
    expect(listUnrepaired(2_881)).toEqual([2_880]);
    expect(requests.slice(1).map((at, index) => at - requests[index])).toEqual(Array(5).fill(500));
  },
);

test("a candle that a late flush overwrites is repaired again", async () => {
  const repair = createRepair("BTC-USDT");
  await repair.run(app);
  stored.set(3, "bingx_ws");
  now += 5 * MINUTE;
  await repair.run(app);
  expect(listUnrepaired(15)).toEqual([]);
});

test("failed passes skip nothing", async () => {
  const repair = createRepair("BTC-USDT");
  await repair.run(app);
  [isDown, now] = [true, now + 120 * MINUTE];
  await expect(repair.run(app)).rejects.toThrow("1 of 1 series failed");
  isDown = false;
  await repair.run(app);
  expect(listUnrepaired(130)).toEqual([]);
});

test("a failing pair is named, and does not stop the others", async () => {
  await expect(createRepair("DELISTED", "BTC-USDT").run(app)).rejects.toThrow("DELISTED 1m: refused");
  expect(listUnrepaired(10)).toEqual([]);
});
