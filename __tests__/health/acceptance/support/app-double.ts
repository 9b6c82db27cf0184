/** Double of the app behind a gateway, with API and frontend on one port. It is healthy until a defect is planted. */
import { createServer, type IncomingMessage, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { Feed } from "../../../../contracts/markets";
import * as frontend from "../../../../lab/doubles/frontend/pages";
import type { MarketDataReader } from "../../../../scripts/data/backfill/market-data";

export const TOKEN = "token-of-the-app";
const NOTHING = { open: 0, healing: 0, last_detected_at: null, last_seen_at: null, oldest_open_at: null };

export class AppDouble {
  gaps: unknown = {
    generated_at: "2026-01-01T12:00:00.000Z",
    totals: NOTHING,
    by_pair: [],
    by_source: [],
    open_events: [],
  };
  alerts: unknown = [
    {
      id: "1",
      category: "slo",
      severity: "low",
      metric: "m",
      value: 1,
      threshold: null,
      status: "open",
      triggered_at: "2026-01-01T12:00:00.000Z",
      metadata: {},
      created_at: "a",
      updated_at: "b",
    },
  ];
  /** Whether the app has its agent store. */
  trades = true;
  /** Whether calls without the token succeed. */
  open = false;
  /** The side that serves a read that selects none. */
  side: string | undefined = "legacy";
  /** Whether a read goes to the side that it selects. */
  heeds = true;
  page: { status: number; type: string; text: string } = {
    status: 200,
    type: "text/html; charset=utf-8",
    text: "<!doctype html><html><body>GoldViewFX</body></html>",
  };
  sections: "open" | "closed" | "absent" = "open";
  /** Paths that need no token. */
  exempt: readonly string[] = [];
  /** Response of the RL service's health endpoint. */
  health: { status: number; body: unknown } = { status: 200, body: { status: "ok" } };
  pairs: Record<string, readonly string[]> = { gold: ["XAUTUSDT", "PAXGUSDT"], crypto: ["BTC-USDT", "ETH-USDT"] };
  pagePairs: Record<string, readonly string[]> = this.pairs;
  /** Overrides the response for the pages' script. `candles` does the same for a pair's candles. */
  script: { status?: number; body?: string } = {};
  candles: Record<string, { status?: number; body?: unknown }> = {};
  url = "";
  private server: Server | undefined;

  async start(): Promise<this> {
    this.server = createServer((request, response) => {
      const { status, type = "application/json", body, side } = this.answer(request);
      response.writeHead(status, { "content-type": type, ...(side === undefined ? {} : { "x-gvfx-side": side }) });
      response.end(typeof body === "string" ? body : JSON.stringify(body));
    }).listen(0, "127.0.0.1");
    await new Promise((resolve) => this.server!.once("listening", resolve));
    this.url = `http://127.0.0.1:${(this.server.address() as AddressInfo).port}`;
    return this;
  }

  async close(): Promise<void> {
    this.server?.closeAllConnections();
    await new Promise((resolve) => this.server?.close(resolve));
  }

  private answer({ url = "/", headers }: IncomingMessage): {
    readonly status: number;
    readonly type?: string;
    readonly body: unknown;
    readonly side: string | undefined;
  } {
    const { pathname, searchParams } = new URL(url, "http://double");
    const requested = headers["x-gvfx-side"];
    const side = this.heeds && requested !== undefined ? String(requested) : this.side;
    const authorized = headers.authorization === `Bearer ${TOKEN}` || this.open || this.exempt.includes(pathname);
    const page = pathname === "/gold" || pathname === "/crypto" ? pathname.slice(1) : undefined;
    if (page !== undefined && this.sections === "closed")
      return { status: 404, type: "text/plain", body: "This section is not open yet.", side: undefined };
    if (page !== undefined && this.sections === "absent")
      return { status: 404, type: "text/html", body: "<html>404</html>", side };
    if (page !== undefined) return { status: 200, type: "text/html", body: frontend.renderPage(pathname), side };
    if (pathname === frontend.BROWSER_SCRIPT_PATH) {
      const body = frontend.renderBrowserScript({ goldPairs: this.pagePairs.gold, cryptoPairs: this.pagePairs.crypto });
      return { status: 200, body, side, ...this.script };
    }
    if (pathname === "/api/backend/bingx/market-data/candles") {
      const data = [{ open_time: "2026-01-01T12:00:00.000Z", close: 1 }];
      return { status: 200, body: { data }, side, ...this.candles[searchParams.get("pair")!] };
    }
    if (pathname === "/") return { status: this.page.status, type: this.page.type, body: this.page.text, side };
    if (pathname === "/health") return { ...this.health, side };
    if (pathname === "/api/backend/ops/alerts") return { status: 200, body: this.alerts, side };
    if (!authorized) return { status: 401, body: { error: "Unauthorized" }, side };
    if (pathname === "/agents" || pathname === "/risk-limits")
      return this.trades
        ? { status: 200, body: [{ id: "a", name: "Agent", status: "stopped" }], side }
        : { status: 500, body: { error: "Convex fallback is disabled" }, side };
    if (pathname === "/ops/gaps/health") return { status: 200, body: this.gaps, side };
    if (pathname === "/ops/alerts") return { status: 200, body: this.alerts, side };
    if (pathname === "/bingx/market-data/pairs") {
      const section = searchParams.get("section") ?? "gold";
      return {
        status: 200,
        body: { data: this.pairs[section].map((pair) => ({ pair, bingxSymbol: pair, section })) },
        side,
      };
    }
    return { status: 404, body: { error: "Not found" }, side };
  }
}

/** Double of the worker's market data: one row per feed every second, until it stops. */
export class RowsDouble implements MarketDataReader {
  readonly address = "memory";
  time = Date.parse("2026-01-01T12:00:00.000Z");
  /** Time of the last row. */
  stoppedAt = Infinity;
  /** Pair and feed without any row: "BTC-USDT ticker". */
  readonly missing = new Set<string>();

  now = () => Promise.resolve(this.time);
  times = (feed: Exclude<Feed, "candles">, pair: string, from: number) =>
    Promise.resolve(this.missing.has(`${pair} ${feed}`) ? [] : this.newest(1_000, from));
  openTimes = (pair: string, _interval: string, from: number) =>
    Promise.resolve(this.missing.has(`${pair} candles`) ? [] : this.newest(60_000, from));
  edges = () => Promise.resolve({ oldest: undefined, newest: undefined });
  lockRuns = () => Promise.resolve([]);

  private newest(step: number, from: number): number[] {
    const at = Math.floor(Math.min(this.time, this.stoppedAt) / step) * step;
    return at >= from ? [at] : [];
  }
}
