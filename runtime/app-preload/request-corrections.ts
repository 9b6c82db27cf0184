/** Corrections of the app's REST requests for market data. Each wraps `fetch`. */
import { tryParseJson } from "../shared/http";
import { FUNDING_PATH, KLINES_PATH } from "./exchange-client";
import type { Fetch } from "./lock-tracker";
import { HOUR_MS, MINUTE_MS } from "./time";

/** Number of rates in each refresh after a process's first. The repair fills a longer gap. */
const REFRESHED_RATES = 10;
/** The shortest wait before a failed request for older candles is sent again. */
const RETRY_MS = 5 * MINUTE_MS;

/**
 * Keeps funding fresh. The app asks only for rates older than its oldest. When there are none, it receives the newest
 * rates instead, unless it has asked for those itself since its previous poll.
 */
export function refreshFunding(send: Fetch): Fetch {
  const askedForNewest = new Set<string | null>();
  const refreshed = new Set<string | null>();
  return async (input, init) => {
    const url = matchUrl(input, FUNDING_PATH);
    const response = await send(input, init);
    if (!url) return response;
    const symbol = url.searchParams.get("symbol");
    if (Number(url.searchParams.get("endTime") ?? Infinity) > Date.now() - MINUTE_MS) {
      askedForNewest.add(symbol);
      return response;
    }
    if ((await countRows(response)) !== 0 || askedForNewest.delete(symbol)) return response;
    url.searchParams.delete("startTime");
    url.searchParams.delete("endTime");
    if (refreshed.has(symbol)) url.searchParams.set("limit", String(REFRESHED_RATES));
    refreshed.add(symbol);
    return send(url, init);
  };
}

/**
 * Shortens the poll, so that the polled feeds stay fresh. Four in five of its requests are for candles that cannot
 * exist: those of the future, and those before the exchange's oldest. They are answered without the exchange.
 * A failed request for older candles is answered as empty too, because the app repeats it forever, without a pause.
 */
export function skipEmptyKlineRequests(send: Fetch): Fetch {
  /** The last request for older candles that returned none, by symbol and interval. */
  const exhausted = new Map<string, { endTime: string | null; until: number }>();
  return async (input, init) => {
    const query = matchUrl(input, KLINES_PATH)?.searchParams;
    if (!query) return send(input, init);
    const [startTime, endTime] = [query.get("startTime"), query.get("endTime")];
    const series = `${query.get("symbol")} ${query.get("interval")}`;
    const isForOlder = startTime === null && endTime !== null;
    const known = exhausted.get(series);
    const none = Response.json({ code: 0, msg: "", data: [] });
    if (Number(startTime) > Date.now()) return none;
    if (!isForOlder) return send(input, init);
    if (known?.endTime === endTime && Date.now() < known.until) return none;
    const response = await send(input, init).catch(() => undefined);
    const count = response && (await countRows(response));
    if (count) return response!;
    // The lifetimes differ, so that no single poll repeats all of these requests.
    exhausted.set(series, { endTime, until: Date.now() + (count === 0 ? HOUR_MS : RETRY_MS) * (1 + Math.random()) });
    return none;
  };
}

function matchUrl(input: Parameters<Fetch>[0], path: string): URL | undefined {
  return !(input instanceof Request) && String(input).includes(`${path}?`) ? new URL(input) : undefined;
}

/** Returns undefined for a refusal. */
async function countRows(response: Response): Promise<number | undefined> {
  const body = tryParseJson<{ code?: number; data?: unknown[] | null }>(await response.clone().text());
  return body?.code === 0 ? (body.data ?? []).length : undefined;
}
