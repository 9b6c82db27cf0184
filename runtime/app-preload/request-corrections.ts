/** Corrections of the app's REST requests for market data. Each wraps `fetch`. */
import { tryParseJson } from "../shared/http";
import { FUNDING_PATH, KLINES_PATH } from "./exchange-client";
import type { Fetch } from "./lock-tracker";
import { HOUR_MS, MINUTE_MS } from "./time";

/** Number of rates in each refresh after a process's first. The repair fills a longer gap. */
const REFRESHED_RATES = 10;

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
    if (!(await isEmpty(response)) || askedForNewest.delete(symbol)) return response;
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
    if (Number(startTime) > Date.now() || (isForOlder && known?.endTime === endTime && Date.now() < known.until))
      return Response.json({ code: 0, msg: "", data: [] });
    const response = await send(input, init);
    // The lifetimes differ, so that no single poll repeats all of these requests.
    if (isForOlder && (await isEmpty(response)))
      exhausted.set(series, { endTime, until: Date.now() + HOUR_MS * (1 + Math.random()) });
    return response;
  };
}

function matchUrl(input: Parameters<Fetch>[0], path: string): URL | undefined {
  return !(input instanceof Request) && String(input).includes(`${path}?`) ? new URL(input) : undefined;
}

async function isEmpty(response: Response): Promise<boolean> {
  const body = tryParseJson<{ code?: number; data?: unknown[] | null }>(await response.clone().text());
  return body?.code === 0 && (body.data ?? []).length === 0;
}
