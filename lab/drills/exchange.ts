/** Reads the connections and orders that the exchange's test double recorded during a case. */
import { z } from "zod";
import { JOBS } from "../../contracts/services";
import { Duration } from "../../contracts/units";
import { parseJsonBody, request, UnexpectedResponse } from "../../scripts/systems/http";
import type { ExchangeConnection, DuplicateWorkCounts, WorkerRunningInterval } from "./result";
import { WORKER_WITHOUT_LEASE_JOB_ID, findWorkerVariantByJobId } from "./tick-record";

const connectionsSchema = z.object({
  record: z.array(
    z.object({
      instance: z.string().optional(),
      job: z.string().optional(),
      openedAt: z.number(),
      heardAt: z.number(),
      closedAt: z.number().nullable(),
    }),
  ),
});
const ordersSchema = z.object({
  orders: z.array(z.object({ clientOrderId: z.string().nullable(), at: z.number(), agent: z.string().nullable() })),
  duplicates: z.array(z.object({ clientOrderId: z.string(), count: z.number() })),
});
const echoSchema = z.object({ duplicates: z.array(z.object({ id: z.string(), count: z.number() })) });
type RecordedOrders = z.output<typeof ordersSchema>;

/** Request timeout. A response may list several thousand orders. */
const RESPONSE_TIMEOUT = Duration.seconds(15);

export class ExchangeTestDoubleClient {
  constructor(private readonly address: string) {}

  async connections(since: number): Promise<ExchangeConnection[]> {
    return selectWorkerConnections(
      connectionsSchema.parse(await this.getJson(`/lab/connections?since=${since}`)).record,
    );
  }

  async orders(since: number): Promise<RecordedOrders> {
    return ordersSchema.parse(await this.getJson(`/lab/orders?since=${since}`));
  }

  /** Counts the requests of a load generator that reached the API more than once. */
  async repeatedRequests(load: string): Promise<number> {
    return echoSchema.parse(await this.getJson(`/lab/echo?prefix=${load}-`)).duplicates.length;
  }

  private async getJson(path: string): Promise<unknown> {
    const answer = await request(this.address + path, { responseTimeout: RESPONSE_TIMEOUT });
    const what = `the exchange's double (${path.replace(/\?.*/, "")})`;
    if (answer.status !== 200) throw new UnexpectedResponse(answer.status, what);
    return parseJsonBody(answer, what);
  }
}

/** Returns the recorded connections that belong to the drill's two worker jobs. */
export function selectWorkerConnections(record: z.output<typeof connectionsSchema>["record"]): ExchangeConnection[] {
  return record.flatMap(({ instance, job, openedAt, heardAt, closedAt }): ExchangeConnection[] => {
    const policy = findWorkerVariantByJobId(job);
    return policy && instance ? [{ policy, instance, from: openedAt, heardAt, closedAt }] : [];
  });
}

const isLeasedWorkerOrder = (id: string | null): boolean => new RegExp(`^worker-${JOBS.worker}-\\d+$`).test(id ?? "");
const isPlainWorkerOrder = (id: string | null): boolean =>
  id?.startsWith(`worker-${WORKER_WITHOUT_LEASE_JOB_ID}-`) ?? false;

/**
 * Returns when orders from the platform's workers (those with a lease) reached the exchange, within a time range. Each
 * worker sends one order per second.
 */
export function listOrderTimesOfWorkersWithLease(
  { orders }: Pick<RecordedOrders, "orders">,
  window: { readonly from: number; readonly to: number },
): number[] {
  return orders
    .filter(({ clientOrderId, at }) => isLeasedWorkerOrder(clientOrderId) && at >= window.from && at <= window.to)
    .map(({ at }) => at);
}

/**
 * Counts the total, duplicate and late orders within a window.
 * @param repeatedRequests number of requests that the API received more than once
 */
export function countOrders(
  { orders, duplicates }: RecordedOrders,
  stretches: readonly WorkerRunningInterval[],
  window: { readonly from: number; readonly to: number },
  repeatedRequests: number,
): Pick<DuplicateWorkCounts, "orders" | "ordersSent" | "ordersInOverlap" | "plainOrders"> {
  const within = orders.filter(({ at }) => at >= window.from && at <= window.to);
  const ids = new Set(within.map(({ clientOrderId }) => clientOrderId));
  const twice = duplicates.filter(({ clientOrderId }) => ids.has(clientOrderId));
  const began = new Map<string, number>();
  for (const { policy, instance, from } of stretches)
    if (policy === "lease") began.set(instance, Math.min(from, began.get(instance) ?? Infinity));
  // Count an order as late if a newer worker than its sender was already running when the order arrived.
  const late = within.filter(({ clientOrderId, agent, at }) => {
    const own = began.get(agent ?? "");
    return (
      isLeasedWorkerOrder(clientOrderId) &&
      own !== undefined &&
      [...began.values()].some((other) => other > own && at >= other)
    );
  });
  return {
    orders: twice.filter(({ clientOrderId }) => !isPlainWorkerOrder(clientOrderId)).length + repeatedRequests,
    ordersSent: within.filter(({ clientOrderId }) => !isPlainWorkerOrder(clientOrderId)).length,
    ordersInOverlap: late.length,
    plainOrders: twice.filter(({ clientOrderId }) => isPlainWorkerOrder(clientOrderId)).length,
  };
}
