/** The halt's clients of Consul and of the kill switches, against doubles on loopback. */
import { formatHaltRecord, type TradingHaltRecord } from "../../runtime/guardian/halt-record";
import { createTradingHaltClients } from "../../scripts/trading/access";
import { createConsulHaltStore } from "../../scripts/trading/halt-store";
import { runKillSwitchAction } from "../../scripts/trading/layers";
import { KEYS } from "../guardian/support/doubles";
import { environment } from "../jobs/support/example-environment";
import { replace } from "../support/replace-export";
import { AppDouble, PlatformDouble } from "./support/platform-double";

const HALTED: TradingHaltRecord = { state: "halted", since: "2026-11-26T03:00:00.000Z", reason: "bad fills" };
let platform: PlatformDouble;
beforeEach(async () => void (platform = await PlatformDouble.start()));
afterEach(() => platform.close());

const createStore = () => createConsulHaltStore(platform.connection());

test.each([
  ["pass", true],
  ["fail", false],
])("with the data move's verdict %j in Consul, the halt store reports dataMoved as %s", async (evidence, dataMoved) => {
  platform.kv.set(`${KEYS.evidence}/data-move`, evidence);
  expect(await createStore().read()).toEqual({ record: undefined, dataMoved });
});

test("the halt store writes nothing to Consul if an update returns the same halt record or none", async () => {
  platform.kv.set(KEYS.tradingHalt, formatHaltRecord(HALTED));
  for (const change of [(record?: TradingHaltRecord) => record, () => undefined])
    expect((await createStore().update(change)).record).toEqual(HALTED);
  expect(platform.kv.writes).toEqual([]);
});

test.each([
  [2, { record: HALTED, dataMoved: true }],
  [3, expect.stringContaining("another client keeps changing")],
])(
  "after losing %d check-and-set races against another client, a write of the halt record gives %j",
  async (losses, result) => {
    let left = losses;
    platform.kv.beforeWrite = (key) => void (left-- > 0 && platform.kv.set(key, ""));
    expect(
      await createStore()
        .update(() => HALTED)
        .catch(String),
    ).toEqual(result);
  },
);

test("if one Consul server is down and another denies access to the halt key, the error reports the denial", async () => {
  platform.down.add("consul-1");
  platform.kv.answer = () => ({ status: 403, body: "Permission denied" });
  await expect(createStore().read()).rejects.toThrow("the token may not");
});

test("the halt store's error gives the HTTP status if the Consul servers fail, and the timeout if none responds", async () => {
  platform.kv.outage = () => true;
  await expect(createStore().read()).rejects.toThrow("answered with status 500");
  replace(AbortSignal, "timeout", () => AbortSignal.abort());
  await expect(createStore().read()).rejects.toThrow("no Consul server responded within 8s");
});

test("the halt store lists only gateways that pass their Consul checks, by service address or, if that is empty, node address", async () => {
  const instances = [
    ["192.0.2.1", "192.0.2.11"],
    ["", "192.0.2.12"],
  ];
  const body = instances.map(([own, node]) => ({
    Service: { ID: "", Address: own },
    Node: { Node: "", Address: node },
    Checks: [],
  }));
  replace(platform, "health", () => ({ status: 200, body }));
  expect(await createStore().listHealthyGateways()).toEqual(["192.0.2.1", "192.0.2.12"]);
  const requests = ["consul-1", "consul-2"].flatMap((name) => platform.servers.get(name)!.requests);
  expect(requests[0].query.has("passing")).toBe(true);
});

test.each([
  [false, false, { platform: "unknown", legacy: "on" }],
  [false, true, { platform: "on" }],
  [true, false, { platform: "unknown" }],
  [true, true, { platform: "unknown" }],
])(
  "with only legacy's API up (legacy retired: %s, data moved: %s), the kill switches are read as %j",
  async (retired, dataMoved, states) => {
    platform.legacy = Object.assign(new AppDouble(), { killSwitch: { enabled: true, reason: null } });
    platform.down.add("server-1").add("server-2");
    const connection = platform.connection({ ...environment, legacy: { ...environment.legacy, retired } });
    const databases = createTradingHaltClients(connection).listDatabases(dataMoved);
    const found = await Promise.all(databases.map((database) => runKillSwitchAction(database, { kind: "read" })));
    expect(Object.fromEntries(found.map(({ database, state }) => [database, state]))).toEqual(states);
  },
);

test("an unfinished cutover, which moves no data, does not block resuming trading", async () => {
  const claim = { id: "cutover", kind: "cutover", by: "me@laptop", since: HALTED.since, run: "r", beat: null };
  platform.kv.set(KEYS.claims, JSON.stringify([claim]));
  expect(await createTradingHaltClients(platform.connection()).listBlockers()).toEqual([]);
});
