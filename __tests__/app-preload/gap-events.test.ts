/** Which of the app's gap events the worker resolves. */
import { resolveFilledCandleGapEvents } from "../../runtime/app-preload/gap-events";
import { MINUTE_MS } from "../../runtime/app-preload/time";
import { createMarket, useFakeClock } from "./support/app-double";

const BTC = "BTC-USDT";
useFakeClock(Date.UTC(2027, 0, 31, 12));

test.each<[string, { missing?: number; interval?: string | null; isRepairing?: boolean }, boolean, number]>([
  ["that is filled is resolved", {}, true, 0],
  ["whose first candle is missing is reported", { missing: 10 }, false, 1],
  ["whose last candle is missing is reported", { missing: 900 }, false, 1],
  ["that ends just before a missing candle is resolved", { missing: 901 }, true, 0],
  ["that is filled is only reported with the repair off", { isRepairing: false }, false, 1],
  ["about a stale feed is left to the app", { interval: null }, false, 0],
  ["in an interval that is no longer ingested is ignored", { interval: "5m" }, false, 0],
])(
  "when the worker reviews the app's open candle gap events, a gap %s",
  async (_, { missing, interval = "1m", isRepairing = true }, isResolved, reported) => {
    const { app, storeShifted, candles } = createMarket();
    const served = await storeShifted(BTC, "1m", 990);
    if (missing) candles(BTC, "1m").delete(served[missing].time);
    const [from, last] = [served[10].time, served[10].time + 890 * MINUTE_MS];
    app.listOpenDataGapEvents = async () => [
      { id: "a", pair: BTC, interval, gap_start: new Date(from), gap_end: new Date(last).toJSON() },
    ];
    const resolve = jest.spyOn(app, "resolveDataGapEvent");
    const open = await resolveFilledCandleGapEvents(app, [BTC], ["1m"], isRepairing);
    expect(resolve.mock.calls).toEqual(isResolved ? [["a"]] : []);
    expect(open).toEqual(Array(reported).fill({ pair: BTC, interval, from, to: last + 1 }));
  },
);
