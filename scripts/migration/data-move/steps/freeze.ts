/**
 * The steps that stop all writes, in an order that leaves no work half done: halt trading, settle open orders, stop the
 * worker, stop the API.
 */
import { formatKillSwitchReason, parseKillSwitchReason } from "../../../../runtime/guardian/halt-record";
import { pollUntil } from "../../../command/poll";
import {
  TRADING_STORE_VARIABLE,
  TIMESCALE_STORE_FLAGS,
  readEffectiveEnvValues,
} from "../../../systems/legacy/variables";
import { UserError } from "../../../command/errors";
import { createMoveRefusalError, type DataMoveStep, type DataMoveStepContext } from "../step";
import {
  requireUnchangedSincePreflight,
  findEnvFilesWithWrongConvexUrl,
  requireLegacyWritersRunning,
  startLegacyWriters,
  findEnabledTimescaleFlags,
  findWritersWithWrongConvexUrl,
} from "./safety-checks";
import type { DataMoveClients } from "../world";
import { TradingStoreUnavailable, type KillSwitchSetting } from "../../../systems/app/trading";
import { DATABASE_WRITER_PROCESSES } from "../../../systems/legacy/types";

/** Poll interval for open orders. A market order settles within seconds. */
const ORDER_POLL_INTERVAL_MS = 5_000;
/**
 * How long to wait before checking that stopped processes stay stopped. A supervisor restarts a process within a second
 * or two.
 */
const SUPERVISOR_RESTART_WAIT_MS = 3_000;
const SUPERVISOR_RESTART_HINT =
  "a supervisor or a cron job restarts it. Fix: disable that, or configure a stop command (legacy.commands.stopWorker, stopApi)";
/**
 * Timeout for the legacy API to become healthy. It normally listens within two seconds, but takes longer on a busy
 * host.
 */
const API_HEALTH_TIMEOUT_MS = 60_000;
const HEALTH_POLL_INTERVAL_MS = 1_000;

/**
 * Records the kill switch's original state. This is a separate step, because a retry of "halt-trading" would find the
 * switch already enabled.
 */
export const recordKillSwitchStep: DataMoveStep<"note-trading"> = {
  id: "note-trading",
  title: "Record the kill switch's state",
  phase: "freeze",
  async run({ world, settings, options, say }) {
    const { api } = world;
    try {
      const [agents, killSwitch] = await Promise.all([api.agents(), api.killSwitch()]);
      return { agents, killSwitch, impossible: null };
    } catch (error) {
      if (!(error instanceof TradingStoreUnavailable)) throw error;
      if (!options.appCannotTrade) throw createMoveRefusalError([describeUnreadableKillSwitch(error)]);
      const [values, host] = await Promise.all([
        readEffectiveEnvValues(world.host, settings, TIMESCALE_STORE_FLAGS),
        world.host.inspect(),
      ]);
      if (findEnabledTimescaleFlags(values, host).some(({ key }) => key === TRADING_STORE_VARIABLE))
        throw createMoveRefusalError([APP_CAN_TRADE_PROBLEM]);
      say(`there is no kill switch to enable: ${error.message}`);
      return { agents: [], killSwitch: null, impossible: error.message };
    }
  },
};

/** Error message for when `--app-cannot-trade` contradicts the legacy host's settings. */
export const APP_CAN_TRADE_PROBLEM =
  `--app-cannot-trade states that this app keeps no agents, but ${TRADING_STORE_VARIABLE} is on at the legacy host, ` +
  `in an env file or in the environment of a running process. ` +
  `Such an app keeps agents, and would keep trading during the move. ` +
  `Fix: omit the option and repair the API's store (see backend-api.log there). ` +
  `If the app should not trade, switch ${TRADING_STORE_VARIABLE} off and restart worker and API`;

/** Returns the error message, with its fix, for a kill switch that cannot be read. */
export function describeUnreadableKillSwitch({ message }: TradingStoreUnavailable): string {
  return (
    `the app's kill switch cannot be read (${message}), so trading cannot be halted. ` +
    `Fix: check backend-api.log on the legacy host, and repair the API's store. ` +
    `An app whose TIMESCALE_RL_OPS_ENABLED is off keeps no agents and cannot trade: in that case, pass --app-cannot-trade`
  );
}

export const haltTradingStep: DataMoveStep<"halt-trading"> = {
  id: "halt-trading",
  title: "Enable every agent's kill switch",
  phase: "freeze",
  async run({ world: { api }, fact, move }) {
    const { agents, killSwitch } = fact("note-trading");
    if (!killSwitch) return {};
    const now = await api.killSwitch();
    // If `gvfx trading halt` enabled the switch, keep its reason throughout the move.
    const reason = now.enabled && parseKillSwitchReason(now.reason) ? now.reason : moveHaltReason(move);
    for (const agent of agents) await api.setKillSwitch(agent, { enabled: true, reason });
    if (!(await api.killSwitch()).enabled)
      throw new Error(
        "the API accepted the kill switch, but its stored configuration shows that it is off. Fix: check the API's log on the legacy host, and retry",
      );
    return {};
  },
  undo: (context) => restoreKillSwitch(context),
};

/** Returns the kill switch reason that distinguishes the move's own halt from an operator's emergency stop. */
const moveHaltReason = (move: string): string => `data move ${move}`;

/**
 * Restores the kill switch to its state before the move. Reverts only the move's own halt: a switch that an operator
 * has enabled since stays on.
 */
export async function restoreKillSwitch({
  world,
  optionalFact: maybe,
  signal,
  move,
  say,
  emergencyStop: stopSince,
}: DataMoveStepContext): Promise<void> {
  const noted = maybe("note-trading");
  if (!noted?.killSwitch) return;
  // An emergency stop that an operator enabled after the switch to the platform's Convex is stored only there, so it
  // must be reapplied to legacy's Convex.
  const emergency = stopSince();
  await waitForHealthyApi(world, signal);
  const [now, halt] = await Promise.all([world.api.killSwitch(), world.keys.halt()]);
  // A `gvfx trading halt` issued during the move exists only in Consul, so apply it to the kill switch now. A kill
  // switch that was enabled earlier for another reason is restored below.
  if (halt && (!now.enabled || (now.reason === moveHaltReason(move) && !noted.killSwitch.enabled && !emergency))) {
    for (const agent of noted.agents)
      await world.api.setKillSwitch(agent, { enabled: true, reason: formatKillSwitchReason(halt) });
    say(`trading stays halted (${halt.reason}). To resume: gvfx trading resume`);
    return;
  }
  if (now.enabled && now.reason !== moveHaltReason(move)) {
    if (!noted.killSwitch.enabled || now.reason !== noted.killSwitch.reason)
      say(
        `the kill switch is on for another reason (${now.reason ?? "none is given"}), and was left on. An operator has halted trading since the move did, and has to switch it off`,
      );
    return;
  }
  if (!emergency && !now.enabled && noted.killSwitch.enabled) {
    say(
      "the kill switch was on before the move and is off now: an operator has switched it off since, so it was left off",
    );
    return;
  }
  if (emergency)
    say(
      `the kill switch was enabled after the thaw for another reason (${emergency.reason ?? "none is given"}), ` +
        `and stays on; the operator who enabled it has to switch it off`,
    );
  for (const agent of noted.agents) await world.api.setKillSwitch(agent, emergency ?? noted.killSwitch);
  const stored = await world.api.killSwitch();
  if (stored.enabled && stored.reason === moveHaltReason(move))
    throw new Error(
      "trading is still halted by this move: the API did not store the kill switch. Fix: check backend-api.log on the legacy host",
    );
}

/**
 * Halts trading and settles open orders before an undo stops any process, if legacy has already restarted on the
 * platform's Convex. Legacy has resumed trading by then, and the undo resets its order records to their state at the
 * move's own halt.
 * @param byHand the operator has confirmed that trading is halted and no order is open, so failures are only reported
 * @returns an operator's emergency stop, which must stay enabled after the undo
 * @throws UserError if orders stay open, or the API fails to halt trading
 */
export async function haltTradingForUndo(
  context: DataMoveStepContext,
  byHand: boolean,
): Promise<KillSwitchSetting | undefined> {
  const {
    world: { api },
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
    await settleOrders(context, `resume the undo: ${settings.commands.undo}`);
    return emergency;
  } catch (error) {
    if (signal.aborted) throw error;
    const why = (error as Error).message;
    // The move keeps its kill switch enabled until "resume-trading", so no trade has happened since the freeze.
    if (context.attempts("resume-trading") === 0) {
      say(`the legacy API does not respond (${why}); trading has been halted since the freeze, and stays halted`);
      return emergency;
    }
    if (byHand) {
      say(
        `the legacy API could not halt trading or reconcile open orders (${why}); continuing, because you confirmed that you did both manually`,
      );
      return emergency;
    }
    const problem =
      `${why}\n  Nothing was stopped yet: legacy's own Convex has no record of orders since the thaw. ` +
      `Fix: resolve that (see backend-api.log on the legacy host), and retry; ` +
      `or halt trading and settle or cancel every open order at the exchange manually, then run: ` +
      `${settings.commands.undo} ${HALTED_BY_HAND_FLAG}`;
    throw new UserError(problem, { problems: [problem], unchanged: !reachedApi });
  }
}

/** The flag with which an operator confirms that trading was halted manually and no order is open. */
export const HALTED_BY_HAND_FLAG = "--trading-halted-by-hand";

async function reenableKillSwitch({
  world: { api },
  optionalFact: maybe,
  move,
}: DataMoveStepContext): Promise<KillSwitchSetting | undefined> {
  const [agents, now] = await Promise.all([api.agents(), api.killSwitch()]);
  // Keep an existing reason: it distinguishes an operator's emergency stop from the move's own halt.
  const emergency = now.enabled && now.reason !== moveHaltReason(move) ? now : undefined;
  for (const agent of new Set([...(maybe("note-trading")?.agents ?? []), ...agents]))
    await api.setKillSwitch(agent, emergency ?? { enabled: true, reason: moveHaltReason(move) });
  if (!(await api.killSwitch()).enabled)
    throw new Error("the API accepted the kill switch, but its stored configuration shows that it is off");
  return emergency;
}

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
async function settleOrders({ world, settings, say, signal }: DataMoveStepContext, next: string): Promise<number> {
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
    `Fix: settle or cancel them (POST /trades/<id>/cancel, or at the exchange) ` +
    `and ${next}.${list || "\n      (the API lists none of them: look in trade_executions for status submitted or partial)"}`
  );
}

export const stopLegacyWorkerAndApiStep: DataMoveStep<"stop"> = {
  id: "stop",
  title: "Stop the legacy worker and API",
  phase: "freeze",
  async run(context) {
    const { world, signal } = context;
    await requireUnchangedSincePreflight(context);
    // Stop the worker, then the API. Neither depends on the other: the worker sends no requests to the API, and the API
    // does not wait for the worker.
    for (const writer of DATABASE_WRITER_PROCESSES) await world.host.stop(writer);
    await requireLegacyWritersStopped(world, `although it was stopped: ${SUPERVISOR_RESTART_HINT}`);
    await world.clock.wait(SUPERVISOR_RESTART_WAIT_MS, signal);
    await requireLegacyWritersStopped(world, `again: ${SUPERVISOR_RESTART_HINT}`);
    return {};
  },
  async undo(context) {
    const { world, optionalFact: maybe, say, signal, settings } = context;
    const running = maybe("preflight")?.running ?? [];
    // A later undo step empties the platform's Convex, so no env file may still point at it.
    const files = await findEnvFilesWithWrongConvexUrl(context);
    if (files.length > 0)
      throw createMoveRefusalError(files, `Nothing was started. Then resume: ${settings.commands.undo}`);
    // Legacy's own Convex still has the ingestion runs that the freeze interrupted. Left open, they would block
    // ingestion for half an hour.
    if ((await world.host.inspect()).writers.worker.running === undefined)
      await world.source
        .closeRuns()
        .catch((error: Error) => say(`could not close the ingestion runs still marked as running: ${error.message}`));
    await startLegacyWriters(context, running);
    if (running.includes("api")) await waitForHealthyApi(world, signal);
    await requireLegacyWritersRunning(world, running);
    const writers = await findWritersWithWrongConvexUrl(context);
    if (writers.length > 0) throw createMoveRefusalError(writers, `Then resume: ${settings.commands.undo}`);
  },
};

/**
 * Throws unless the legacy worker and API are stopped, and nothing responds on the API's port.
 * @param when the text that follows "the legacy worker … runs" in the error message
 */
export async function requireLegacyWritersStopped({ host, api }: DataMoveClients, when: string): Promise<void> {
  const { writers } = await host.inspect();
  const alive = DATABASE_WRITER_PROCESSES.flatMap((writer) => {
    const { running, strangers } = writers[writer];
    return [...(running ? [running] : []), ...strangers].map(
      ({ pid, args }) => `the legacy ${writer} (process ${pid}, "${args}") runs ${when}`,
    );
  });
  if (alive.length > 0) throw createMoveRefusalError(alive);
  const responds = await api.healthy().then(
    () => true,
    () => false,
  );
  if (responds)
    throw createMoveRefusalError([
      `no process of the legacy API runs on its host, but its port still responds: another program serves it, and may write. Find out which program listens there`,
    ]);
}

export async function waitForHealthyApi({ api, clock }: DataMoveClients, signal: AbortSignal): Promise<void> {
  const problem = await pollUntil(
    () =>
      api.healthy().then(
        () => undefined,
        (error: Error) => error.message,
      ),
    (wrong) => wrong === undefined,
    { ms: API_HEALTH_TIMEOUT_MS, everyMs: HEALTH_POLL_INTERVAL_MS, clock, signal },
  );
  if (problem !== undefined)
    throw new Error(
      `the legacy API is not healthy after ${API_HEALTH_TIMEOUT_MS / 1_000} s (${problem}). Fix: check backend-api.log on the legacy host, and retry`,
    );
}

export const verifyNoWritesStep: DataMoveStep<"quiet"> = {
  id: "quiet",
  title: "Verify that writes have stopped",
  phase: "freeze",
  async run({ world, settings, signal }) {
    const before = await readWriteActivity(world);
    await world.clock.wait(settings.quietFor.milliseconds, signal);
    const after = await readWriteActivity(world);
    const changes = describeActivityChanges(before, after);
    if (changes.length > 0)
      throw createMoveRefusalError([
        `legacy's Convex changed within ${settings.quietFor} although worker and API are stopped (${changes.join(", ")}): ` +
          `another client writes, and the move would lose its rows. ` +
          `Find it (the tailnet's other machines, a cron job, Convex's own scheduled functions), stop it, and resume the move`,
      ]);
    if (Object.keys(after.counts).length === 0)
      throw createMoveRefusalError([
        "legacy's Convex reports no rows although it had some in the preflight, so the move would copy nothing. Fix: check its log and storage, and resume the move",
      ]);
    return after;
  },
};

interface WriteActivity {
  readonly counts: Readonly<Record<string, number>>;
  readonly newestRun: string | null;
}

async function readWriteActivity({ source }: DataMoveClients): Promise<WriteActivity> {
  const [counts, newestRun] = await Promise.all([source.counts(), source.newestRun()]);
  return { counts: Object.fromEntries([...counts].sort(([a], [b]) => (a < b ? -1 : 1))), newestRun: newestRun ?? null };
}

function describeActivityChanges(before: WriteActivity, after: WriteActivity): string[] {
  const tables = [...new Set([...Object.keys(before.counts), ...Object.keys(after.counts)])].sort();
  return [
    ...tables.flatMap((table) =>
      before.counts[table] === after.counts[table]
        ? []
        : [`${table}: ${before.counts[table] ?? 0} -> ${after.counts[table] ?? 0} rows`],
    ),
    ...(before.newestRun === after.newestRun ? [] : [`an ingestion run began at ${after.newestRun}`]),
  ];
}

/**
 * Checks that the legacy processes are still stopped, and that Convex's row counts and newest ingestion run are
 * unchanged.
 * @throws UserError if the copy may be out of date
 */
export async function requireNoWritesSinceFreeze({ world, fact, settings }: DataMoveStepContext): Promise<void> {
  const startOverCommands = `${settings.commands.undo}; then ${settings.commands.move}`;
  await requireLegacyWritersStopped(
    world,
    `during the freeze: what it writes is not in the copy. Find out what started it, and start over: ${startOverCommands}`,
  );
  const changes = describeActivityChanges(fact("quiet"), await readWriteActivity(world));
  if (changes.length > 0)
    throw createMoveRefusalError([
      `legacy's Convex has changed since it was exported (${changes.join(", ")}): what was written since is not in the copy. Start over: ${startOverCommands}`,
    ]);
}
