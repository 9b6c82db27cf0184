/** BingX client that sends the same requests as the app's (backend/src/integrations/exchange/bingx_client.ts). */
import { createHmac } from "node:crypto";
import { exchangeSymbol } from "./pairs";
import type { BackendSettings } from "./settings";

type QueryParameters = Readonly<Record<string, string | number | boolean>>;

export interface OrderRequest {
  readonly pair: string;
  readonly side: "long" | "short";
  readonly quantity: number;
  readonly clientOrderId: string;
  readonly reduceOnly?: boolean;
}

export interface OrderDetail {
  readonly orderId: string;
  readonly status: string;
  readonly executedQty: number;
  readonly avgPrice: number;
}

interface OrderPayload {
  readonly order: {
    readonly orderId: string;
    readonly status: string;
    readonly executedQty: string;
    readonly avgPrice: string;
  };
}

const ORDER_PATH = "/openApi/swap/v2/trade/order";

const toOrderParameters = ({ pair, side, quantity, clientOrderId, reduceOnly }: OrderRequest): QueryParameters => ({
  symbol: exchangeSymbol(pair),
  side: side === "long" ? "BUY" : "SELL",
  positionSide: side === "long" ? "LONG" : "SHORT",
  type: "MARKET",
  quantity,
  clientOrderId,
  ...(reduceOnly ? { reduceOnly: true } : {}),
});

export class BingxClient {
  /** @param fetcher The default looks up the global `fetch` at each call, so that the preload's wrapper applies. */
  constructor(
    private readonly settings: BackendSettings["exchange"],
    private readonly fetcher: (url: string, init: RequestInit) => Promise<Response> = (url, init) => fetch(url, init),
  ) {}

  /** Fetches market data for a pair. @throws Error if the request fails or is rejected */
  async quote<T>(path: string, pair: string, parameters: QueryParameters = {}): Promise<T> {
    const query = new URLSearchParams({
      symbol: exchangeSymbol(pair),
      ...Object.fromEntries(Object.entries(parameters).map(([k, v]) => [k, String(v)])),
    });
    return this.send(`${path}?${query.toString()}`, {});
  }

  /**
   * Places a market order and returns its id.
   * @throws Error if credentials are missing (as in the app), or if the request fails or is rejected
   */
  async placeOrder(request: OrderRequest): Promise<string> {
    return (await this.sendSigned<OrderPayload>("POST", toOrderParameters(request))).order.orderId;
  }

  /** Sends a test order, which the exchange double checks and counts, but does not fill. The app sends none. */
  async testOrder(request: OrderRequest): Promise<void> {
    await this.sendSigned("POST", toOrderParameters(request), `${ORDER_PATH}/test`);
  }

  async fetchOrderDetail(
    pair: string,
    id: { readonly orderId: string } | { readonly clientOrderId: string },
  ): Promise<OrderDetail> {
    const { order } = await this.sendSigned<OrderPayload>("GET", { symbol: exchangeSymbol(pair), ...id });
    return {
      orderId: order.orderId,
      status: order.status,
      executedQty: Number(order.executedQty),
      avgPrice: Number(order.avgPrice),
    };
  }

  async cancelOrder(pair: string, orderId: string): Promise<void> {
    await this.sendSigned("DELETE", { symbol: exchangeSymbol(pair), orderId });
  }

  private sendSigned<T>(method: "GET" | "POST" | "DELETE", parameters: QueryParameters, path = ORDER_PATH): Promise<T> {
    const { apiKey, secretKey, recvWindow } = this.settings;
    if (!apiKey || !secretKey) throw new Error("Missing BingX API credentials.");
    const entries = Object.entries({ ...parameters, timestamp: Date.now(), recvWindow }).sort(([a], [b]) =>
      a.localeCompare(b),
    );
    const signature = createHmac("sha256", secretKey)
      .update(entries.map(([k, v]) => `${k}=${v}`).join("&"))
      .digest("hex");
    const query = entries.map(([k, v]) => `${k}=${encodeURIComponent(String(v))}`).join("&");
    return this.send(`${path}?${query}&signature=${signature}`, {
      method,
      headers: { "X-BX-APIKEY": apiKey },
    });
  }

  private async send<T>(path: string, init: RequestInit): Promise<T> {
    const { baseUrl, timeoutMs } = this.settings;
    const response = await this.fetcher(`${baseUrl}${path}`, { ...init, signal: AbortSignal.timeout(timeoutMs) });
    const body = (await response.json()) as { readonly code: number; readonly msg: string; readonly data: T };
    if (!response.ok || body.code !== 0) throw new Error(body.msg || `BingX API error (${response.status})`);
    return body.data;
  }
}
