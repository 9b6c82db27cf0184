/** The correction of kline frames on a fake clock. The app is a double, with and without its fault. */
import zlib, { gunzipSync, gzipSync } from "node:zlib";
import { DAY_MS } from "../../contracts/candle-interval";
import { CandleTimestampCorrector } from "../../runtime/app-preload/kline-correction";
import { MINUTE_MS, toIso } from "../../runtime/app-preload/time";
import { replace } from "../support/replace-export";
import { clock, createMarket, useFakeClock } from "./support/app-double";

const BTC = "BTC-USDT";
const MINUTE = Date.UTC(2027, 0, 31, 12, 10);
const MONTH = Date.UTC(2027, 0);
useFakeClock(MINUTE + 1_000);
let market: ReturnType<typeof createMarket>;
beforeEach(() => {
  market = createMarket();
  jest.spyOn(console, "log").mockImplementation(() => undefined);
});

describe("the timestamp correction of kline (candle) WebSocket frames", () => {
  type Row = { t?: number; T: number };
  const readAsClose = ({ t, T }: Row) => t ?? T - MINUTE_MS;

  /** Streams for 20 s. Returns what the app then receives of a month's candle, and where it stored the minute's. */
  async function stream(parse: ((row: Row) => number) | undefined, store: (row: Row) => number, monthly: Row) {
    const correction = new CandleTimestampCorrector("1m");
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
  ])(
    "adds open and close times if the app's faulty parser function is %s; a monthly candle closes at the month's end",
    async (_, parse) => {
      expect(await stream(parse, readAsClose, { T: MONTH })).toEqual({
        monthly: [{ t: MONTH, T: Date.UTC(2027, 1) }],
        minutes: [0],
      });
    },
  );

  test.each([
    ["always reads T", ({ T }: Row) => T],
    ["prefers t", ({ t, T }: Row) => t ?? T],
  ])("leaves frames unchanged if the app's parser is already fixed and %s", async (_, parse) => {
    expect(await stream(parse, parse, { T: MONTH })).toEqual({ monthly: [{ T: MONTH }], minutes: [0] });
  });

  test("turns itself off if, when tried on the shortest interval, the app stores correct times despite its faulty parser", async () => {
    expect(await stream(readAsClose, ({ T }) => T, { T: MONTH })).toEqual({ monthly: [{ T: MONTH }], minutes: [1, 0] });
  });

  test("leaves frames unchanged if the exchange already sends close times", async () => {
    const monthly = { T: Date.UTC(2027, 1) };
    expect(await stream(readAsClose, readAsClose, monthly)).toEqual({ monthly: [monthly], minutes: [0] });
  });
});

describe("the kline (candle) timestamp correction, given a single WebSocket message", () => {
  const zip = (data: unknown, interval = "1m") =>
    gzipSync(JSON.stringify({ dataType: `${BTC}@kline_${interval}`, data }));

  function connect() {
    const correction = new CandleTimestampCorrector("1m");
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
  ])(
    "passes a message with %s to the app unchanged, even before it has decided whether to correct timestamps",
    (_, data) => {
      expect(connect().deliver(data)[0]).toBe(data);
    },
  );

  test("keeps a corrected message's type (Buffer or ArrayBuffer), and also corrects a candle that is not in an array", async () => {
    const { decide, deliver } = connect();
    decide();
    await clock.tickAsync(0);
    const frame = zip({ T: MINUTE });
    const [[bytes], [buffer]] = [deliver(frame), deliver(new Uint8Array(frame).buffer)];
    expect([Buffer.isBuffer(bytes), buffer instanceof ArrayBuffer]).toEqual([true, true]);
    expect(JSON.parse(String(gunzipSync(bytes as Buffer))).data).toEqual({ t: MINUTE, T: MINUTE + MINUTE_MS });
  });

  test("decompresses a message once, and not at all if the message is text or the correction is off", async () => {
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

  test("turns itself off permanently if a candle's time is over two minutes in the future, which means that it is a close time", async () => {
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

  test("stays on for good once two database reads show that the app stored a corrected candle at the right open time", async () => {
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
