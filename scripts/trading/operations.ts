/**
 * Halts and resumes trading, and reads its state. Each operation returns the state observed afterwards, and is safe to
 * repeat.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Duration } from "../../contracts/units";
import { findActiveHalt, parseKillSwitchReason, type TradingHalt } from "../../runtime/guardian/halt-record";
import { UserError } from "../command/errors";
import { pollUntil } from "../command/poll";
import type { GatewayHaltClient, TradingHaltClients } from "./access";
import type { StoredHalt } from "./halt-store";
import { runKillSwitchAction, readGatewayHaltState } from "./layers";
import { firstErrorLine } from "./first-error-line";
import type { GatewayHaltState, KillSwitchState, TradingHaltState } from "./state";

export interface HaltTimeouts {
  /**
   * How long to wait for Consul to return the trading halt's record before setting the kill switch anyway. If trading
   * is already halted, the record has the original time and reason, which the kill switch should keep.
   */
  readonly consulHeadStart: Duration;
  /**
   * How long to wait for a gateway to change state. A gateway follows Consul within a second, and Consul detects a lost
   * node in about ten.
   */
  readonly gateway: Duration;
}

const TIMEOUTS: HaltTimeouts = { consulHeadStart: Duration.seconds(1), gateway: Duration.seconds(20) };
const POLL_MS = 250;
/**
 * While a node is down, `trading halt` stops waiting for pending orders of this age and reports them as interrupted. An
 * order normally takes about a second. If the API replica that sent it was on the lost node, it stays "placed" forever,
 * and the surviving gateway aborts the request within 30 s.
 */
const INTERRUPTED_AFTER = Duration.seconds(30);

interface HaltOptions {
  /** How long to wait for orders in flight. */
  readonly wait: Duration;
  /** Prints a progress message as soon as a part of the halt takes effect. */
  readonly say: (line: string) => void;
  readonly timeouts?: HaltTimeouts;
}

/** The halt state in Consul, or only `error` if the request failed. */
type ConsulResult = Partial<StoredHalt> & { readonly error?: string };

const captureConsulError = (request: Promise<StoredHalt>): Promise<ConsulResult> =>
  request.catch((error: unknown) => ({ error: firstErrorLine(error) }));

function buildTradingState(
  { keyHolders = [] }: TradingHaltClients,
  consul: ConsulResult,
  gateways: readonly GatewayHaltState[],
  killSwitches: readonly KillSwitchState[],
): TradingHaltState {
  const { record } = consul;
  const reasons = killSwitches.map(({ reason }) => reason);
  return {
    halt: findActiveHalt(record, reasons),
    consul:
      "error" in consul ? { state: "unknown", ...consul } : { state: record?.state === "halted" ? "halted" : "open" },
    gateways,
    killSwitches,
    ...(keyHolders.length > 0 && { keyHolders }),
  };
}

/**
 * Reads the state of the halt from Consul, the gateways and the kill switches.
 * @param known Consul's record, if the caller has already read it
 */
export async function readTradingState(access: TradingHaltClients, known?: ConsulResult): Promise<TradingHaltState> {
  const consul = known ?? (await captureConsulError(access.store.read()));
  const databases = access.listDatabases(consul.dataMoved ?? false);
  const gateways = Promise.all(access.gateways.map((gateway) => readGatewayHaltState(access.store, gateway)));
  const interruptedAfter = gateways.then((states) =>
    states.some(({ state }) => state === "down") ? INTERRUPTED_AFTER : undefined,
  );
  const killSwitches = await Promise.all(
    databases.map((database) => runKillSwitchAction(database, { kind: "read" }, interruptedAfter)),
  );
  return buildTradingState(access, consul, await gateways, killSwitches);
}

/** Like {@link readTradingState}, but returns undefined without further requests if Consul has no halt. */
export async function readTradingStateIfHalted(access: TradingHaltClients): Promise<TradingHaltState | undefined> {
  const consul = await captureConsulError(access.store.read());
  return "error" in consul || consul.record?.state === "halted" ? readTradingState(access, consul) : undefined;
}

/** Halts trading at the gateways and the kill switch concurrently. An existing halt keeps its time and reason. */
export async function haltTrading(
  access: TradingHaltClients,
  wanted: TradingHalt,
  options: HaltOptions,
): Promise<TradingHaltState> {
  const storing = captureConsulError(
    access.store.update((record) => (record?.state === "halted" ? record : { state: "halted", ...wanted })),
  );
  let interruptedAfter: Duration | undefined;
  const draining = Promise.all(
    access.gateways.map(async (gateway) => {
      // If the halt could not be written to Consul, do not wait for the gateway to change. Only read its state, because
      // it may be halted already.
      if ("error" in (await storing)) return readGatewayHaltState(access.store, gateway);
      const state = await drainGateway(access, gateway, options);
      if (state.state === "down") interruptedAfter = INTERRUPTED_AFTER;
      return state;
    }),
  );

  const { consulHeadStart } = options.timeouts ?? TIMEOUTS;
  const stored = await Promise.race([storing, sleep(consulHeadStart.milliseconds, undefined, { ref: false })]);
  const halt = findActiveHalt(stored?.record, []) ?? wanted;
  const states = await Promise.all(
    access.listDatabases(stored?.dataMoved ?? false).map(async (database) => {
      const enable = (overwrite = false): Promise<KillSwitchState> =>
        runKillSwitchAction(database, { kind: "enable", halt, overwrite }, interruptedAfter);
      const first = await enable();
      if (first.state !== "on") return first;
      options.say(`The kill switch is on in the ${database.name} database.`);
      await draining;
      // If the halt could not be written to Consul, store its details in the kill switch's reason text. The watchdog
      // job (the guardian) later uses them to write the missing Consul record.
      const unrecorded = "error" in (await storing) && !parseKillSwitchReason(first.reason);
      // While waiting for orders in flight, set the kill switch again at every poll. Requests in flight may overwrite
      // it, by saving the app's configuration or by tripping the app's circuit breaker.
      return awaitOrders(await enable(unrecorded), enable, options);
    }),
  );

  const consul = await storing;
  const enabled = states.find(({ state }) => state === "on");
  // If Consul shows that the data has been migrated, legacy and Nomad share one kill switch, so report only that one.
  // If both were reported, the legacy host's stopped API would make the halt look incomplete.
  return buildTradingState(access, consul, await draining, consul.dataMoved && enabled ? [enabled] : states);
}

function awaitGateway(
  { store }: TradingHaltClients,
  gateway: GatewayHaltClient,
  wanted: "halted" | "open",
  timeouts = TIMEOUTS,
): Promise<GatewayHaltState> {
  return pollUntil(
    () => readGatewayHaltState(store, gateway),
    ({ state }) => state === wanted || state === "down",
    { ms: timeouts.gateway.milliseconds, everyMs: POLL_MS },
  );
}

async function drainGateway(
  access: TradingHaltClients,
  gateway: GatewayHaltClient,
  options: HaltOptions,
): Promise<GatewayHaltState> {
  const first = await awaitGateway(access, gateway, "halted", options.timeouts);
  if (first.state === "halted") options.say(`The gateway on ${gateway.node} refuses orders.`);
  const wait = Duration.ms(Math.min(options.wait.milliseconds, INTERRUPTED_AFTER.milliseconds));
  return awaitOrders(first, () => readGatewayHaltState(access.store, gateway), { ...options, wait });
}

async function awaitOrders<State extends { readonly inFlight: number }>(
  first: State,
  read: () => Promise<State>,
  { wait, say }: HaltOptions,
): Promise<State> {
  if (first.inFlight === 0) return first;
  say(`Waiting up to ${wait} for orders in flight.`);
  return pollUntil(read, ({ inFlight }) => inFlight === 0, { ms: wait.milliseconds, everyMs: POLL_MS });
}

/**
 * Resumes trading. Ends the halt in Consul first, because the watchdog job (the guardian) would otherwise turn the kill
 * switch on again.
 * @param confirm called after all other checks have passed; throws to cancel the resume
 * @throws UserError if resuming is refused before anything was changed
 */
export async function resumeTrading(
  access: TradingHaltClients,
  now: Date,
  timeouts?: HaltTimeouts,
  confirm?: () => Promise<void>,
): Promise<TradingHaltState> {
  const refuse = (error: unknown): never => {
    throw new UserError(
      `Trading was not resumed, because Consul cannot be used: ${firstErrorLine(error)}. Without Consul, the gateways keep their last halt state.\n` +
        "Fix: restore access to Consul, and repeat this command",
    );
  };
  const requireCompleteData = async (): Promise<StoredHalt> => {
    const [blockers, stored] = await Promise.all([access.listBlockers(), access.store.read()]).catch(refuse);
    if (blockers.length === 0) return stored;
    throw new UserError(
      `Trading was not resumed, because orders would be placed on incomplete data.\nFix: ${blockers.join("; ")}`,
    );
  };
  await requireCompleteData();
  await confirm?.();
  // Check again, because a restore may have started during the confirmation prompt.
  const before = await requireCompleteData();
  const databases = access.listDatabases(before.dataMoved);
  const seen = await Promise.all(databases.map((database) => runKillSwitchAction(database, { kind: "read" })));
  const reasons = seen.map(({ reason }) => reason);
  const stored = await access.store
    .update((record) => {
      const halt = findActiveHalt(record, reasons);
      // Never record a resume time earlier than a halt's start time, which may come from a machine whose clock is
      // ahead.
      const times = [
        now.toISOString(),
        halt?.since,
        ...reasons.map((reason) => findActiveHalt(undefined, [reason])?.since),
      ];
      return halt ? { state: "resumed", ...halt, resumedAt: times.filter(Boolean).sort().at(-1)! } : record;
    })
    .catch(refuse);
  const [gateways, killSwitches] = await Promise.all([
    Promise.all(access.gateways.map((gateway) => awaitGateway(access, gateway, "open", timeouts))),
    Promise.all(databases.map((database) => runKillSwitchAction(database, { kind: "clear" }))),
  ]);
  return buildTradingState(access, stored, gateways, killSwitches);
}
