/**
 * The trading halt that an undo after the thaw leaves. Such an undo rewinds the trades to the freeze, so the app may no
 * longer know the exchange's positions.
 */
import {
  formatKillSwitchReason,
  isKillSwitchLatched,
  parseKillSwitchReason,
  type TradingHalt,
} from "../../../../runtime/guardian/halt-record";
import { RECONCILE_RUNBOOK } from "../../../../runtime/shared/position-comparison";
import type { DataMoveStepContext, MoveSettings } from "../step";

/** Returns the kill switch reason that distinguishes the move's own halt from an operator's emergency stop. */
export const moveHaltReason = (move: string): string => `data move ${move}`;

/** Returns the lines that end the output of the undo. */
export const describeRewindHalt = ({ resumeTrading }: Pick<MoveSettings["commands"], "resumeTrading">): string[] => [
  "Trading is halted until you resume it, because the undo discarded the trades since the thaw.",
  `Reconcile with the exchange (${RECONCILE_RUNBOOK}), and then resume: ${resumeTrading}`,
];

/** Stores the halt in Consul, where the gateways and the guardian enforce it. Returns the active halt. */
export async function recordRewindHalt({ clients, move, say }: DataMoveStepContext): Promise<TradingHalt> {
  const wanted = {
    since: clients.clock.now().toISOString(),
    reason: `the undo of data move ${move} discarded the trades since the thaw; reconcile with the exchange`,
  };
  const stored = await clients.keys.setHalt(wanted);
  // A deploy is refused until the undo ends, so the undo cannot wait for one.
  if (!stored)
    say(
      "Consul denies access to the halt's key, so only the kill switch halts trading. After the undo, deploy all stacks",
    );
  return stored ?? wanted;
}

/** Gives legacy's kill switch the halt's reason, so that `gvfx trading resume` clears it, and nothing else does. */
export async function applyRewindHalt(
  { clients: { api }, optionalFact, emergencyStop, move, say }: DataMoveStepContext,
  halt: TradingHalt,
): Promise<void> {
  const noted = optionalFact("note-trading");
  // An operator's emergency stop must outlast that command too.
  const emergency = [await api.killSwitch(), emergencyStop(), noted?.killSwitch].find(
    (it) => it && isKillSwitchLatched(it) && it.reason !== moveHaltReason(move) && !parseKillSwitchReason(it.reason),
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
      "the API did not store the kill switch, so it could trade on outdated trades. Fix: check backend-api.log on the legacy host, and retry",
    );
}
