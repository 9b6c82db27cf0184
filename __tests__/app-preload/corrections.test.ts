/** The corrections on a fake clock. The app is a double, with and without its faults. */
import zlib, { gunzipSync, gzipSync } from "node:zlib";
import { DAY_MS } from "../../contracts/candle-interval";
import { FUNDING_PATH, KLINES_PATH } from "../../runtime/app-preload/exchange-client";
import { KlineCorrection } from "../../runtime/app-preload/kline-correction";
import { refreshFunding, skipEmptyKlineRequests } from "../../runtime/app-preload/request-corrections";
import type { Fetch } from "../../runtime/app-preload/lock-tracker";
import { HOUR_MS, MINUTE_MS, toIso } from "../../runtime/app-preload/time";
import { replace } from "../replace";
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

describe("the limits of the request corrections", () => {
  const NOW = MINUTE + 1_000;
  const urlOf = (path: string, query: string) => `${EXCHANGE_URL}${path}?symbol=${BTC}&${query}`;
  const answering = (body: object) => jest.fn<ReturnType<Fetch>, Parameters<Fetch>>(async () => Response.json(body));

  test.each([
    ["that end a minute ago", urlOf(FUNDING_PATH, `endTime=${NOW - MINUTE_MS}`), { code: 0 }, 2],
    ["that end later", urlOf(FUNDING_PATH, `endTime=${NOW - MINUTE_MS + 1}`), { code: 0 }, 1],
    ["that are refused", urlOf(FUNDING_PATH, "endTime=1"), { code: 100410 }, 1],
    ["in a Request object", new Request(urlOf(FUNDING_PATH, "endTime=1")), { code: 0 }, 1],
    ["on another path", urlOf(KLINES_PATH, "endTime=1"), { code: 0 }, 1],
  ])(
    "a request for funding rates %s is followed by a refresh only if it asked for old ones and got none",
    async (_, input, body, count) => {
      const send = answering(body);
      expect(await (await refreshFunding(send)(input)).json()).toEqual(body);
      expect(send).toHaveBeenCalledTimes(count);
    },
  );

  test.each([
    urlOf(KLINES_PATH, `startTime=${NOW}`),
    urlOf(KLINES_PATH, "startTime=1&endTime=2"),
    urlOf(KLINES_PATH, "limit=5"),
    urlOf(FUNDING_PATH, "endTime=1"),
  ])("%s gets the exchange's own refusal", async (url) => {
    expect(await (await skipEmptyKlineRequests(answering({ code: 1 }))(url)).json()).toEqual({ code: 1 });
  });

  test.each([
    [{ code: 0, data: [] }, 90 * MINUTE_MS],
    [{ code: 1 }, 7.5 * MINUTE_MS],
    [undefined, 7.5 * MINUTE_MS],
  ])("after the answer %j, older candles are not requested for %d ms", async (body, ms) => {
    jest.spyOn(Math, "random").mockReturnValue(0.5);
    const send = jest.fn(async () => (body ? Response.json(body) : Promise.reject(new Error("unreachable"))));
    const skipping = skipEmptyKlineRequests(send);
    const counts: number[] = [];
    for (const [wait, end] of [
      [0, 1],
      [ms - 1, 1],
      [1, 1],
      [0, 2],
    ]) {
      clock.tick(wait);
      expect(await (await skipping(urlOf(KLINES_PATH, `endTime=${end}`))).json()).toMatchObject({ code: 0, data: [] });
      counts.push(send.mock.calls.length);
    }
    expect(counts).toEqual([1, 1, 2, 3]);
  });
});

describe("a single message", () => {
  const zip = (data: unknown, interval = "1m") =>
    gzipSync(JSON.stringify({ dataType: `${BTC}@kline_${interval}`, data }));

  function connect() {
    const correction = new KlineCorrection("1m");
    const socket = new (correction.wrap(EventTarget as never))("");
    return {
      decide: (parser?: unknown) => void correction.decide(async () => parser, market.app, ["ETH-USDT", BTC], 5_000),
      /** Returns what the app's listener receives. */
      deliver(data: unknown): unknown[] {
        const received: unknown[] = [];
        const listener = (event: MessageEvent) => received.push(event.data);
        socket.addEventListener("message", listener);
        socket.dispatchEvent(new MessageEvent("message", { data }));
        socket.removeEventListener("message", listener);
        return received;
      },
    };
  }
  const listDecisions = () =>
    (console.log as jest.Mock).mock.calls.map(([line]) => line.split(" is ").slice(1).join(" is "));

  test.each([
    ["text", "Ping"],
    ["no gzip", Buffer.from("@kline_1m")],
    ["another feed", gzipSync('{"dataType":"BTC-USDT@trade"}')],
    ["no JSON", gzipSync("@kline_1m")],
    ["an unknown interval", zip([{ T: MINUTE }], "1y")],
    ["no candles", zip(null)],
    ["a candle with both times", zip([{ T: MINUTE }, { t: MINUTE, T: MINUTE }])],
    ["a candle without a time", zip([{ T: MINUTE }, {}])],
  ])("with %s passes unchanged, even before the decision", (_, data) => {
    expect(connect().deliver(data)[0]).toBe(data);
  });

  test("keeps its binary type, and may hold its candle outside a list", async () => {
    const { decide, deliver } = connect();
    decide();
    await clock.tickAsync(0);
    const frame = zip({ T: MINUTE });
    const [[bytes], [buffer]] = [deliver(frame), deliver(new Uint8Array(frame).buffer)];
    expect([Buffer.isBuffer(bytes), buffer instanceof ArrayBuffer]).toEqual([true, true]);
    expect(JSON.parse(String(gunzipSync(bytes as Buffer))).data).toEqual({ t: MINUTE, T: MINUTE + MINUTE_MS });
  });

  test("is unzipped once, and not at all if it is text or the correction is off", async () => {
    const { decide, deliver } = connect();
    decide();
    await clock.tickAsync(0);
    const unzip = jest.fn(gunzipSync);
    replace(zlib, "gunzipSync", unzip);
    const counts = ["Ping", zip([{ T: MINUTE }]), zip([{ T: MINUTE + DAY_MS }]), zip([{ T: MINUTE }])].map(
      (data) => (deliver(data), unzip.mock.calls.length),
    );
    expect(counts).toEqual([0, 1, 2, 2]);
  });

  test("that is more than two minutes ahead turns the correction off for good", async () => {
    const { decide, deliver } = connect();
    const ahead = (ms: number) => zip([{ T: MINUTE }, { T: Date.now() + 2 * MINUTE_MS + ms }]);
    expect(deliver(ahead(0))).toEqual([]);
    const frames = [ahead(1), zip([{ T: MINUTE }])];
    expect(deliver(frames[0])[0]).toBe(frames[0]);
    decide();
    decide(() => [{ open_time: toIso(Date.UTC(2026, 0)) }]);
    await clock.tickAsync(5_000);
    expect(deliver(frames[1])[0]).toBe(frames[1]);
    expect([listDecisions(), clock.countTimers()]).toEqual([["off: the exchange sends close times"], 0]);
  });

  test("turns the correction on once its streamed row has been read twice", async () => {
    const { decide, deliver } = connect();
    const store = (time: number, source: string) =>
      market
        .candles(BTC, "1m")
        .set(time, { open_time: toIso(time), open: 1, high: 1, low: 1, close: 1, volume: 1, source });
    decide();
    await clock.tickAsync(10_000);
    deliver(zip([{ T: MINUTE }]));
    store(MINUTE + MINUTE_MS, "bingx_rest");
    await clock.tickAsync(10_000);
    store(MINUTE, "bingx_ws");
    await clock.tickAsync(5_000);
    expect(listDecisions()).toEqual([]);
    await clock.tickAsync(5_000);
    expect(listDecisions()).toEqual(["on: the app does not read T as the open time"]);
  });
});
