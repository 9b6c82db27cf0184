/**
 * Keeps trading halted when a data move is undone after legacy has restarted on the platform's Convex. Such an undo
 * discards the trades recorded since that restart, so the app's positions may no longer match the exchange's.
 */
import {
  formatKillSwitchReason,
  isKillSwitchLatched,
  parseKillSwitchReason,
  type TradingHalt,
} from "../../../runtime/guardian/halt-record";
import { RECONCILE_RUNBOOK_PATH } from "../../../runtime/shared/position-comparison";
import type { DataMoveStepContext, DataMoveSettings } from "../step";

/** Returns the kill switch reason that distinguishes the move's own halt from an operator's emergency stop. */
export const formatDataMoveHaltReason = (move: string): string => `data move ${move}`;

/** Returns the undo's closing message: trading stays halted, and how to resume it. */
export const describePostUndoTradingHalt = ({
  resumeTrading,
}: Pick<DataMoveSettings["commands"], "resumeTrading">): string[] => [
  "Trading is halted until you resume it, because the undo discarded the trades since the thaw.",
  `Reconcile with the exchange (${RECONCILE_RUNBOOK_PATH}), and then resume: ${resumeTrading}`,
];

/**
 * Stores the trading halt in Consul, so that the gateways and the guardian (the monitoring job) enforce it. Returns the
 * active halt.
 */
export async function recordTradingHaltAfterUndo({ clients, move }: DataMoveStepContext): Promise<TradingHalt> {
  return clients.keys.setHalt({
    since: clients.clock.now().toISOString(),
    reason: `the undo of data move ${move} discarded the trades since the thaw; reconcile with the exchange`,
  });
}

/** Enables legacy's kill switch with the halt's reason, so that only `gvfx trading resume` clears it. */
export async function enableKillSwitchAfterUndo(
  { clients: { api }, optionalFact, emergencyStop, move, say }: DataMoveStepContext,
  halt: TradingHalt,
): Promise<void> {
  const noted = optionalFact("note-trading");
  // Keep the reason of an operator's emergency stop, so that `gvfx trading resume` does not clear that stop.
  const emergency = [await api.killSwitch(), emergencyStop(), noted?.killSwitch].find(
    (it) =>
      it &&
      isKillSwitchLatched(it) &&
      it.reason !== formatDataMoveHaltReason(move) &&
      !parseKillSwitchReason(it.reason),
  );
  if (emergency)
    say(
      `the kill switch was enabled for another reason (${emergency.reason ?? "none is given"}), ` +
        `and stays on; the operator who enabled it has to switch it off`,
    );
  for (const agent of noted?.agents ?? [])
    await api.setKillSwitch(agent, emergency ?? { enabled: true, reason: formatKillSwitchReason(halt) });
  if (!(await api.killSwitch()).enabled)
    throw new Error(
      "the API did not store the kill switch, so the app could trade with outdated trade records. Fix: check backend-api.log on the legacy host, and retry",
    );
}
