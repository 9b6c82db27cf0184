/** Tests the monitors while the guardian's wall clock steps. Consul, Nomad, the app and the receiver are doubles. */
import { BackupMonitor } from "../../runtime/guardian/backup-monitor";
import { BackupStreamMonitor } from "../../runtime/guardian/backup-stream-monitor";
import { ProcedureClaimTracker } from "../../runtime/guardian/claims";
import { AppBatchJobMonitor } from "../../runtime/guardian/declared-run-monitor";
import { formatHaltRecord } from "../../runtime/guardian/halt-record";
import { HeartbeatSender } from "../../runtime/guardian/heartbeat";
import { MarketDataFreshness } from "../../runtime/guardian/ingestion-runs";
import { RollbackTriggerSampler } from "../../runtime/guardian/sampler";
import { TradingHaltEnforcer } from "../../runtime/guardian/trading-halt";
import { createIpAllowlistCheck } from "../../runtime/guardian/unlisted-address";
import { EXIT_IP_NOT_ALLOWLISTED } from "../../runtime/worker-lease/public-address";
import { Api, double, TOKENS, type Double } from "./support/doubles";
import { PageRecorder } from "./support/page-recorder";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const STEPS: [string, number][] = [
  ["back", -3 * HOUR],
  ["forward", 3 * HOUR],
];

/** The true time, which the other programs' clocks show. */
let time: number;
let stepMs: number;
let severities: string[];
let recorder: PageRecorder;
let api: Api;
let server: Double;
const runtime = { now: () => time + stepMs, steadyNow: () => time, log() {} };
const iso = (at: number): string => new Date(at).toISOString();

beforeEach(async () => {
  [time, stepMs, severities, api] = [Date.UTC(2026, 0), 0, [], new Api()];
  recorder = new PageRecorder(runtime.steadyNow, ({ severity }) => severities.push(severity));
  server = await double((request) => (request.path === "/alive" ? { status: 200 } : api.answer(request)));
});
afterEach(() => server.close());

async function repeat(times: number, everyMs: number, check: () => unknown): Promise<void> {
  for (let count = 0; count < times; count += 1) {
    time += everyMs;
    await check();
  }
}

describe.each(STEPS)("when the wall clock steps %s", (_, step) => {
  test("heartbeats keep their interval", async () => {
    const settings = { destination: server.url, deadManUrl: `${server.url}/alive`, deadManIntervalMs: MINUTE };
    const heartbeat = new HeartbeatSender({ ...settings, repeatIntervalMs: HOUR }, {}, runtime, recorder.pages);
    await heartbeat.sendIfDue(undefined);
    stepMs = step;
    await repeat(6, 10_000, () => heartbeat.sendIfDue(undefined));
    expect(heartbeat.sent).toBe(3);
  });

  test("a trading halt is found at the next idle check", async () => {
    let record = "";
    const consul = {
      request: async () => ({ status: 200, text: JSON.stringify([{ ModifyIndex: 1, Value: btoa(record) }]) }),
    };
    const settings = { api: server.url, apiToken: "", key: "halt", idleIntervalMs: 4_000 };
    const enforcer = new TradingHaltEnforcer(settings, consul, runtime, recorder.pages, {});
    await enforcer.check();
    [record, stepMs] = [formatHaltRecord({ state: "halted", since: iso(time), reason: "bad fills" }), step];
    await repeat(1, 4_000, () => enforcer.check());
    expect(enforcer.halt?.reason).toBe("bad fills");
  });

  test("a planned downtime keeps its length, and a claim that is not renewed goes stale", async () => {
    const claims = new ProcedureClaimTracker(runtime);
    const downtime = { step: "stop", until: iso(time + MINUTE) };
    const renew = () => claims.update(JSON.stringify([{ kind: "deploy", by: "me", run: "r", beat: time, downtime }]));
    renew();
    stepMs = step;
    await repeat(14, 4_000, renew);
    expect(claims.findDowntimeEnd()).toBe(runtime.now() + 4_000);
    await repeat(1, 4_000, renew);
    expect([claims.isInDowntime(), claims.listLive().length]).toEqual([false, 1]);
    time += 13_000;
    expect(claims.listLive()).toEqual([]);
  });

  test("market data is fresh while it arrives, and stale once it stops", () => {
    const freshness = new MarketDataFreshness(runtime);
    const check = (at: number): boolean =>
      freshness.check([{ source_type: "bingx_ticker", last_seen_at: iso(at), freshness_threshold_seconds: 60 }]);
    check(time);
    stepMs = step;
    const last = (time += 4_000);
    expect(check(last)).toBe(true);
    time += MINUTE;
    expect(check(last)).toBe(false);
  });

  test("the worker's runs are dated by its own clock", () => {
    const freshness = new MarketDataFreshness(runtime);
    const read = (): number => {
      freshness.check([{ source_type: "bingx_ticker", last_seen_at: iso(time), freshness_threshold_seconds: 60 }]);
      return freshness.readWorkerClock();
    };
    expect(read()).toBe(time);
    [stepMs, time] = [step, time + 4_000];
    expect(Math.abs(read() - time)).toBeLessThanOrEqual(4_000);
  });

  test("the backup stream pages only once it stops reporting", async () => {
    let report = {};
    const settings = { job: "stream", variable: "stream", maxLagMs: 2 * MINUTE, namespace: "", backupVariable: "" };
    const monitor = new BackupStreamMonitor(settings, { get: () => report } as never, runtime, recorder.pages);
    const renew = () => ((report = { reportedAt: iso(time), until: iso(time), base: "b" }), monitor.report());
    await repeat(20, 10_000, renew);
    stepMs = step;
    await repeat(20, 10_000, renew);
    expect([severities, monitor.gauges().lag_seconds]).toEqual([[], 0]);
    await repeat(13, 10_000, () => monitor.report());
    expect(severities).toEqual(["critical"]);
  });

  test("a backup is late at its true age", async () => {
    let status = {};
    const settings = { variable: "status", lateAfterMs: 40 * MINUTE, copies: false, namespace: "" };
    const monitor = new BackupMonitor(settings, { get: () => status } as never, runtime, recorder.pages);
    await repeat(2, 15 * MINUTE, () => ((status = { recoveryPoint: iso(time) }), monitor.report()));
    stepMs = step;
    await repeat(40, MINUTE, () => monitor.report());
    expect(severities).toEqual([]);
    await repeat(1, MINUTE, () => monitor.report());
    expect(severities).toEqual(["critical"]);
  });

  test("an exit for an unlisted address pages, and resolves after an hour", async () => {
    const Events: object[] = [];
    const nomad = { allocations: async () => [{ NodeName: "server-1", TaskStates: { worker: { Events } } }] };
    const check = createIpAllowlistCheck("worker", nomad as never, runtime, recorder.pages);
    await check();
    stepMs = step;
    Events.push({ Time: time * 1e6, Details: { exit_code: String(EXIT_IP_NOT_ALLOWLISTED) } });
    await repeat(90, MINUTE, check);
    expect(severities).toEqual(["critical", "info"]);
  });

  test("a run that cannot be placed is stopped after ten minutes", async () => {
    const [JobID, stopRun] = [`report/periodic-${time / 1_000}`, jest.fn()];
    const nomad = { listBlockedRuns: async () => [{ JobID }], listPeriodicAllocations: async () => [], stopRun };
    const jobs = { report: { severity: "critical", paused: false } } as const;
    const monitor = new AppBatchJobMonitor(jobs, nomad as never, runtime, recorder.pages, { runs: {} });
    await monitor.check();
    stepMs = step;
    await repeat(10, MINUTE, monitor.check);
    expect(stopRun).not.toHaveBeenCalled();
    await repeat(1, MINUTE, monitor.check);
    expect(stopRun).toHaveBeenCalledWith(JobID);
  });

  test("a pending retry counts towards a rollback only after the trigger's window", async () => {
    const timeouts = { probeTimeoutMs: 30_000, readTimeoutMs: 30_000, runTimeoutMs: HOUR, lookBackMs: HOUR };
    const settings = { api: server.url, rlService: server.url, ...timeouts };
    const sampler = new RollbackTriggerSampler(settings, { apiToken: TOKENS.API_TOKEN }, runtime);
    const read = async () => (await sampler.readIngestion({ duplicates: HOUR, failures: 10 * MINUTE }, true)).failures;
    await read();
    stepMs = step;
    api.retries = [{ id: "write", status: "pending", created_at: iso(time) }];
    expect(await read()).toEqual({ at: time, count: 0 });
    time += 10 * MINUTE;
    expect(await read()).toEqual({ at: time, count: 1 });
  });
});

test("an operator's clock that is ahead does not extend a planned downtime beyond its limit", () => {
  const claims = new ProcedureClaimTracker(runtime);
  const downtime = { step: "stop", until: iso(time + HOUR), limitMs: MINUTE };
  claims.update(JSON.stringify([{ kind: "deploy", by: "me", run: "r", beat: 1, downtime }]));
  expect(claims.findDowntimeEnd()).toBe(time + MINUTE);
});

test("a late backup pages once a clock that was behind at the guardian's start is corrected", () => {
  const status = { recoveryPoint: iso(time - HOUR) };
  const settings = { variable: "status", lateAfterMs: 40 * MINUTE, copies: false, namespace: "" };
  const monitor = new BackupMonitor(settings, { get: () => status } as never, runtime, recorder.pages);
  for (stepMs of [-HOUR, 0]) monitor.report();
  expect(severities).toEqual(["critical"]);
});
