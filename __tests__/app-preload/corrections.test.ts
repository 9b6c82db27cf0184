/** The corrections on a fake clock. The app is a double, with and without its faults. */
import { gunzipSync, gzipSync } from "node:zlib";
import { DAY_MS } from "../../contracts/candle-interval";
import { FUNDING_PATH, KLINES_PATH } from "../../runtime/app-preload/exchange-client";
import { KlineCorrection } from "../../runtime/app-preload/kline-correction";
import { refreshFunding, skipEmptyKlineRequests } from "../../runtime/app-preload/request-corrections";
import type { Fetch } from "../../runtime/app-preload/lock-tracker";
import { HOUR_MS, MINUTE_MS, toIso } from "../../runtime/app-preload/time";
import { clock, createMarket, EXCHANGE_URL, useFakeClock } from "./app-double";

const BTC = "BTC-USDT";
const MINUTE = Date.UTC(2027, 0, 31, 12, 10);
const MONTH = Date.UTC(2027, 0);
useFakeClock(MINUTE + 1_000);
let market: ReturnType<typeof createMarket>;
beforeEach(() => {
  market = createMarket();
  jest.spyOn(console, "log").mockImplementation(() => undefined);
});

describe("kline frames", () => {
  type Row = { t?: number; T: number };
  const readAsClose = ({ t, T }: Row) => t ?? T - MINUTE_MS;

  /** Streams for 20 s. Returns what the app then receives of a month's candle, and where it stored the minute's. */
  async function stream(parse: ((row: Row) => number) | undefined, store: (row: Row) => number, monthly: Row) {
    const correction = new KlineCorrection("1m");
    const socket = new (correction.wrap(EventTarget as never))("");
    const received: Row[] = [];
    socket.addEventListener("message", (event) => {
      const { dataType, data } = JSON.parse(gunzipSync(event.data).toString());
      if (dataType.endsWith("1M")) return void received.push(data[0]);
      const row = { open_time: toIso(store(data[0])), open: 1, high: 1, low: 1, close: 1, volume: 1 };
      market.candles(BTC, "1m").set(store(data[0]), { ...row, source: "bingx_ws" });
    });
    const send = (interval: string, row: Row) => {
      const frame = gzipSync(JSON.stringify({ dataType: `${BTC}@kline_${interval}`, data: [row] }));
      socket.dispatchEvent(new MessageEvent("message", { data: new Uint8Array(frame).buffer }));
    };
    const parser = parse && ((text: string) => [{ open_time: toIso(parse(JSON.parse(text).data[0])) }]);
    for (let second = 0; second < 20; second++) {
      if (second === 3) void correction.decide(async () => parser, market.app, [BTC], 5_000);
      send("1M", monthly);
      send("1m", { T: monthly.T === MONTH ? MINUTE : MINUTE + MINUTE_MS });
      await clock.tickAsync(1_000);
    }
    return { monthly: [...new Set(received.map((row) => JSON.stringify(row)))].map((it) => JSON.parse(it)), ...list() };
  }
  const list = () => ({ minutes: [...market.candles(BTC, "1m").keys()].map((at) => (at - MINUTE) / MINUTE_MS) });

  test.each([
    ["exported", readAsClose],
    ["renamed", undefined],
  ])("get both times for a faulty parser that is %s, with a calendar month's end", async (_, parse) => {
    expect(await stream(parse, readAsClose, { T: MONTH })).toEqual({
      monthly: [{ t: MONTH, T: Date.UTC(2027, 1) }],
      minutes: [0],
    });
  });

  test.each([
    ["always reads T", ({ T }: Row) => T],
    ["prefers t", ({ t, T }: Row) => t ?? T],
  ])("are unchanged for a fixed parser that %s", async (_, parse) => {
    expect(await stream(parse, parse, { T: MONTH })).toEqual({ monthly: [{ T: MONTH }], minutes: [0] });
  });

  test("are unchanged, after a trial in the shortest interval, for an app that is fixed elsewhere", async () => {
    expect(await stream(readAsClose, ({ T }) => T, { T: MONTH })).toEqual({ monthly: [{ T: MONTH }], minutes: [1, 0] });
  });

  test("are unchanged if the exchange sends close times", async () => {
    const monthly = { T: Date.UTC(2027, 1) };
    expect(await stream(readAsClose, readAsClose, monthly)).toEqual({ monthly: [monthly], minutes: [0] });
  });
});

async function get(send: Fetch, path: string, query: string): Promise<Record<string, number>[]> {
  const response = await send(new URL(`${EXCHANGE_URL}${path}?symbol=${BTC}&${query}`));
  return ((await response.json()) as { data: Record<string, number>[] | null }).data ?? [];
}

describe("funding", () => {
  const BEFORE_HISTORY = `limit=1000&startTime=1&endTime=${Date.UTC(2020, 0)}`;

  test("a request for older rates gets them while there are some, and then the newest", async () => {
    const send = refreshFunding(market.send);
    const older = await get(send, FUNDING_PATH, `limit=3&startTime=1&endTime=${MONTH}`);
    expect(Math.max(...older.map(({ fundingTime }) => fundingTime))).toBeLessThanOrEqual(MONTH);
    for (const count of [1_000, 10]) {
      const rates = await get(send, FUNDING_PATH, BEFORE_HISTORY);
      expect([rates.length, rates[0].fundingTime]).toEqual([count, Date.UTC(2027, 0, 31, 8)]);
    }
  });

  test.each(["limit=5", `startTime=${MINUTE}`, `startTime=${MINUTE}&endTime=${MINUTE + DAY_MS}`])(
    "nothing is added for an app that also asks with %s",
    async (query) => {
      const send = refreshFunding(market.send);
      for (let poll = 0; poll < 2; poll++) {
        await get(send, FUNDING_PATH, query);
        expect(await get(send, FUNDING_PATH, BEFORE_HISTORY)).toEqual([]);
      }
      expect(market.requests).toHaveLength(4);
    },
  );
});

describe("kline requests", () => {
  test("only those for future candles and an exhausted history stay unsent", async () => {
    const send = skipEmptyKlineRequests(market.send);
    const countSent = async (query: string) => {
      const before = market.requests.length;
      await get(send, KLINES_PATH, `interval=1m&limit=5&${query}`);
      return market.requests.length - before;
    };
    const exhausted = `endTime=${Date.UTC(2020, 0)}`;
    const queries = [`startTime=${MINUTE + MINUTE_MS}`, `startTime=${MINUTE}`, `endTime=${MONTH}`, exhausted];
    const sent = [];
    for (const query of queries) sent.push([await countSent(query), await countSent(query)].join());
    expect(sent).toEqual(["0,0", "1,1", "1,1", "1,0"]);
    clock.tick(2 * HOUR_MS);
    expect(await countSent(exhausted)).toBe(1);
  });

  test("a refused request for older candles is not repeated at once, and is not the end of the history", async () => {
    const send = skipEmptyKlineRequests(market.send);
    market.exchange.configure({ bannedUntil: Date.now() + 1 });
    for (let attempt = 0; attempt < 2; attempt++)
      expect(
        await (await send(`${EXCHANGE_URL}${KLINES_PATH}?symbol=${BTC}&interval=1m&endTime=${MONTH}`)).json(),
      ).toMatchObject({ code: 0 });
    expect(market.requests).toHaveLength(1);
    clock.tick(10 * MINUTE_MS);
    expect(await get(send, KLINES_PATH, `interval=1m&limit=5&endTime=${MONTH}`)).toHaveLength(5);
  });
});
