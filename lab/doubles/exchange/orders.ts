/** Records every attempt to order, whatever its result, so that a refusal hides no duplicate and no failed halt. */
import type { SignedRequest } from "./authentication";
import { priceAt, TRADING_SYMBOLS } from "./market";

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
  /** Only a filled order changed a position. A dropped one never reached the account. */
  status: "FILLED" | "TESTED" | "REFUSED" | "DROPPED";
  /** The account's result code, which is 0 unless it refused the order. Null if the order was dropped. */
  code: number | null;
  readonly receivedAt: string;
  /** Time of receipt, in milliseconds of CLOCK_MONOTONIC. */
  readonly at: number;
  /** IP address of the sender. */
  readonly source: string;
  /** The request's User-Agent, which the worker double sets to its instance name. */
  readonly agent: string | null;
}

export class OrderLog {
  private readonly all: Order[] = [];
  private received = 0;
  /** Number of signed requests rejected by the IP allowlist, by source address. */
  private refusedBySource: Record<string, number> = {};

  /** Records an attempt, which counts as dropped until the account gives it a result. */
  add({ params, source, agent, at }: SignedRequest, addsHyphen: boolean, nowMs: number): Order {
    const given = params.get("symbol") ?? "";
    const symbol = TRADING_SYMBOLS.find((listed) => addsHyphen && listed.replace("-", "") === given) ?? given;
    this.received += 1;
    const order: Order = {
      // Ends in 001, so that an id that a client has rounded is never that of another order.
      orderId: String(1_900_000_000_000_000_001n + 1_000n * BigInt(this.received)),
      clientOrderId: readClientOrderId(params),
      symbol,
      side: params.get("side") ?? "",
      positionSide: params.get("positionSide") ?? "",
      type: params.get("type") ?? "",
      quantity: Number(params.get("quantity")),
      reduceOnly: params.get("reduceOnly") === "true",
      price: TRADING_SYMBOLS.includes(symbol) ? priceAt(symbol, nowMs) : 0,
      status: "DROPPED",
      code: null,
      receivedAt: new Date(nowMs).toISOString(),
      at,
      source,
      agent,
    };
    this.all.push(order);
    if (this.all.length > MAX_ORDERS) this.all.shift();
    return order;
  }

  countUnlistedAddress(source: string): void {
    this.refusedBySource[source] = (this.refusedBySource[source] ?? 0) + 1;
  }

  /** Finds a filled order by its id or, without one, by its client order id in any case. */
  findFilled(orderId: string | null, clientOrderId: string | null): Order | undefined {
    const wanted = clientOrderId?.toLowerCase();
    return this.all.findLast(
      (order) =>
        order.status === "FILLED" &&
        (orderId ? order.orderId === orderId : wanted && order.clientOrderId?.toLowerCase() === wanted),
    );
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
export const readClientOrderId = (params: URLSearchParams): string | null =>
  params.get("clientOrderId") ?? params.get("clientOrderID");

export function serializeOrder(order: Order): object {
  const { orderId, symbol, side, positionSide, type, status, quantity, price, clientOrderId } = order;
  return {
    orderId,
    symbol,
    side,
    positionSide,
    type,
    status,
    origQty: String(quantity),
    executedQty: String(quantity),
    avgPrice: String(price),
    profit: "0",
    clientOrderId: clientOrderId?.toLowerCase() ?? "",
  };
}
