/** Finds stuck orders before the halt, and waits for open ones to settle, so that the copy contains their outcomes. */
import { ORDER_UNSETTLED_AFTER_MS } from "../../../contracts/positions";
import { describeUnsettledOrder, RECONCILE_RUNBOOK_PATH } from "../../../runtime/shared/position-comparison";
import { formatDuration, pluralize } from "../../../scripts/command/format";
import { createDataMoveRefusalError, type DataMoveStep, type DataMoveStepContext } from "../step";
import type { DataMoveClients, LegacyOrder } from "../clients";

/** Poll interval for open orders. A market order settles within seconds. */
const ORDER_POLL_INTERVAL_MS = 5_000;
/** Minimum time between order reconciliations. Each queries the exchange per open order, and adds an audit log row. */
const RECONCILE_INTERVAL_MS = 60_000;
/**
 * Time within which the app sends the order for a new trade. If the app's API dies before that, the trade keeps the
 * status "placed" forever.
 */
const SENT_WITHIN_MS = 30_000;

export const reconcileOpenOrdersStep: DataMoveStep<"orders"> = {
  id: "orders",
  title: "Reconcile open orders with the exchange",
  phase: "freeze",
  run: async (context) => ({ reconciled: await waitUntilNoLiveOrderIsOpen(context, "resume the move, or undo it") }),
};

/** Returns a problem for each live order that has been pending for too long to be in flight. */
export async function findStuckOrderProblems({ trades }: DataMoveClients): Promise<string[]> {
  return (await trades.pendingOrders())
    .filter(({ ageMs }) => ageMs >= ORDER_UNSETTLED_AFTER_MS)
    .map(
      (order) =>
        `${describeOrder(order)}, so the move would halt trading and copy a trade whose outcome is unknown. ` +
        `Fix: settle it, and retry: ${RECONCILE_RUNBOOK_PATH}`,
    );
}

/**
 * Waits until no live order is open, and returns how many were open. Paper orders have no outcome at the exchange.
 * @param next the operator's next action, for the error message
 * @throws UserError if orders are still open after `dataMove.ordersWithin`
 */
export async function waitUntilNoLiveOrderIsOpen(
  { clients: { api, trades, clock }, settings, say, signal }: DataMoveStepContext,
  next: string,
): Promise<number> {
  const now = (): number => clock.now().getTime();
  const until = now() + settings.ordersWithin.milliseconds;
  let [most, reconciledAt] = [0, -Infinity];
  for (;;) {
    const open = (await trades.pendingOrders()).filter(
      ({ stage, ageMs }) => stage !== "unsent" || ageMs < SENT_WITHIN_MS,
    );
    most = Math.max(most, open.length);
    if (open.length === 0) return most;
    // Ask the app to reconcile orders with the exchange only once every open order has an exchange order id. A
    // reconciliation covers all orders, and the app tries to look up an order without an id only three times, after
    // which every reconciliation raises an alert.
    if (open.every(({ stage }) => stage === "accepted") && now() - reconciledAt >= RECONCILE_INTERVAL_MS) {
      await api.reconcile();
      reconciledAt = now();
      continue;
    }
    const count = `${pluralize(open.length, "order")} ${open.length === 1 ? "is" : "are"}`;
    if (now() >= until)
      throw createDataMoveRefusalError([
        `${count} still open after ${settings.ordersWithin}: a later fill or cancellation would be missing from the database that the app switches to. ` +
          `Trading is halted; no process was stopped. Fix: follow ${RECONCILE_RUNBOOK_PATH}, and ${next}.` +
          open.map((order) => `\n      ${describeOrder(order)}`).join(""),
      ]);
    say(`${count} not settled yet`);
    await clock.wait(ORDER_POLL_INTERVAL_MS, signal);
  }
}

const describeOrder = (order: LegacyOrder): string =>
  `${describeUnsettledOrder(order)} after ${formatDuration(order.ageMs)}`;
