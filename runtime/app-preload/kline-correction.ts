/**
 * Corrects the times in the WebSocket stream's kline (candle) frames. BingX's `T` is the open time. The app reads it as
 * the close time, and so stores each candle's prices in the previous candle. The correction sets both `t` (open) and
 * `T` (close), which the app reads correctly.
 *
 * Dropping the frames instead would leave only the poll, which stores forming candles, each truncated until its repair.
 * If the app is fixed outside its parser, each start stores one candle too early, until the stream overwrites it.
 */
import { gunzipSync, gzipSync } from "node:zlib";
import { candleCloseTime } from "../../contracts/candle-interval";
import { tryParseJson } from "../shared/http";
import type { AppMarketDataFunctions, CandleSeries, AppModuleExportLoader } from "./app-functions";
import { MINUTE_MS, sleepUnref, toIso } from "./time";

interface KlineFrame {
  dataType?: string;
  data?: { t?: number; T: number }[];
}
type FrameParser = (text: string, intervalMs: Map<string, number>) => { open_time?: string }[];

/**
 * If a candle frame's `T` field is this far in the future, it cannot be an open time with clock skew, so it is treated
 * as the close time, as BingX's manual specifies.
 */
const MAX_CLOCK_ERROR_MS = 2 * MINUTE_MS;

export class CandleTimestampCorrector {
  /**
   * Whether the times in candle frames are corrected. "undecided": frames are dropped, which loses nothing, because
   * each holds its whole candle. "trial": only corrected frames of `trialInterval` reach the app, to see how it stores
   * them.
   */
  private state: "undecided" | "trial" | "on" | "off" = "undecided";
  /** The newest candle open time sent to the app while testing whether it needs the time correction, by symbol. */
  private readonly tried = new Map<string, number>();

  /** @param trialInterval Candle interval to test the correction on: the shortest, so a wrong row is soon replaced. */
  constructor(private readonly trialInterval: string) {}

  /** Returns a WebSocket class whose listeners receive the corrected frames. */
  wrap(Socket: typeof WebSocket): typeof WebSocket {
    const correct = (text: string): string | undefined => this.correct(text);
    const isOff = (): boolean => this.state === "off";
    return class extends Socket {
      constructor(...args: ConstructorParameters<typeof WebSocket>) {
        super(...args);
        let isDispatching = false;
        this.addEventListener("message", (event) => {
          const text = isDispatching || isOff() ? undefined : unzipFrame(event.data);
          if (!text?.includes("@kline_")) return;
          const corrected = correct(text);
          if (corrected === text) return;
          event.stopImmediatePropagation();
          if (corrected === undefined) return;
          const bytes = gzipSync(corrected, { level: 1 });
          const data = event.data instanceof ArrayBuffer ? new Uint8Array(bytes).buffer : bytes;
          isDispatching = true;
          this.dispatchEvent(new MessageEvent("message", { data }));
          isDispatching = false;
        });
      }
    };
  }

  /** Returns a WebSocket frame's text with its candle times corrected if needed, or undefined to drop the frame. */
  private correct(text: string): string | undefined {
    const frame = tryParseJson<KlineFrame>(text);
    const [, symbol, interval] = /^(.+)@kline_([1-9]\d?[mhdwM])$/.exec(frame?.dataType ?? "") ?? [];
    const rows = [frame?.data ?? []].flat();
    if (!interval || rows.length === 0 || rows.some((row) => row.t !== undefined || !row.T)) return text;
    const newest = Math.max(...rows.map(({ T }) => T));
    if (newest > Date.now() + MAX_CLOCK_ERROR_MS) this.settle("off", "the exchange sends close times");
    if (this.state === "off") return text;
    if (this.state === "undecided" || (this.state === "trial" && interval !== this.trialInterval)) return undefined;
    if (this.state === "trial") this.tried.set(symbol, newest);
    for (const row of rows) [row.t, row.T] = [Number(row.T), candleCloseTime(Number(row.T), interval)];
    return JSON.stringify(frame);
  }

  /**
   * Decides whether the app needs its candle times corrected. It does not if its parser reads `T` as the open time, or
   * if it stores corrected test frames one candle late, which shows that it already corrects the times elsewhere.
   * @param flushMs Time within which the app stores a WebSocket frame.
   */
  async decide(
    load: AppModuleExportLoader,
    app: AppMarketDataFunctions,
    pairs: readonly string[],
    flushMs: number,
  ): Promise<void> {
    const parser = await load("src/services/bingx_market_data_ws", "parseBingxWsMessage");
    if (this.readsOpenTime(parser as FrameParser, app, pairs[0]))
      return this.settle("off", "the app's parser is fixed");
    if (this.state === "undecided") this.state = "trial";
    // Require two matching reads, because a candle stored by a previous worker could be mistaken for the test candle.
    for (let confirmations = 0; confirmations < 2;) {
      await sleepUnref(flushMs);
      if (this.state === "off") return;
      const offset = await this.readTrialOffset(app, pairs).catch(() => undefined);
      if (offset !== undefined && offset > 0) return this.settle("off", "the app corrects the time itself");
      if (offset === 0) confirmations += 1;
    }
    this.settle("on", "the app does not read T as the open time");
  }

  private readsOpenTime(parse: FrameParser, app: AppMarketDataFunctions, pair: string): boolean {
    const T = Date.UTC(2026, 0);
    try {
      const data = [{ T, o: "1", h: "1", l: "1", c: "1", v: "1" }];
      const frame = JSON.stringify({ code: 0, dataType: `${app.toBingxSymbol(pair)}@kline_1m`, data });
      return parse(frame, new Map([["1m", MINUTE_MS]]))[0].open_time === toIso(T);
    } catch {
      return false;
    }
  }

  /** Returns how far the app shifted the newest test candle: its stored open time minus the open time sent, in ms. */
  private async readTrialOffset(app: AppMarketDataFunctions, pairs: readonly string[]): Promise<number | undefined> {
    const pair = pairs.find((it) => this.tried.has(app.toBingxSymbol(it)));
    if (!pair) return undefined;
    const series: CandleSeries = { pair, interval: this.trialInterval };
    const readOpenTime = (): number => this.tried.get(app.toBingxSymbol(pair))!;
    const rows = await app.listBingxCandles({ ...series, start: toIso(readOpenTime()) });
    const row = rows.findLast(({ source }) => source !== "bingx_rest");
    return row && Date.parse(row.open_time) - readOpenTime();
  }

  private settle(state: "on" | "off", reason: string): void {
    if (this.state === "off") return;
    this.state = state;
    console.log(`gvfx: the correction of kline frames is ${state}: ${reason}`);
  }
}

/** Returns the text of a gzip frame, or undefined for any other message. */
function unzipFrame(data: unknown): string | undefined {
  try {
    return typeof data === "string" ? undefined : gunzipSync(data as ArrayBuffer).toString();
  } catch {
    return undefined;
  }
}
