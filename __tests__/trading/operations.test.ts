/** The decisions of halt, resume and status, with in-memory doubles of Consul, the gateways and the kill switches. */
import { Duration } from "../../contracts/units";
import { formatKillSwitchReason, type TradingHaltRecord } from "../../runtime/guardian/halt-record";
import { TradingAgentConfigMissing, type KillSwitchAction } from "../../scripts/systems/app/kill-switch";
import { Unreachable } from "../../scripts/systems/http";
import type { TradingHaltClients } from "../../scripts/trading/access";
import { readGatewayHaltState, runKillSwitchAction } from "../../scripts/trading/layers";
import { firstErrorLine } from "../../scripts/trading/first-error-line";
import {
  haltTrading,
  readTradingState,
  readTradingStateIfHalted,
  resumeTrading,
} from "../../scripts/trading/operations";

const HALT = { since: "2026-11-26T03:00:00.000Z", reason: "bad fills" };
const HALTED: TradingHaltRecord = { state: "halted", ...HALT };
const NOW = new Date("2026-11-26T05:00:00.000Z");
const TIMEOUTS = { consulHeadStart: Duration.minutes(1), gateway: Duration.minutes(1) };
const fail = (error: Error) => () => Promise.reject(error);

function createDatabase(name: string) {
  const database = {
    name,
    state: { enabled: false, reason: null as string | null, pendingAges: [] as number[] },
    actions: [] as string[],
    clients: [
      async (action: KillSwitchAction) => {
        const { state, actions } = database;
        actions.push(action.kind === "enable" && action.overwrite ? "overwrite" : action.kind);
        if (action.kind === "clear") Object.assign(state, { enabled: false, reason: null });
        if (action.kind === "enable" && (action.overwrite || !state.enabled))
          Object.assign(state, { enabled: true, reason: formatKillSwitchReason(action.halt) });
        return { ...state };
      },
    ],
  };
  return database;
}

function createPlatform(record?: TradingHaltRecord, dataMoved = true) {
  const [platform, legacy] = ["platform", "legacy"].map(createDatabase);
  const consul = { record, dataMoved, reach: async (): Promise<unknown> => undefined };
  const read = async () => consul.reach().then(() => ({ record: consul.record, dataMoved }));
  const gateway = {
    node: "server-1",
    tailnetAddress: "192.0.2.1",
    read: jest.fn(async () => ({ trading: consul.record?.state === "halted" ? "halted" : "open", inFlight: 0 })),
  };
  const access = {
    store: {
      read,
      async update(change: (record?: TradingHaltRecord) => TradingHaltRecord | undefined) {
        await consul.reach();
        consul.record = change(consul.record);
        return { record: consul.record, dataMoved };
      },
      listHealthyGateways: async () => [],
    },
    gateways: [gateway],
    listDatabases: (isShared: boolean) => (isShared ? [platform] : [platform, legacy]),
    listBlockers: async () => [],
  } as unknown as TradingHaltClients;
  const said: string[] = [];
  const halt = (change = {}) =>
    haltTrading(access, HALT, {
      wait: Duration.minutes(1),
      say: (line) => said.push(line),
      timeouts: TIMEOUTS,
      ...change,
    });
  return { access, consul, gateway, platform, legacy, said, halt };
}
const listDatabases = ({ killSwitches }: { killSwitches: readonly { database: string }[] }) =>
  killSwitches.map(({ database }) => database);

describe("halt", () => {
  test("reports the kill switch and each gateway as they take effect, and sets the kill switch again once the gateways refuse orders", async () => {
    const { halt, said, platform, gateway } = createPlatform();
    gateway.read.mockResolvedValueOnce({ trading: "open", inFlight: 0 });
    expect(await halt()).toMatchObject({ halt: HALT, consul: { state: "halted" }, gateways: [{ state: "halted" }] });
    expect(said).toEqual([
      "The kill switch is on in the platform database.",
      "The gateway on server-1 refuses orders.",
    ]);
    expect([platform.actions, gateway.read.mock.calls.length]).toEqual([["enable", "enable"], 2]);
  });

  test("when trading is already halted, writes that halt's original time and reason to the kill switch", async () => {
    const earlier = { since: "2026-11-25T00:00:00.000Z", reason: "earlier" };
    const { halt, platform } = createPlatform({ state: "halted", ...earlier });
    await halt();
    expect(platform.state.reason).toBe(formatKillSwitchReason(earlier));
  });

  test.each([
    [true, "set in the app", "enable"],
    [false, "set in the app", "overwrite"],
    [false, formatKillSwitchReason({ since: "T", reason: "earlier" }), "enable"],
  ])(
    "overwrites a kill switch reason not written by a halt only if Consul is down (Consul up: %s, reason: %j, action: %s)",
    async (isUp, reason, action) => {
      const { halt, platform, consul, gateway } = createPlatform();
      if (!isUp) consul.reach = fail(new Error("no leader"));
      Object.assign(platform.state, { enabled: true, reason });
      const state = await halt({ timeouts: { ...TIMEOUTS, gateway: Duration.ms(600) } });
      expect([platform.actions, gateway.read.mock.calls.length]).toEqual([["enable", action], 1]);
      expect(state.consul).toEqual(isUp ? { state: "halted" } : { state: "unknown", error: "no leader" });
      expect(listDatabases(state)).toEqual(isUp ? ["platform"] : ["platform", "legacy"]);
    },
  );

  test("counts an old pending order as in flight, and does not overwrite the kill switch's reason while it checks that order", async () => {
    const { halt, platform } = createPlatform();
    platform.state.pendingAges = [100];
    const { killSwitches } = await halt({ wait: Duration.ms(0) });
    expect([platform.actions, killSwitches]).toMatchObject([["enable", "enable", "enable"], [{ inFlight: 1 }]]);
  });

  test("does not wait for a gateway that is down, and counts older pending orders as interrupted instead of in flight", async () => {
    const { halt, platform, gateway, said } = createPlatform();
    gateway.read.mockRejectedValue(new Unreachable("refused", "no route"));
    platform.state.pendingAges = [30];
    const state = await halt({ wait: Duration.ms(0), timeouts: { ...TIMEOUTS, gateway: Duration.ms(600) } });
    expect(state).toMatchObject({ gateways: [{ state: "down" }], killSwitches: [{ inFlight: 0, interrupted: 1 }] });
    expect([said.length, gateway.read.mock.calls.length]).toEqual([1, 1]);
  });

  test.each([
    [Duration.minutes(1), "30s"],
    [Duration.seconds(10), "10s"],
  ])("with --wait %s, waits up to %s for a gateway's requests", async (wait, limit) => {
    const { halt, gateway, said } = createPlatform();
    gateway.read.mockResolvedValueOnce({ trading: "halted", inFlight: 1 });
    expect((await halt({ wait })).gateways).toMatchObject([{ inFlight: 0 }]);
    expect(said).toContain(`Waiting up to ${limit} for orders in flight.`);
  });

  test("neither reports the kill switch as on nor tries again if setting it failed", async () => {
    const { halt, platform, said } = createPlatform();
    const client = jest.fn(fail(new Error("down")));
    platform.clients = [client];
    expect((await halt()).killSwitches).toMatchObject([{ state: "unknown" }]);
    expect([said, client.mock.calls.length]).toEqual([["The gateway on server-1 refuses orders."], 1]);
  });

  test.each([
    [true, ["legacy"]],
    [false, ["platform", "legacy"]],
  ])(
    "while Consul is slow, tries to set both legacy's and the platform's kill switch; with the data move done = %s, it reports only those of %j",
    async (dataMoved, reported) => {
      const { halt, platform, consul } = createPlatform(undefined, dataMoved);
      platform.clients = [fail(new Error("down"))];
      let answer = (): void => undefined;
      consul.reach = () => new Promise<void>((resolve) => (answer = resolve));
      // The head start's timer does not keep the process alive.
      const giveUp = setTimeout(() => answer(), 5_000);
      const state = await halt({ say: () => answer(), timeouts: { ...TIMEOUTS, consulHeadStart: Duration.ms(1) } });
      clearTimeout(giveUp);
      expect(listDatabases(state)).toEqual(reported);
    },
  );
});

describe("resume", () => {
  test("writes no record if trading was never halted", async () => {
    const { access, consul } = createPlatform();
    expect((await resumeTrading(access, NOW, TIMEOUTS)).consul).toEqual({ state: "open" });
    expect(consul.record).toBeUndefined();
  });

  test("ends a trading halt that the app's kill switches record but Consul does not, and dates the resume no earlier than that halt", async () => {
    const { access, consul, platform, legacy } = createPlatform(undefined, false);
    const ahead = "2026-11-27T00:00:00.000Z";
    platform.state.reason = formatKillSwitchReason(HALT);
    legacy.state.reason = formatKillSwitchReason({ since: ahead, reason: "a clock ahead" });
    expect((await resumeTrading(access, NOW, TIMEOUTS)).halt).toBeUndefined();
    expect([consul.record, legacy.actions]).toEqual([
      { state: "resumed", ...HALT, resumedAt: ahead },
      ["read", "clear"],
    ]);
  });

  test("leaves the kill switch on if the resume cannot be recorded in Consul", async () => {
    const { access, platform } = createPlatform(HALTED);
    access.store.update = fail(new Error("no leader"));
    await expect(resumeTrading(access, NOW, TIMEOUTS)).rejects.toThrow("Consul cannot be used: no leader");
    expect(platform.actions).toEqual(["read"]);
  });
});

describe("status", () => {
  test.each([
    [true, true, ["platform"]],
    [true, false, ["platform", "legacy"]],
    [false, true, ["platform", "legacy"]],
  ])(
    "reads legacy's kill switch unless the data is known to have moved (Consul up: %s, data moved: %s, reads: %j)",
    async (isUp, dataMoved, databases) => {
      const { access, consul } = createPlatform(undefined, dataMoved);
      if (!isUp) consul.reach = fail(new Error("no leader"));
      expect(listDatabases(await readTradingState(access))).toEqual(databases);
    },
  );

  test("reads the gateways and kill switches only if Consul has a halt or is unreachable", async () => {
    const { access, consul } = createPlatform({ ...HALT, state: "resumed", resumedAt: NOW.toISOString() });
    expect(await readTradingStateIfHalted(access)).toBeUndefined();
    consul.record = HALTED;
    expect(await readTradingStateIfHalted(access)).toMatchObject({ halt: HALT });
    consul.reach = fail(new Error("no leader"));
    expect(await readTradingStateIfHalted(access)).toMatchObject({ consul: { state: "unknown" } });
  });
});

describe("reading the trading halt's state at the gateways and the kill switch", () => {
  test.each([
    [new Unreachable("refused", "no route"), async () => ["192.0.2.2"], "down"],
    [new Unreachable("refused", "no route"), async () => ["192.0.2.1"], "unknown"],
    [new Unreachable("refused", "no route"), fail(new Error("no leader")), "unknown"],
    [new Error("an earlier release"), async () => [], "unknown"],
  ])(
    "a gateway is reported as down only if it is both unreachable and unhealthy in Consul: %s (%#)",
    async (error, listHealthyGateways, state) => {
      const { access, gateway } = createPlatform();
      gateway.read.mockRejectedValue(error);
      const found = await readGatewayHaltState({ ...access.store, listHealthyGateways }, access.gateways[0]);
      expect(found).toEqual({ node: "server-1", state, inFlight: 0, error: error.message });
    },
  );

  test.each([
    [[new Error("down\ndetails"), new Error("down"), new Error("no SSH")], { state: "unknown", error: "down; no SSH" }],
    [[new Error("down"), new TradingAgentConfigMissing()], { state: "unused" }],
  ])("when all of the kill switch's clients fail with %s, its state is reported as %j", async (errors, state) => {
    const found = await runKillSwitchAction({ name: "platform", clients: errors.map(fail) }, { kind: "read" });
    expect(found).toEqual({ database: "platform", reason: null, inFlight: 0, ...state });
  });

  test.each([
    [[29.9], { inFlight: 1 }],
    [[29.9, 30, 31], { inFlight: 1, interrupted: 2 }],
  ])("with a limit of 30 seconds, pending orders aged %j seconds are counted as %j", async (pendingAges, orders) => {
    const database = createDatabase("platform");
    database.state.pendingAges = pendingAges;
    const found = await runKillSwitchAction(database, { kind: "read" }, Duration.seconds(30));
    expect(found).toEqual({ database: "platform", state: "off", reason: null, ...orders });
  });

  test("a programming error is rethrown instead of being reported as an unreachable service", () => {
    for (const error of [new ReferenceError("x is not defined"), new TypeError("x is not a function")])
      expect(() => firstErrorLine(error)).toThrow(error);
    for (const error of [new TypeError("fetch failed"), new Error("x is not a function")])
      expect(firstErrorLine(error)).toBe(error.message);
  });
});
