/**
 * Sends a steady stream of orders through every node's gateway, as users do. Without orders, the check for duplicate
 * orders would prove nothing. They are test orders, because a drill kills the API mid-order, which would otherwise
 * leave the app's trade records inconsistent.
 */
import { startLoadTest } from "../commands/load/generator";

/** Test order rate per gateway: enough to have an order in every second of a fault, with negligible load. */
const ORDERS_PER_SECOND = 1;
const DECISION_PATH = "/agents/gold-rl-agent/runs/drill/decisions";

interface OrderStream {
  /** Request id prefixes, one per gateway's load generator. */
  readonly loads: readonly string[];
  /** Stops sending orders, and waits for requests in flight. */
  readonly stop: () => Promise<void>;
}

/**
 * Starts sending orders. Requests to a node that is down fail, and are not retried.
 * @param gateways the gateways' URLs
 */
export function startSendingTestOrders(gateways: readonly string[], token: string): OrderStream {
  const end = new AbortController();
  const loads = gateways.map((url) =>
    startLoadTest({
      url,
      rate: ORDERS_PER_SECOND,
      write: {
        path: DECISION_PATH,
        share: 1,
        body: () => ({ test: true, market: { candles: [{ close: 1 }], lastPrice: 2 } }),
      },
      token,
      signal: end.signal,
    }),
  );
  return {
    loads: loads.map(({ run }) => run),
    stop: async () => {
      end.abort();
      await Promise.all(loads.map(({ done }) => done));
    },
  };
}
