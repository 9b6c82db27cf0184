/** Tests the pages about positions on a simulated clock. Consul, Nomad and the API's replicas are doubles. */
import { outageSettings } from "../../constructs/jobs/guardian-outages";
import {
  POSITIONS_PATH,
  type AppTradingState,
  type PendingOrder,
  type Position,
  type ReadFailure,
  type ExchangeRejectionReason,
} from "../../contracts/positions";
import { ProcedureClaimTracker } from "../../runtime/guardian/claims";
import type { PositionComparisonSettings } from "../../runtime/guardian/config";
import { CutoverSwitches } from "../../runtime/guardian/cutover-switches";
import { formatMetrics, type MetricsSnapshot } from "../../runtime/guardian/metrics";
import { HealthObserver } from "../../runtime/guardian/observer";
import { OutageMonitor } from "../../runtime/guardian/outages";
import { PositionMonitor } from "../../runtime/guardian/position-monitor";
import { RECONCILE_RUNBOOK_PATH, EXCHANGE_REJECTION_FIX_HINTS } from "../../runtime/shared/position-comparison";
import { ConsulKvDouble } from "../consul/support/kv-double";
import { environment } from "../jobs/support/example-environment";
import { double, KEYS, TOKENS, type Answer, type Double } from "./support/doubles";
import { PageRecorder } from "./support/page-recorder";

const NODES = ["server-1", "server-2"];
const SETTINGS: PositionComparisonSettings = { job: "gvfx-api", exclude: [], dataMoveKey: KEYS.dataMove };
const ROUND_MS = 30_000;

let now: number;
let kv: ConsulKvDouble;
let cluster: Double;
let replicas: Double[];
let down: Set<string>;
let recorder: PageRecorder;
let alerts: Record<string, string>[];
let app: AppTradingState | ReadFailure;
let exchange: Position[];
/** What the exchange answers a node, instead of the positions. */
let failures: Record<string, ReadFailure>;
/** What a node's replica answers, instead of a reading. Undefined closes the connection. */
let overrides: Record<string, Answer | undefined>;
let guardian: { outages: OutageMonitor; monitor: PositionMonitor; observer: HealthObserver };

const ok = (body: unknown): Answer => ({ status: 200, body });
const long = (size: number, symbol = "XAUT-USDT"): Position => ({ symbol, side: "long", size });
const order = (ageMs: number, size = 1, tradeId = "t1"): PendingOrder => ({
  ...long(size),
  tradeId,
  kind: "entry",
  clientOrderId: null,
  ageMs,
});
const books = (positions: Position[] = [], orders: PendingOrder[] = []): AppTradingState => ({
  isLive: true,
  positions,
  orders,
});
const onAllNodes = <Value>(value: Value) => Object.fromEntries(NODES.map((node) => [node, value]));
const rejection = (rejected: ExchangeRejectionReason): ReadFailure => ({ error: "rejected", rejected });
const sent = () => alerts.filter(({ kind }) => kind === "positions").map((it) => `${it.severity} ${it.condition}`);
const openIds = () => recorder.listOpenIds();
const countRequests = () => replicas.map(({ requests }) => requests.length);

function startGuardian(settings: PositionComparisonSettings | null = SETTINGS): void {
  const outageConfig = outageSettings(environment);
  const endpoints = outageConfig.endpoints
    .filter(({ id }) => ["service:postgres", "frontend"].includes(id))
    .map((endpoint) => ({ ...endpoint, url: `${cluster.url}/${endpoint.id}` }));
  const sources = { api: cluster.url, probeTimeoutMs: 30_000, readTimeoutMs: 30_000 };
  const access = { address: cluster.url, token: "" };
  const runtime = { now: () => now, steadyNow: () => now, log: () => undefined };
  const observer = new HealthObserver(
    { namespace: "gvfx", keys: KEYS, sources, outages: { ...outageConfig, endpoints } } as never,
    { nomad: access, apiToken: "" } as never,
    runtime,
    new CutoverSwitches(access, KEYS),
    new ProcedureClaimTracker(runtime),
  );
  const [pages, { memory }] = [recorder.restart(), recorder];
  const monitor = new PositionMonitor(settings ?? undefined, TOKENS.API_TOKEN, observer, runtime, pages, memory);
  const outages = new OutageMonitor(
    {
      observer,
      pages,
      memory,
      ledger: { append() {} },
      isHalted: () => false,
      readNode: () => ({ node: "server-1", uptimeMs: Infinity }),
      findDataNode: () => "server-1",
      describePositions: () => monitor.describeKnownPositions(),
    },
    runtime,
  );
  guardian = { outages, monitor, observer };
}

async function runRounds(count: number, beforeEach: () => void = () => undefined): Promise<void> {
  const { outages, monitor, observer } = guardian;
  for (let round = 0; round < count; round += 1) {
    now += ROUND_MS;
    beforeEach();
    await observer.poll();
    outages.evaluate();
    await monitor.check();
  }
}

/** Returns the exported samples about positions, without their common prefix. */
function scrape(): string[] {
  const empty = { triggers: {}, gauges: {}, counters: {}, switches: {}, backup: {}, procedures: [] };
  const jobs = { systemJobs: { evaluations: {}, failed: {} }, revivals: {}, spread: {}, versions: {} };
  const snapshot = { ...empty, ...jobs, positions: guardian.monitor.collectMetrics() };
  return (
    formatMetrics(snapshot as unknown as MetricsSnapshot).match(/(?<=^gvfx_guardian_)(position|unsettled).*/gm) ?? []
  );
}

beforeEach(async () => {
  [now, down, alerts] = [Date.UTC(2026, 0), new Set(), []];
  recorder = new PageRecorder(
    () => now,
    (alert) => alerts.push(alert),
  );
  [app, exchange, failures, overrides] = [books(), [], {}, {}];
  kv = new ConsulKvDouble({ [KEYS.workerOwner]: "nomad", [KEYS.traffic]: "nomad" });
  kv.set(KEYS.workerLease, "", "7d1f");
  replicas = await Promise.all(
    NODES.map((node) =>
      double(({ method, path, headers }) => {
        if (`${method} ${path} ${headers.authorization}` !== `GET ${POSITIONS_PATH} Bearer ${TOKENS.API_TOKEN}`)
          return { status: 401 };
        if (node in overrides) return overrides[node];
        const account = failures[node] ?? { positions: exchange, isOneWay: false };
        return ok({ hasKey: true, at: now, exchange: account, app: "error" in app ? app : [app, app] });
      }),
    ),
  );
  const allocations = () =>
    NODES.map((node, index) => ({
      ID: `on-${node}`,
      NodeName: node,
      ClientStatus: down.has(node) ? "lost" : "running",
      TaskStates: { api: { State: "running" } },
      AllocatedResources: { Shared: { Ports: [{ HostIP: "127.0.0.1", Value: new URL(replicas[index].url).port }] } },
    }));
  cluster = await double((request) => {
    const { path } = request;
    if (down.has(path)) return { status: 403 };
    if (path.startsWith("/v1/kv/")) return kv.answer(request);
    if (down.has(path.startsWith("/v1/") ? "nomad" : path.slice(1))) return { status: 503 };
    if (path === "/v1/allocations") return ok(allocations());
    if (path === "/data-sources/status")
      return ok([{ source_type: "bingx_orderbook", last_seen_at: new Date(now), freshness_threshold_seconds: 60 }]);
    return ok(path === "/agent/config" ? { kill_switch: down.has("kill-switch") } : []);
  });
  startGuardian();
});
afterEach(() => Promise.all([cluster, ...replicas].map((server) => server.close())));

describe("comparing the app's positions with the exchange's", () => {
  test("a difference pages once after 60 s, and the page stays open across a restart until the positions match", async () => {
    exchange = [long(2)];
    await runRounds(2);
    expect(sent()).toEqual([]);
    await runRounds(1);
    expect(alerts.at(-1)?.summary).toBe(
      "The app's books need reconciling with the exchange: XAUT-USDT long is 2 at the exchange and 0 in the app. " +
        `Fix: ${RECONCILE_RUNBOOK_PATH}`,
    );
    startGuardian();
    [app, exchange] = [books([long(1)]), [long(3)]];
    await runRounds(6);
    expect([sent(), openIds()]).toEqual([["critical books"], ["positions:books"]]);
    app = books([long(3, "XAUTUSDT")]);
    await runRounds(2);
    expect([sent(), openIds()]).toEqual([["critical books", "info books"], []]);
  });

  test("a reading with matching positions resets the 60 s timer", async () => {
    for (const size of [1, 1, 0, 1, 1, 0]) await runRounds(1, () => (exchange = size ? [long(size)] : []));
    expect(alerts).toEqual([]);
  });

  test("fifty entry orders, each read while in flight, cause no page and no position difference", async () => {
    for (let entry = 1; entry <= 50; entry += 1) {
      app = books([long(entry)], [order(300, 1, `t${entry}`)]);
      exchange = [long(entry - 1)];
      await runRounds(1);
      expect(scrape()).toEqual(expect.arrayContaining(["position_differences 0", "unsettled_orders 0"]));
    }
    expect([alerts, countRequests()]).toEqual([[], [50, 50]]);
  });

  test("orders in flight and failed position reads neither prevent nor resolve the page for a real position difference", async () => {
    exchange = [long(2)];
    const [still, trading] = [books([long(1)]), books([long(2)], [order(300)])];
    for (const next of [still, trading, trading]) await runRounds(1, () => (app = next));
    expect(sent()).toEqual([]);
    for (const next of [still, trading, { error: "timeout" }]) await runRounds(1, () => (app = next));
    startGuardian();
    await runRounds(3, () => (app = trading));
    [app, failures] = [books(), onAllNodes({ error: "timeout" })];
    await runRounds(3);
    expect([sent(), openIds()]).toEqual([["critical books"], ["positions:books"]]);
  });

  test("an order unsettled for two minutes pages at once, and a second such order or a difference in another symbol pages again", async () => {
    app = books([long(1)], [order(120_000)]);
    await runRounds(1);
    expect(alerts[0].summary).toMatch(/is 0 at the exchange and 1 in the app; the entry of trade t1 .* is unsettled/);
    app = books([long(2)], [order(150_000), order(120_000, 1, "t2")]);
    await runRounds(4);
    expect(sent()).toEqual(Array(2).fill("critical books"));
    exchange = [long(5, "ZEC-USDT")];
    await runRounds(4);
    expect(sent()).toEqual(Array(3).fill("critical books"));
    expect(alerts[2].summary).toContain("exchange: ZEC-USDT long is 5");
    app = books(exchange);
    await runRounds(1);
    expect([sent().slice(3), openIds()]).toEqual([["info books"], []]);
  });

  test("with 200 differences and 200 unsettled orders, the alert stays under 1,000 characters and the position metrics are capped", async () => {
    exchange = Array.from({ length: 200 }, (_, index) => long(1, `COIN${index}-USDT`));
    app = books(
      [],
      Array.from({ length: 200 }, (_, index) => order(200_000, 1, String(index).padStart(36, "0"))),
    );
    await runRounds(3);
    expect(alerts.at(-1)?.summary).toMatch(/and 194 more; .* and 197 more\. Fix: /);
    expect(alerts.at(-1)?.summary.length).toBeLessThan(1_000);
    expect(scrape().filter((line) => line.startsWith("position_size"))).toHaveLength(100);
  });

  test.each<[string, () => void]>([
    ["turning the check off", () => startGuardian(null)],
    ["excluding the symbol", () => startGuardian({ ...SETTINGS, exclude: ["XAUTUSDT"] })],
    ["removing the key", () => (overrides = onAllNodes(ok({ hasKey: false })))],
    ["undoing the data move", () => kv.set(KEYS.traffic, "legacy")],
  ])("%s closes an open position difference alert as no longer checked, not as resolved", async (_name, change) => {
    exchange = [long(2)];
    await runRounds(3);
    change();
    await runRounds(12);
    expect([sent(), openIds()]).toEqual([["critical books", "info books"], []]);
    expect(alerts[1].summary).toMatch(/^No longer (checked|compared)/);
  });

  test("the page stays open while one API replica has no exchange key and the other does not respond", async () => {
    exchange = [long(2)];
    await runRounds(3);
    overrides = { "server-1": ok({ hasKey: false }), "server-2": undefined };
    await runRounds(2);
    expect(openIds()).toEqual(["positions:books"]);
  });
});

describe("the guardian's position polling", () => {
  test("runs only once the data move is done, Nomad has the traffic, or the legacy host is retired", async () => {
    kv.set(KEYS.traffic, "legacy");
    await runRounds(12);
    expect([alerts, countRequests(), scrape()]).toEqual([[], [0, 0], ["positions_enabled 0"]]);
    await runRounds(1, () => kv.set(KEYS.dataMove, "pass"));
    await runRounds(1, () => kv.set(KEYS.dataMove, "fail"));
    expect(countRequests()).toEqual([1, 1]);
    startGuardian({ ...SETTINGS, dataMoveKey: undefined });
    await runRounds(1);
    expect(countRequests()).toEqual([2, 2]);
  });

  test("pauses during a restore's planned downtime, and resumes right after it", async () => {
    exchange = [long(2)];
    const downtime = { step: "restore", until: new Date(now + 3_600_000) };
    await runRounds(12, () =>
      kv.set(KEYS.claims, JSON.stringify([{ kind: "restore", run: "r", beat: now, downtime }])),
    );
    expect([alerts, countRequests()]).toEqual([[], [0, 0]]);
    kv.set(KEYS.claims, "[]");
    await runRounds(3);
    expect(sent()).toEqual(["critical books"]);
  });

  test("runs every 30 s, and continues while Nomad's servers are down", async () => {
    await runRounds(1);
    now += ROUND_MS - 1;
    await guardian.monitor.check();
    down.add("nomad");
    await runRounds(2);
    expect(countRequests()).toEqual([3, 3]);
  });
});

describe("a rejection by the exchange", () => {
  test.each<ExchangeRejectionReason>(["key", "address", "clock"])(
    "of a positions request (reason: %s) pages once, not once per API replica",
    async (name) => {
      failures = onAllNodes(rejection(name));
      await runRounds(1);
      expect(sent()).toEqual([]);
      await runRounds(1);
      expect(alerts[0].summary).toContain("on server-1 and server-2");
      expect(alerts[0].summary).toContain(`Fix: ${EXCHANGE_REJECTION_FIX_HINTS[name]}`);
      startGuardian();
      await runRounds(12);
      failures = onAllNodes({ error: "timeout" });
      await runRounds(2);
      expect([sent(), openIds()]).toEqual([[`critical ${name}`], [`positions:${name}`]]);
      failures = {};
      await runRounds(2);
      expect([sent().slice(1), openIds()]).toEqual([[`info ${name}`], []]);
    },
  );

  test("does not page unless the same API replica is rejected on two consecutive polls", async () => {
    for (const node of [...NODES, ...NODES]) await runRounds(1, () => (failures = { [node]: rejection("clock") }));
    expect(alerts).toEqual([]);
  });

  test("is a warning in paper trading, even while the app's positions are unreadable, and escalates once in live trading", async () => {
    const paper = { ...books(), isLive: false };
    await runRounds(1, () => (app = paper));
    startGuardian();
    [app, failures] = [{ error: "timeout" }, onAllNodes(rejection("key"))];
    await runRounds(3);
    expect(sent()).toEqual(["warning key"]);
    for (const next of [books(), paper, books()]) await runRounds(2, () => (app = next));
    expect(sent()).toEqual(["warning key", "critical key"]);
  });

  test("of the API key is a critical alert if the guardian has never learned whether trading is live or paper", async () => {
    [app, failures] = [{ error: "timeout" }, onAllNodes(rejection("key"))];
    await runRounds(2);
    expect(sent()).toEqual(["critical key"]);
  });

  test("of one node's IP address keeps its alert open until that node has run no API replica for five minutes", async () => {
    failures = { "server-2": rejection("address") };
    await runRounds(2);
    expect(alerts[0].summary).toContain("address on server-2,");
    overrides = { "server-2": undefined };
    await runRounds(12);
    down.add("server-2");
    await runRounds(9);
    expect(sent()).toEqual(["critical address"]);
    await runRounds(1);
    expect(sent()).toEqual(["critical address", "info address"]);
  });
});

describe("a failure to compare the app's and the exchange's positions", () => {
  test.each<[string, () => void, RegExp]>([
    ["an unreachable exchange", () => (failures = onAllNodes({ error: "timeout" })), /the exchange: timeout/],
    ["unreadable books", () => (app = { error: "no table" }), /the app: no table/],
    ["an error status", () => (overrides = onAllNodes({ status: 404 })), /the API answered 404/],
    ["a malformed reading", () => (overrides = onAllNodes(ok({ hasKey: true }))), /gave no reading/],
    ["no replica", () => (down = new Set(NODES)), /no replica of the API runs/],
    [
      "a Consul policy that denies a key",
      () => void [kv.set(KEYS.traffic, "legacy"), down.add(`/v1/kv/${KEYS.dataMove}`)],
      /Fix: gvfx deploy foundation$/,
    ],
  ])("because of %s warns once after five minutes", async (_name, fail, text) => {
    fail();
    await runRounds(10);
    expect(sent()).toEqual([]);
    await runRounds(1);
    expect(alerts).toMatchObject([{ severity: "warning", summary: expect.stringMatching(text) }]);
    startGuardian();
    await runRounds(12);
    expect([sent(), openIds()]).toEqual([["warning unread"], ["positions:unread"]]);
    [app, failures, overrides, down] = [books(), {}, {}, new Set()];
    kv.set(KEYS.traffic, "nomad");
    await runRounds(1);
    expect([sent(), openIds()]).toEqual([["warning unread", "info unread"], []]);
  });

  test("on only one of the two API replicas sends no alert", async () => {
    overrides = { "server-1": undefined };
    await runRounds(12);
    expect([alerts, scrape()]).toEqual([[], expect.arrayContaining(["position_differences 0"])]);
  });

  test.each([
    ["service:postgres", []],
    ["frontend", ["warning unread"]],
  ])("during an outage of %s sends the position alerts %j", async (id, expected) => {
    down.add(id);
    app = { error: "connection refused" };
    await runRounds(14);
    expect(sent()).toEqual(expected);
  });
});

describe("an outage page", () => {
  async function pageFor(id: string): Promise<string> {
    overrides = onAllNodes(undefined);
    down.add(id);
    await runRounds(2);
    expect(alerts.at(-1)?.severity).toBe("critical");
    return alerts.at(-1)!.summary;
  }

  test("lists the last known exchange positions before the Fix line, even after a guardian restart", async () => {
    exchange = [long(2)];
    await runRounds(1);
    startGuardian();
    expect(await pageFor("service:postgres")).toContain(
      "Open positions at 2026-01-01 00:00:30 UTC: XAUT-USDT long 2. They can be closed only at the exchange. Fix: run",
    );
  });

  test("gives the time of the last position reading, although that time is persisted only every ten minutes", async () => {
    await runRounds(2);
    const stored = new Set<string>();
    await runRounds(38, () => stored.add(JSON.stringify(recorder.memory)));
    expect(stored.size).toBe(2);
    expect(await pageFor("service:postgres")).toContain("No position was open at the exchange at 2026-01-01 00:20:00");
  });

  test("says that the open positions are unknown if the exchange was never read", async () => {
    failures = onAllNodes({ error: "timeout" });
    await runRounds(1);
    expect(await pageFor("service:postgres")).toContain("The open positions are unknown.");
  });

  test.each<[string, string, () => void]>([
    ["service:postgres", "without a key", () => (overrides = onAllNodes(ok({ hasKey: false })))],
    ["service:postgres", "with the check off", () => startGuardian(null)],
    ["frontend", "alone", () => undefined],
    ["kill-switch", "alone", () => undefined],
  ])("for a fault in %s (%s) does not mention open positions", async (id, _name, prepare) => {
    prepare();
    await runRounds(1);
    expect(await pageFor(id)).not.toMatch(/position/i);
  });
});

test("the position metrics give the app's and the exchange's sizes and count confirmed differences, and omit values that could not be read", async () => {
  expect(scrape()).toEqual([]);
  [app, exchange] = [books([long(1)]), [long(2)]];
  await runRounds(1);
  const appSize = 'position_size{symbol="XAUT-USDT",side="long",source="app"} 1';
  expect(scrape()).toEqual([
    "positions_enabled 1",
    appSize,
    'position_size{symbol="XAUT-USDT",side="long",source="exchange"} 2',
    "position_differences 0",
    "unsettled_orders 0",
    "positions_age_seconds 0",
  ]);
  await runRounds(1, () => (failures = onAllNodes({ error: "timeout" })));
  expect(scrape()).toEqual(["positions_enabled 1", appSize, "unsettled_orders 0", "positions_age_seconds 30"]);
  await runRounds(1, () => (failures = {}));
  await runRounds(1, () => (overrides = onAllNodes(undefined)));
  expect(scrape()).toEqual(["positions_enabled 1", "position_differences 1", "positions_age_seconds 30"]);
});
