/** The steps that halt trading with the app's kill switch, and restore the switch afterwards. */
import { formatKillSwitchReason, parseKillSwitchReason } from "../../../runtime/guardian/halt-record";
import {
  STORE_TRADING_IN_POSTGRES_ENV_FLAG,
  POSTGRES_STORAGE_ENV_FLAGS,
  readEffectiveEnvValues,
} from "../../../scripts/systems/legacy/variables";
import { UserError } from "../../../scripts/command/errors";
import { createDataMoveRefusalError, type DataMoveStep, type DataMoveStepContext } from "../step";
import { findEnabledTimescaleFlags } from "./safety-checks";
import { TradingDatabaseUnavailable, type KillSwitchSetting } from "../../systems/legacy-api";
import { waitForHealthyApi } from "./stop-writers";
import { waitUntilNoLiveOrderIsOpen } from "./open-orders";
import { enableKillSwitchAfterUndo, formatDataMoveHaltReason } from "./rewind-halt";
import { quoteValue } from "../../../scripts/command/plain-text";

/**
 * Records the kill switch's original state. This is a separate step, because a retry of "halt-trading" would find the
 * switch already enabled.
 */
export const recordKillSwitchStep: DataMoveStep<"note-trading"> = {
  id: "note-trading",
  title: "Record the kill switch's state",
  phase: "freeze",
  async run({ clients, settings, options, say }) {
    const { api } = clients;
    try {
      const [agents, killSwitch] = await Promise.all([api.agents(), api.killSwitch()]);
      return { agents, killSwitch, impossible: null };
    } catch (error) {
      if (!(error instanceof TradingDatabaseUnavailable)) throw error;
      if (!options.appCannotTrade) throw createDataMoveRefusalError([describeUnreadableKillSwitch(error)]);
      const [values, host] = await Promise.all([
        readEffectiveEnvValues(clients.host, settings, POSTGRES_STORAGE_ENV_FLAGS),
        clients.host.inspect(),
      ]);
      if (findEnabledTimescaleFlags(values, host).some(({ key }) => key === STORE_TRADING_IN_POSTGRES_ENV_FLAG))
        throw createDataMoveRefusalError([APP_CANNOT_TRADE_FLAG_MISUSE_MESSAGE]);
      say(`there is no kill switch to enable: ${error.message}`);
      return { agents: [], killSwitch: null, impossible: error.message };
    }
  },
};

/** Error message for when `--app-cannot-trade` contradicts the legacy host's settings. */
export const APP_CANNOT_TRADE_FLAG_MISUSE_MESSAGE =
  `--app-cannot-trade asserts that the app has no trading agents, but ${STORE_TRADING_IN_POSTGRES_ENV_FLAG} is on at the legacy host, ` +
  `in an env file or in the environment of a running process. ` +
  `With that setting, the app stores trading agents in Postgres, and would keep trading during the move. ` +
  `Fix: omit the option and restore the API's access to its database (see backend-api.log there). ` +
  `If the app should not trade, switch ${STORE_TRADING_IN_POSTGRES_ENV_FLAG} off and restart worker and API`;

/** Returns the error message, with its fix, for a kill switch that cannot be read. */
export function describeUnreadableKillSwitch({ message }: TradingDatabaseUnavailable): string {
  return (
    `the app's kill switch cannot be read (${message}), so trading cannot be halted. ` +
    `Fix: check backend-api.log on the legacy host, and restore the API's access to its database. ` +
    `An app whose TIMESCALE_RL_OPS_ENABLED is off has no trading agents and cannot trade: in that case, pass --app-cannot-trade`
  );
}

export const haltTradingStep: DataMoveStep<"halt-trading"> = {
  id: "halt-trading",
  title: "Enable every agent's kill switch",
  phase: "freeze",
  async run({ clients: { api }, fact, move }) {
    const { agents, killSwitch } = fact("note-trading");
    if (!killSwitch) return {};
    const now = await api.killSwitch();
    // If `gvfx trading halt` enabled the kill switch, keep the reason that it recorded throughout the move.
    const reason = now.enabled && parseKillSwitchReason(now.reason) ? now.reason : formatDataMoveHaltReason(move);
    for (const agent of agents) await api.setKillSwitch(agent, { enabled: true, reason });
    if (!(await api.killSwitch()).enabled)
      throw new Error(
        "the API accepted the kill switch, but its stored configuration shows that it is off. Fix: check the API's log on the legacy host, and retry",
      );
    return {};
  },
  async undo(context) {
    const halt = context.rewindHalt();
    if (!halt) return restoreKillSwitch(context);
    await waitForHealthyApi(context.clients, context.signal);
    return enableKillSwitchAfterUndo(context, halt);
  },
};

/**
 * Restores the kill switch to its state before the move. Reverts only the move's own halt: a switch that an operator
 * has enabled since stays on.
 */
export async function restoreKillSwitch({
  clients,
  optionalFact: maybe,
  signal,
  move,
  say,
}: DataMoveStepContext): Promise<void> {
  const noted = maybe("note-trading");
  if (!noted?.killSwitch) return;
  await waitForHealthyApi(clients, signal);
  const [now, halt] = await Promise.all([clients.api.killSwitch(), clients.keys.halt()]);
  // If an operator ran `gvfx trading halt` during the move, that halt is recorded only in Consul, so enable the app's
  // kill switch for it. A kill switch that was already on for another reason is handled below.
  if (halt && (!now.enabled || (now.reason === formatDataMoveHaltReason(move) && !noted.killSwitch.enabled))) {
    for (const agent of noted.agents)
      await clients.api.setKillSwitch(agent, { enabled: true, reason: formatKillSwitchReason(halt) });
    say(`trading stays halted (${quoteValue(halt.reason)}). To resume: gvfx trading resume`);
    return;
  }
  if (now.enabled && now.reason !== formatDataMoveHaltReason(move)) {
    if (!noted.killSwitch.enabled || now.reason !== noted.killSwitch.reason)
      say(
        `the kill switch is on for another reason (${now.reason ?? "none is given"}), and was left on. An operator enabled it during the move, and has to switch it off`,
      );
    return;
  }
  if (!now.enabled && noted.killSwitch.enabled) {
    say(
      "the kill switch was on before the move and is off now: an operator has switched it off since, so it was left off",
    );
    return;
  }
  for (const agent of noted.agents) await clients.api.setKillSwitch(agent, noted.killSwitch);
  const stored = await clients.api.killSwitch();
  if (stored.enabled && stored.reason === formatDataMoveHaltReason(move))
    throw new Error(
      "trading is still halted by this move: the API did not save the request to restore the kill switch's earlier setting. " +
        "Fix: check backend-api.log on the legacy host",
    );
}

/**
 * Halts trading and settles open orders before an undo stops any process, if legacy has already restarted on the
 * platform's Convex. This is needed because the undo discards the app's records of all orders placed since that
 * restart.
 * @param byHand the operator has confirmed that trading is halted and no order is open, so failures are only reported
 * @returns an operator's emergency stop, which must stay enabled after the undo
 * @throws UserError if orders stay open, or the API fails to halt trading
 */
export async function haltTradingBeforeDataMoveUndo(
  context: DataMoveStepContext,
  byHand: boolean,
): Promise<KillSwitchSetting | undefined> {
  const {
    clients: { api },
    optionalFact: maybe,
    settings,
    say,
    signal,
  } = context;
  const noted = maybe("note-trading");
  let emergency: KillSwitchSetting | undefined;
  let reachedApi = false;
  try {
    await api.healthy();
    reachedApi = true;
    if (noted?.impossible != null) say(`there is no kill switch to enable: ${noted.impossible}`);
    else emergency = await reenableKillSwitch(context);
    await waitUntilNoLiveOrderIsOpen(context, `resume the undo: ${settings.commands.undo}`);
    return emergency;
  } catch (error) {
    if (signal.aborted) throw error;
    const why = (error as Error).message;
    // Continue although the API could not halt trading, if the move never reached its "resume-trading" step. The kill
    // switch that the move enabled is then still on, so no trade can have happened.
    if (context.attempts("resume-trading") === 0) {
      say(`the legacy API does not respond (${why}); the data move has already halted trading, and it stays halted`);
      return emergency;
    }
    if (byHand) {
      say(
        `the legacy API could not halt trading or reconcile open orders (${why}); continuing, because you confirmed that you did both manually`,
      );
      return emergency;
    }
    const problem =
      `${why}\n  Nothing was stopped yet: the undo must first halt trading and settle open orders, ` +
      `because it discards the records of orders placed since the switch to the platform's Convex. ` +
      `Fix: resolve the error above (see backend-api.log on the legacy host), and retry; ` +
      `or halt trading and settle or cancel every open order at the exchange manually, then run: ` +
      `${settings.commands.undo} ${HALTED_BY_HAND_FLAG}`;
    throw new UserError(problem, { problems: [problem], unchanged: !reachedApi });
  }
}

/** The flag with which an operator confirms that trading was halted manually and no order is open. */
export const HALTED_BY_HAND_FLAG = "--trading-halted-by-hand";

async function reenableKillSwitch({
  clients: { api },
  optionalFact: maybe,
  move,
}: DataMoveStepContext): Promise<KillSwitchSetting | undefined> {
  const [agents, now] = await Promise.all([api.agents(), api.killSwitch()]);
  // Keep an enabled kill switch's reason: it distinguishes an operator's emergency stop from the move's own halt.
  const emergency = now.enabled && now.reason !== formatDataMoveHaltReason(move) ? now : undefined;
  for (const agent of new Set([...(maybe("note-trading")?.agents ?? []), ...agents]))
    await api.setKillSwitch(agent, emergency ?? { enabled: true, reason: formatDataMoveHaltReason(move) });
  if (!(await api.killSwitch()).enabled)
    throw new Error("the API accepted the kill switch, but its stored configuration shows that it is off");
  return emergency;
}
