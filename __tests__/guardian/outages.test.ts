/** Tests outage paging on a simulated clock with production timings. Consul, Nomad and the services are doubles. */
import { outageSettings } from "../../constructs/jobs/guardian-outages";
import { AutoRollback } from "../../runtime/guardian/auto-rollback";
import { ProcedureClaimTracker } from "../../runtime/guardian/claims";
import { formatHaltRecord } from "../../runtime/guardian/halt-record";
import { HealthObserver } from "../../runtime/guardian/observer";
import { OutageMonitor } from "../../runtime/guardian/outages";
import { CutoverSwitches } from "../../runtime/guardian/cutover-switches";
import { TradingHaltEnforcer } from "../../runtime/guardian/trading-halt";
import { environment } from "../jobs/support/example-environment";
import { double, KEYS, type Double } from "./support/doubles";
import { ConsulKvDouble } from "../consul/support/kv-double";
import { PageRecorder } from "./support/page-recorder";

const SETTINGS = outageSettings(environment);
const CLAIM = { kind: "cutover", by: "operator@laptop", run: "r" };

let now: number;
let server: Double;
let kv: ConsulKvDouble;
let down: Set<string>;
let dataAt: number;
let recorder: PageRecorder;
let observer: HealthObserver;
let tradingHalt: TradingHaltEnforcer;
let alerts: Record<string, string>[];
let evidence: unknown[];
let outages: OutageMonitor;

function startGuardian() {
  const endpoints = SETTINGS.endpoints.map((endpoint) => ({ ...endpoint, url: `${server.url}/${endpoint.id}` }));
  const sources = { api: server.url, probeTimeoutMs: 30_000, readTimeoutMs: 30_000 };
  const access = { address: server.url, token: "" };
  observer = new HealthObserver(
    { namespace: "gvfx", keys: KEYS, sources, outages: { ...SETTINGS, endpoints } } as never,
    { nomad: access, apiToken: "" } as never,
    { now: () => now, steadyNow: () => now },
    new CutoverSwitches(access, KEYS),
    new ProcedureClaimTracker({ now: () => now, steadyNow: () => now }),
  );
  const runtime = { now: () => now, steadyNow: () => now, log: () => undefined };
  const [pages, { memory }] = [recorder.restart(), recorder];
  const haltSettings = { api: server.url, apiToken: "", key: KEYS.tradingHalt, idleIntervalMs: 0 };
  tradingHalt = new TradingHaltEnforcer(haltSettings, observer.switches, runtime, pages, memory);
  outages = new OutageMonitor(
    {
      observer,
      pages,
      memory,
      ledger: { append: (_kind, { verdict }) => evidence.push(verdict) },
      isHalted: () => tradingHalt.halt !== undefined,
      readNode: () => ({ node: "server-1", uptimeMs: Infinity }),
      findDataNode: () => "server-1",
      describePositions: () => undefined,
    },
    runtime,
  );
}

async function advance(seconds: number, eachCheck = () => {}) {
  for (const end = now + seconds * 1_000; now < end;) {
    now += SETTINGS.checkIntervalMs;
    eachCheck();
    if (!down.has("worker") && !down.has("exchange")) dataAt = now;
    kv.set(KEYS.workerLease, "", down.has("worker") || down.has("lease") ? undefined : "7d1f");
    await Promise.all([observer.poll(), tradingHalt.check()]);
    outages.evaluate();
    tradingHalt.announce();
  }
}
const renew = (claim: object) => () => kv.set(KEYS.claims, JSON.stringify([{ ...CLAIM, beat: now, ...claim }]));
const downtime = (seconds: number) => ({ downtime: { step: "stop", until: new Date(now + seconds * 1_000) } });
const severities = () => alerts.map(({ severity }) => severity);
const ok = (body: unknown) => ({ status: 200, body });

beforeEach(async () => {
  [now, down, alerts, evidence] = [Date.UTC(2026, 0), new Set(), [], []];
  recorder = new PageRecorder(
    () => now,
    (alert) => alerts.push(alert),
  );
  kv = new ConsulKvDouble({ [KEYS.workerOwner]: "nomad", [KEYS.traffic]: "nomad" });
  kv.set(KEYS.workerLease, "", "7d1f");
  kv.outage = () => down.has("consul");
  server = await double((request) => {
    const { path } = request;
    if (path.startsWith("/v1/kv/")) return kv.answer(request);
    if (down.has(path.startsWith("/v1/") ? "nomad" : path.slice(1))) return { status: 503 };
    if (path === "/v1/nodes")
      return ok([
        { Name: "server-2", Status: "down" },
        { Name: "server-2", Status: down.has("heartbeat") ? "disconnected" : "ready" },
      ]);
    if (path === "/data-sources/status")
      return ok([{ source_type: "bingx_orderbook", last_seen_at: new Date(dataAt), freshness_threshold_seconds: 60 }]);
    return ok(path === "/agent/config" ? { kill_switch: down.has("kill-switch") } : { Stop: true });
  });
  startGuardian();
  await advance(4);
});
afterEach(() => server.close());

test("halting and resuming trading send one alert each, even across a guardian restart, with no extra kill switch alert", async () => {
  const halt = { since: "2026-01-01T00:00:04.000Z", reason: "bad fills" };
  const restartAndWait = async () => {
    await advance(40);
    startGuardian();
    await advance(40);
  };
  kv.set(KEYS.tradingHalt, formatHaltRecord({ state: "halted", ...halt }));
  down.add("kill-switch");
  await restartAndWait();
  kv.set(KEYS.tradingHalt, formatHaltRecord({ state: "resumed", ...halt, resumedAt: new Date(now).toISOString() }));
  down.delete("kill-switch");
  await restartAndWait();
  expect(alerts).toMatchObject([
    { kind: "trading-halt", severity: "warning", ...halt },
    { kind: "trading-halt", severity: "info", ...halt },
  ]);
});

test.each([
  [4, []],
  [40, ["critical", "info"]],
])(
  "a kill switch that is on just before a trading halt and for %i s after the resume sends alerts with the severities %j",
  async (seconds, expected) => {
    const halt = { since: "2026-01-01T00:00:04.000Z", reason: "bad fills" };
    down.add("kill-switch");
    await advance(4);
    kv.set(KEYS.tradingHalt, formatHaltRecord({ state: "halted", ...halt }));
    await advance(40);
    kv.set(KEYS.tradingHalt, formatHaltRecord({ state: "resumed", ...halt, resumedAt: new Date(now).toISOString() }));
    await advance(seconds);
    down.clear();
    await advance(20);
    expect(alerts.filter(({ kind }) => kind === "kill-switch").map(({ severity }) => severity)).toEqual(expected);
  },
);

test.each([
  [4, []],
  [40, ["critical"]],
])(
  "a kill switch that is on for %i s before a planned downtime, and still on just after it, sends alerts with the severities %j",
  async (seconds, expected) => {
    down.add("kill-switch");
    await advance(seconds);
    await advance(40, renew(downtime(40)));
    await advance(4);
    expect(severities()).toEqual(expected);
  },
);

test.each([
  ["worker", "", "worker"],
  ["exchange", "", "data"],
  ["data-sources/status", "", "data"],
  ["kill-switch", "", "kill-switch"],
  ["consul worker api service:postgres", "consul", "worker"],
  ["node:server-1 service:postgres service:convex exchange", "node:server-1 service:postgres service:convex", ""],
  ["vault worker", "vault", "worker"],
  ["nomad", "nomad", ""],
  ...SETTINGS.endpoints.map(({ id, gateway }) => (gateway ? [id, "", id] : [id, id, ""])),
])(
  "a fault in %s sends one page within 40 s, and one resolved notification after the recovery",
  async (faults, causes, symptoms) => {
    down = new Set(faults.split(" "));
    await advance(40);
    expect(alerts).toMatchObject([{ severity: "critical", causes, symptoms }]);
    expect(outages.listOpenFindings().join(" ")).toBe(`${causes} ${symptoms}`.trim());
    await advance(32);
    down.clear();
    await advance(20);
    expect(severities()).toEqual(["critical", "info"]);
    expect(outages.listOpenFindings()).toEqual([]);
  },
);

test.each(["worker", "kill-switch"])(
  "a %s fault pages on the sixth consecutive failed check, even if the first check took longer than the others",
  async (id) => {
    down.add(id);
    await advance(4);
    now -= 900;
    await advance(16);
    expect(alerts).toEqual([]);
    await advance(4);
    expect(severities()).toEqual(["critical"]);
  },
);

test("a worker that is down for 16 s does not page, but the failure is recorded in the guardian's ledger", async () => {
  down.add("worker");
  await advance(16);
  down.clear();
  await advance(40);
  expect([alerts, evidence]).toEqual([[], ["pass", "fail", "pass"]]);
});

test("a crash loop pages, and does not resolve between crashes", async () => {
  await advance(60, () => void (down.delete("worker") || down.add("worker")));
  expect(severities()).toEqual(["critical"]);
});

test.each(["cutover", "backfill", "deploy", "drill"])(
  "a running %s that holds its lock but has declared no downtime does not suppress the page for a stopped worker",
  async (kind) => {
    down.add("worker");
    await advance(24, renew({ kind }));
    expect(alerts).toMatchObject([{ kind: "one-worker", summary: expect.stringContaining("gvfx-worker is stopped") }]);
    expect(observer.claims.isInDowntime()).toBe(false);
  },
);

test.each(["its limit", "its process"])(
  "a planned downtime stops suppressing outage pages once %s has ended",
  async (end) => {
    const beat = renew(downtime(end === "its limit" ? 60 : 3_600));
    down.add("worker").add("service:postgres");
    await advance(60, beat);
    expect(alerts).toEqual([]);
    await advance(36, end === "its limit" ? beat : undefined);
    expect(severities()).toEqual(["critical"]);
  },
);

test("a planned downtime neither hides a lost node nor resolves an outage", async () => {
  down.add("worker");
  await advance(24);
  down.add("node:server-2");
  await advance(40, renew(downtime(600)));
  expect(alerts).toMatchObject([{ symptoms: "worker" }, { severity: "critical", causes: "node:server-2" }]);
});

test("while a node stays down, the worker's recovery on the other node and its next outage are each still alerted", async () => {
  down.add("node:server-2").add("worker");
  await advance(24);
  down.delete("worker");
  await advance(16);
  down.add("worker");
  await advance(24);
  expect(severities()).toEqual(["critical", "warning", "critical"]);
});

test("the replacement of a guardian that was lost with its node pages on its first check", async () => {
  down.add("heartbeat");
  startGuardian();
  await advance(4);
  expect(alerts).toMatchObject([{ causes: "node:server-2" }]);
  for (const node of ["server-2", "witness"])
    recorder.pages.raise(`measured:NodeAway:${node}`, "measured", { severity: "critical", summary: node });
  expect(alerts.slice(1)).toMatchObject([{ summary: "witness" }]);
});

test.each(["vault", "worker", "kill-switch"])(
  "a guardian restart neither repeats nor resolves the open page for a %s fault, even while Consul is down",
  async (fault) => {
    down.add(fault);
    await advance(28);
    startGuardian();
    await advance(28);
    down.add("consul");
    startGuardian();
    await advance(16);
    down.delete("consul");
    await advance(28);
    expect(severities()).toEqual(["critical"]);
    down.clear();
    await advance(20);
    expect(severities()).toEqual(["critical", "info"]);
  },
);

// With the exchange down, the lease is held and the data is still fresh, as after a short power cut.
test.each(["worker", "exchange", "kill-switch", ...SETTINGS.endpoints.map(({ id }) => id)])(
  "a guardian that starts with %s down completes its startup check only once it has paged",
  async (fault) => {
    down.add(fault);
    startGuardian();
    await advance(40, () => expect(outages.caughtUp).toBe(alerts.length > 0));
    expect([outages.caughtUp, severities()]).toEqual([true, ["critical"]]);
  },
);

test("the guardian's startup check completes after two healthy polls, and stays complete while the worker restarts", async () => {
  expect(outages.caughtUp).toBe(false);
  await advance(4);
  down.add("worker");
  await advance(16, () => expect(outages.caughtUp).toBe(true));
});

test.each([
  ["in a planned downtime", () => renew(downtime(600))()],
  ["while legacy owns the worker", () => kv.set(KEYS.workerOwner, "legacy")],
  ["in an outage that was already reported", () => advance(28)],
])("a guardian that starts %s completes its startup check without waiting for market data", async (_when, arrange) => {
  down.add("worker");
  await arrange();
  startGuardian();
  await advance(4);
  expect(outages.caughtUp).toBe(true);
});

test("a legacy worker that holds no lease does not page while market data is fresh, and pages once the data is stale", async () => {
  kv.set(KEYS.workerOwner, "legacy");
  down.add("lease");
  await advance(40);
  expect(alerts).toEqual([]);
  down.add("worker");
  await advance(88);
  expect(alerts).toMatchObject([{ symptoms: "data" }]);
});

test("the guardian pages if the worker owner key is 'nobody'; setting it to 'legacy' resolves the page only once market data arrives", async () => {
  kv.set(KEYS.workerOwner, "nobody");
  down.add("worker").add("lease");
  await advance(24);
  kv.set(KEYS.workerOwner, "legacy");
  await advance(28);
  expect(severities()).toEqual(["critical"]);
  down.delete("worker");
  await advance(20);
  expect(severities()).toEqual(["critical", "info"]);
});

test("while Consul is unreadable, the guardian records its trading health check as inconclusive, and withholds its heartbeat", async () => {
  expect(observer.findFailure()).toBeUndefined();
  down.add("consul");
  await advance(16);
  expect([evidence, observer.findFailure()]).toEqual([["pass", "inconclusive"], "consul cannot be read"]);
  expect(observer.claims.findConflict()).toBe("the claims cannot be read");
});

test.each([
  [[{ ...CLAIM, beat: 1 }], false],
  [[{ ...CLAIM, beat: 1, downtime: {} }], true],
  [[{ ...CLAIM, kind: "deploy", beat: 1 }], true],
  [[{ ...CLAIM, kind: "deploy", beat: null }], false],
  [[{ ...CLAIM, kind: "restore", beat: null }], true],
  ["20260101T120000Z on laptop", true],
])("given the operation locks %j in Consul, an automatic rollback is blocked = %s", (value, forbidden) => {
  const claims = new ProcedureClaimTracker({ now: () => now, steadyNow: () => now });
  claims.update(typeof value === "string" ? value : JSON.stringify(value));
  expect(claims.findConflict() !== undefined).toBe(forbidden);
});

test("API errors during a data-plane outage require no rollback, but errors well after its end do", async () => {
  const rollback = new AutoRollback(observer, { now: () => now, steadyNow: () => now, log() {} }, recorder.pages, {
    append() {},
  });
  const trigger = { windowMs: 300_000, threshold: 0.05, minimumSamples: 3, missingData: "inconclusive" } as const;
  const samples: { at: number; error: boolean }[] = [];
  const sample = (error: boolean) => () => void samples.push({ at: now, error });
  down.add("service:postgres");
  await advance(60, sample(true));
  expect(rollback.isRollbackRequired(trigger, samples)).toBe(false);
  down.clear();
  await advance(20, sample(true));
  await advance(60, sample(false));
  expect(rollback.isRollbackRequired(trigger, samples)).toBe(false);
  await advance(12, sample(true));
  expect(rollback.isRollbackRequired(trigger, samples)).toBe(true);
});
