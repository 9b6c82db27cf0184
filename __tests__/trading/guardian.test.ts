/** Tests how the guardian enforces a trading halt, against doubles of Consul, the gateway and the API. */
import {
  CIRCUIT_BREAKER_KILL_SWITCH_REASON,
  formatHaltRecord,
  type TradingHaltRecord,
} from "../../runtime/guardian/halt-record";
import { formatMetrics } from "../../runtime/guardian/metrics";
import { CutoverSwitches } from "../../runtime/guardian/cutover-switches";
import { TradingHaltEnforcer } from "../../runtime/guardian/trading-halt";
import { KEYS } from "../guardian/support/doubles";
import { API_TOKEN, PlatformDouble } from "./support/platform-double";
import { PageRecorder } from "../guardian/support/page-recorder";

const HALT = { since: "2026-11-26T03:00:00.000Z", reason: "bad fills" };
const HALTED: TradingHaltRecord = { state: "halted", ...HALT };
const RESUMED: TradingHaltRecord = { state: "resumed", ...HALT, resumedAt: "2026-11-26T04:00:00.000Z" };
const MARKED = { enabled: true, reason: `gvfx-halt ${HALT.since}: bad fills` };
const OFF = { enabled: false, reason: null };

let platform: PlatformDouble;
let guardian: TradingHaltEnforcer;
let alerts: string[];
let recorder: PageRecorder;
let logged: string[];
let now: number;

const store = (record: TradingHaltRecord) => platform.kv.set(KEYS.tradingHalt, formatHaltRecord(record));
async function check(times = 2) {
  for (let n = 0; n < times; n++) {
    await guardian.check();
    guardian.announce();
  }
}

const createGuardian = (idleIntervalMs: number) =>
  new TradingHaltEnforcer(
    { api: platform.url("server-1"), apiToken: API_TOKEN, key: KEYS.tradingHalt, idleIntervalMs },
    new CutoverSwitches({ address: platform.url("consul-1"), token: "t" }, KEYS),
    { now: () => now, steadyNow: () => now, log: (level, message) => void logged.push(`${level} ${message}`) },
    recorder.pages,
    recorder.memory,
  );

beforeEach(async () => {
  [platform, alerts, logged, now] = [await PlatformDouble.start(), [], [], 0];
  recorder = new PageRecorder(
    () => now,
    ({ kind, severity, reason }) => alerts.push(`${kind} ${severity} ${reason}`),
  );
  guardian = createGuardian(0);
});
afterEach(() => platform.close());

test("without a halt, the guardian changes and announces nothing, even if the kill switch was set in the app", async () => {
  const own = (platform.app.killSwitch = { enabled: true, reason: "set in the app" });
  await check();
  expect([platform.kv.writes, platform.app.killSwitch, alerts]).toEqual([[], own, []]);
});

test("during a halt, the guardian sets the kill switch once Postgres is available again", async () => {
  store(HALTED);
  platform.app.databaseDown = true;
  await check();
  platform.app.databaseDown = false;
  await check(1);
  expect([platform.app.killSwitch, alerts]).toEqual([MARKED, ["trading-halt warning bad fills"]]);
});

test.each([
  ["never halted", undefined],
  ["resumed before", { ...RESUMED, since: "2026-01-01T00:00:00.000Z", resumedAt: "2026-01-02T00:00:00.000Z" }],
])(
  "the guardian keeps the kill switch on for a halt ordered while Consul was down (%s), and stores the halt once Consul is back",
  async (_name, record) => {
    if (record) store(record);
    recorder.memory.announced = record && { since: record.since, resumed: true };
    platform.setConsulDown(true);
    platform.app.killSwitch = MARKED;
    await check();
    platform.app.killSwitch = OFF;
    await check();
    expect(platform.app.killSwitch).toEqual(MARKED);
    platform.setConsulDown(false);
    await check();
    expect([platform.record(), alerts]).toEqual([HALTED, ["trading-halt warning bad fills"]]);
  },
);

test.each([
  ["a stale dashboard", { ...MARKED, enabled: false }],
  ["a restore", OFF],
  ["the circuit breaker", { enabled: true, reason: CIRCUIT_BREAKER_KILL_SWITCH_REASON }],
])(
  "during a halt, the guardian restores the kill switch and its reason after %s changed them, without another alert",
  async (_name, changed) => {
    store(HALTED);
    await check();
    platform.app.killSwitch = changed;
    await check(1);
    expect([platform.app.killSwitch, alerts.length]).toEqual([MARKED, 1]);
  },
);

test("the guardian writes the halt record to Consul again if the key is emptied during a halt", async () => {
  store(HALTED);
  await check();
  platform.kv.set(KEYS.tradingHalt, "");
  await check();
  expect(platform.record()).toEqual(HALTED);
});

test("while trading is being resumed, the guardian restores neither the halt record nor the kill switch, and alerts once", async () => {
  store(HALTED);
  await check();
  store(RESUMED);
  await check();
  expect([platform.record(), platform.app.killSwitch]).toEqual([RESUMED, MARKED]);
  platform.app.killSwitch = OFF;
  await check();
  expect([platform.app.killSwitch, alerts]).toEqual([
    OFF,
    ["trading-halt warning bad fills", "trading-halt info bad fills"],
  ]);
});

test("the guardian does not turn the kill switch back on if trading is resumed in the middle of its check", async () => {
  store(HALTED);
  await check();
  const answer = platform.app.answer.bind(platform.app);
  platform.app.answer = (request) => {
    store(RESUMED);
    if (request.method === "GET") platform.app.killSwitch = OFF;
    return answer(request);
  };
  await check(1);
  expect(platform.app.killSwitch).toEqual(OFF);
});

test("the guardian announces both the halt and the resume if trading was halted and resumed between two of its checks", async () => {
  store(RESUMED);
  await check();
  expect(alerts).toEqual(["trading-halt warning bad fills", "trading-halt info bad fills"]);
});

test.each([
  [undefined, []],
  [null, ["gvfx_guardian_trading_halted 0"]],
  [{ since: "T", reason: 'a "b"\\\nc' }, ['gvfx_guardian_trading_halted{since="T",reason="a \\"b\\"\\\\ c"} 1']],
])("the guardian's trading_halted metric is rendered correctly for the halt state %j", (tradingHalt, lines) => {
  const empty = { triggers: {}, gauges: {}, counters: {}, backup: {}, revivals: {}, spread: {}, versions: {} };
  const rest = { overall: "pass", procedures: [], systemJobs: { evaluations: {}, failed: {} } };
  const text = formatMetrics({ ...empty, ...rest, switches: { workerOwner: "", traffic: "" }, tradingHalt });
  expect(text.split("\n").filter((line) => line.startsWith("gvfx_guardian_trading_halted"))).toEqual(lines);
});

describe("the guardian's check of the trading halt", () => {
  const SET = ["info turned the app's kill switch on, because trading is halted"];
  const listWarnings = () => logged.filter((line) => line.startsWith("warning")).map((line) => line.split("set: ")[1]);

  test("runs once per idle interval while trading is not halted, and on every call during a halt", async () => {
    guardian = createGuardian(15_000);
    const counts: number[] = [];
    for (const at of [50_000, 64_999, 65_000, 65_001]) {
      now = at;
      if (at === 65_000) store(HALTED);
      await check(1);
      counts.push(platform.servers.get("consul-1")!.requests.length);
    }
    expect(counts).toEqual([1, 1, 2, 3]);
  });

  test("is skipped while the previous check is still running", async () => {
    await Promise.all([guardian.check(), guardian.check()]);
    expect(platform.app.requests).toBe(1);
  });

  test("sets and logs the kill switch once, and does not rewrite a halt that is already stored in Consul", async () => {
    store(HALTED);
    await check();
    expect([platform.kv.writes, logged, platform.app.requests]).toEqual([[], SET, 3]);
  });

  test("records whether the halt record was ever read from Consul", async () => {
    platform.kv.outage = () => true;
    await check(1);
    expect([guardian.hasReadRecord, logged]).toEqual([false, []]);
    platform.kv.outage = undefined;
    await check(1);
    expect(guardian.hasReadRecord).toBe(true);
  });

  test.each([
    [500, [{ ModifyIndex: 1, Value: btoa(formatHaltRecord(RESUMED)) }]],
    [200, []],
  ])(
    "keeps the known halt and logs one warning if Consul answers the read of the halt record with %d %j",
    async (status, body) => {
      store(HALTED);
      await check(1);
      platform.kv.answer = () => ({ status, body });
      await check();
      expect([guardian.halt, listWarnings()]).toEqual([HALT, [`GET of ${KEYS.tradingHalt} answered ${status}`]]);
    },
  );

  test.each<[string, number, unknown, string]>([
    ["GET", 200, { id: "local-fallback", kill_switch: false }, "the app cannot read its kill switch"],
    ["GET", 200, { id: "c1" }, "the app cannot read its kill switch"],
    ["GET", 200, "<html>", "GET /agent/config answered 200"],
    ["GET", 503, { id: "c1", kill_switch: true }, "GET /agent/config answered 503"],
    ["POST", 200, { enabled: false }, "the kill switch is still off after it was set"],
  ])(
    "warns once per outage in which the app's API answers the kill switch's %s request with %d %j",
    async (method, status, body, warning) => {
      store(HALTED);
      const answer = platform.app.answer.bind(platform.app);
      for (const isFailing of [true, false, true]) {
        platform.app.killSwitch = OFF;
        platform.app.answer = (request) =>
          isFailing && request.method === method ? { status, body } : answer(request);
        await check();
      }
      expect(listWarnings()).toEqual([warning, warning]);
    },
  );

  test.each<[string, () => unknown, string[]]>([
    ["succeeds", () => undefined, ["info stored the trading halt in Consul, for the gateways"]],
    ["loses against another client", () => (platform.kv.beforeWrite = () => store(RESUMED)), []],
    ["fails", () => (platform.kv.outage = ({ method }) => method === "PUT"), [expect.stringMatching(/PUT of .* 500$/)]],
  ])("logs the outcome of a write of the halt record that %s", async (_, arrange, lines) => {
    platform.app.killSwitch = MARKED;
    arrange();
    await check(1);
    expect(logged).toEqual(lines);
  });

  test("does not write the halt record if it could not read it", async () => {
    platform.app.killSwitch = MARKED;
    platform.kv.outage = ({ method }) => method === "GET";
    await check(1);
    expect(platform.servers.get("consul-1")!.requests.map(({ method }) => method)).toEqual(["GET"]);
  });
});

test("the guardian alerts on every new trading halt, and again on a resumed halt whose record reappears in Consul", async () => {
  for (const record of [HALTED, RESUMED, HALTED, { ...HALTED, since: "2026-11-27T00:00:00.000Z", reason: "again" }]) {
    store(record);
    await check();
  }
  expect(alerts.map((alert) => alert.replace("trading-halt ", ""))).toEqual([
    "warning bad fills",
    "info bad fills",
    "warning bad fills",
    "warning again",
  ]);
});
