/** Order endpoints of the exchange double. Every order is recorded, so duplicates are detectable. */
import { priceAt, TRADING_SYMBOLS } from "./market";
import { errorEnvelope, successEnvelope, type ResponseEnvelope } from "./rest";

/** Maximum number of orders to keep. Older ones are dropped and reported as `forgotten`. */
const MAX_ORDERS = 50_000;

export interface Order {
  readonly orderId: string;
  readonly clientOrderId: string | null;
  readonly symbol: string;
  readonly side: string;
  readonly positionSide: string;
  readonly type: string;
  readonly quantity: number;
  /** Whether the order can only reduce a position. */
  readonly reduceOnly: boolean;
  readonly price: number;
  status: "FILLED" | "CANCELLED";
  readonly receivedAt: string;
  /** Time of receipt, in milliseconds of CLOCK_MONOTONIC. */
  readonly at: number;
  /** IP address of the sender. */
  readonly source: string;
  /** The request's User-Agent, which the worker double sets to its instance name. */
  readonly agent: string | null;
}

interface SignedRequest {
  readonly method: string;
  readonly params: URLSearchParams;
  readonly apiKey: string | null;
  readonly source: string;
  readonly agent: string | null;
  /** Time of receipt, in milliseconds of CLOCK_MONOTONIC. */
  readonly at: number;
}

/** Records market orders and fills each immediately at the current price. */
export class OrderEndpoints {
  private readonly all: Order[] = [];
  private received = 0;
  /** Number of signed requests rejected by the IP allowlist, by source address. */
  private refusedBySource: Record<string, number> = {};

  /** @param allowedAddresses the API key's IP allowlist. @default any address */
  constructor(private readonly allowedAddresses?: readonly string[]) {}

  /** Handles POST, GET and DELETE of /openApi/swap/v2/trade/order. */
  handleOrderRequest(request: SignedRequest, nowMs: number): ResponseEnvelope {
    const { method, params } = request;
    const refused = this.checkAuthorization(request);
    if (refused) return refused;
    if (method === "POST") return this.place(request, nowMs);
    const order = this.find(params);
    if (!order) return errorEnvelope(80016, "order does not exist");
    if (method === "DELETE") order.status = "CANCELLED";
    return successEnvelope({ order: serializeOrder(order) });
  }

  /** Lists open orders. The list is always empty, because every order is filled immediately. */
  listOpenOrders(request: SignedRequest): ResponseEnvelope {
    return this.checkAuthorization(request) ?? successEnvelope({ orders: [] });
  }

  private checkAuthorization(request: SignedRequest): ResponseEnvelope | undefined {
    const { source } = request;
    const refused = checkSignaturePresent(request);
    if (refused || !this.allowedAddresses || this.allowedAddresses.includes(source)) return refused;
    this.refusedBySource[source] = (this.refusedBySource[source] ?? 0) + 1;
    return errorEnvelope(100419, `your current request IP ${source} does not match IP whitelist`);
  }

  private place({ params, source, agent, at }: SignedRequest, nowMs: number): ResponseEnvelope {
    const given = params.get("symbol") ?? "";
    const symbol = TRADING_SYMBOLS.find((listed) => listed.replace("-", "") === given) ?? given;
    const quantity = Number(params.get("quantity"));
    if (!TRADING_SYMBOLS.includes(symbol)) return errorEnvelope(109425, `${symbol || "symbol"} not exist`);
    if (!(quantity > 0)) return errorEnvelope(109400, "quantity must be above 0");
    this.received += 1;
    const order: Order = {
      orderId: String(1_900_000_000_000_000_000n + BigInt(this.received)),
      clientOrderId: readClientOrderId(params),
      symbol,
      side: params.get("side") ?? "",
      positionSide: params.get("positionSide") ?? "",
      type: params.get("type") ?? "",
      quantity,
      reduceOnly: params.get("reduceOnly") === "true",
      price: priceAt(symbol, nowMs),
      status: "FILLED",
      receivedAt: new Date(nowMs).toISOString(),
      at,
      source,
      agent,
    };
    this.all.push(order);
    if (this.all.length > MAX_ORDERS) this.all.shift();
    return successEnvelope({ order: serializeOrder(order) });
  }

  private find(params: URLSearchParams): Order | undefined {
    const [orderId, clientId] = [params.get("orderId"), readClientOrderId(params)];
    return this.all.findLast((order) => (orderId ? order.orderId === orderId : order.clientOrderId === clientId));
  }

  /**
   * Returns the received orders, with counts per client order id.
   * @param since monotonic time that limits the report to later orders and their duplicates.
   * @default all orders
   */
  report(since = -Infinity): {
    received: number;
    forgotten: number;
    byClientOrderId: Record<string, number>;
    duplicates: { clientOrderId: string; count: number; sources: string[] }[];
    bySource: Record<string, number>;
    refusedBySource: Readonly<Record<string, number>>;
    withoutClientOrderId: number;
    orders: readonly Order[];
  } {
    const groups = new Map<string, Order[]>();
    const bySource: Record<string, number> = {};
    const orders = since === -Infinity ? this.all : this.all.filter(({ at }) => at >= since);
    const recent = new Set(orders.map(({ clientOrderId }) => clientOrderId));
    for (const order of this.all) {
      // Older orders are counted too if they share a client order id with a recent order, because the recent one
      // duplicates them.
      if (!recent.has(order.clientOrderId)) continue;
      bySource[order.source] = (bySource[order.source] ?? 0) + 1;
      if (order.clientOrderId) groups.set(order.clientOrderId, [...(groups.get(order.clientOrderId) ?? []), order]);
    }
    return {
      received: this.received,
      forgotten: this.received - this.all.length,
      byClientOrderId: Object.fromEntries([...groups].map(([id, orders]) => [id, orders.length])),
      duplicates: [...groups].flatMap(([clientOrderId, orders]) =>
        orders.length > 1
          ? [{ clientOrderId, count: orders.length, sources: [...new Set(orders.map((o) => o.source))] }]
          : [],
      ),
      bySource,
      refusedBySource: this.refusedBySource,
      withoutClientOrderId: orders.filter((order) => !order.clientOrderId).length,
      orders,
    };
  }

  reset(): void {
    this.all.length = 0;
    this.received = 0;
    this.refusedBySource = {};
  }
}

/** Returns the client order id parameter, which BingX spells clientOrderID and the app clientOrderId. */
const readClientOrderId = (params: URLSearchParams): string | null =>
  params.get("clientOrderId") ?? params.get("clientOrderID");

/**
 * Returns an error if the API key, signature or timestamp is missing. Their values are not verified, because the double
 * has no keys.
 */
function checkSignaturePresent({ params, apiKey }: SignedRequest): ResponseEnvelope | undefined {
  if (!apiKey) return errorEnvelope(100413, "Incorrect apiKey: the header X-BX-APIKEY is missing");
  if (!params.get("signature")) return errorEnvelope(100001, "signature verification failed: the signature is missing");
  if (!/^\d+$/.test(params.get("timestamp") ?? "")) return errorEnvelope(100421, "timestamp is missing");
  return undefined;
}

function serializeOrder(order: Order): object {
  const { orderId, symbol, side, positionSide, type, status, quantity, price, clientOrderId } = order;
  return {
    orderId,
    symbol,
    side,
    positionSide,
    type,
    status,
    origQty: String(quantity),
    executedQty: status === "FILLED" ? String(quantity) : "0",
    avgPrice: String(price),
    profit: "0",
    clientOrderID: clientOrderId,
    clientOrderId,
  };
}
