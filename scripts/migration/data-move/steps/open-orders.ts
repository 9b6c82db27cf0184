/** The step that waits for open orders to settle, so that the copy contains their outcomes. */
import { createMoveRefusalError, type DataMoveStep, type DataMoveStepContext } from "../step";
import type { DataMoveClients } from "../world";

/** Poll interval for open orders. A market order settles within seconds. */
const ORDER_POLL_INTERVAL_MS = 5_000;

export const settleOrdersStep: DataMoveStep<"orders"> = {
  id: "orders",
  title: "Reconcile open orders with the exchange",
  phase: "freeze",
  run: async (context) => ({ reconciled: await settleOrders(context, "resume the move, or undo it") }),
};

/**
 * Reconciles orders with the exchange until none is open, and returns how many were open.
 * @param next the operator's next action, for the error message
 * @throws UserError if orders are still open after `dataMove.ordersWithin`
 */
export async function settleOrders(
  { world, settings, say, signal }: DataMoveStepContext,
  next: string,
): Promise<number> {
  const until = world.clock.now().getTime() + settings.ordersWithin.milliseconds;
  let most = 0;
  for (;;) {
    // Use the reconcile endpoint: it returns 500 if the app's store fails, whereas the trade list would just be empty.
    const { checked, errors } = await world.api.reconcile();
    most = Math.max(most, checked);
    if (checked === 0) return most;
    if (world.clock.now().getTime() >= until)
      throw createMoveRefusalError([
        await describeOpenOrders(world, checked, errors, settings.ordersWithin.toString(), next),
      ]);
    say(
      `${checked} order${checked === 1 ? " is" : "s are"} not settled yet${errors > 0 ? ` (${errors} could not be queried at the exchange)` : ""}`,
    );
    await world.clock.wait(ORDER_POLL_INTERVAL_MS, signal);
  }
}

async function describeOpenOrders(
  { api }: DataMoveClients,
  checked: number,
  errors: number,
  waited: string,
  next: string,
): Promise<string> {
  const trades = await api.openTrades().catch(() => []);
  const list = trades
    .map(({ id, instrument, side, status, mode }) => `\n      ${id}  ${instrument} ${side} ${status} (${mode})`)
    .join("");
  return (
    `${checked} order${checked === 1 ? " is" : "s are"} still open after ` +
    `${waited}${errors > 0 ? `, ${errors} of which could not be queried at the exchange` : ""}: ` +
    `the other Convex would miss the outcome. Trading is halted; no process was stopped. ` +
    `Fix: settle or cancel them (POST /trades/ID/cancel, or at the exchange) ` +
    `and ${next}.${list || "\n      (the API lists none of them: look in trade_executions for status submitted or partial)"}`
  );
}
