import { computeMaxWorkerStopDuration, MAX_KILL_TIMEOUT, workerKillTimeout } from "../../contracts/singleton";
import { loadEnvironment } from "../../environments/load";
import { EnvironmentError, parseEnvironment } from "../../environments/parse";
import { production } from "../../environments/example";
import { LEASE_TIMING_INEQUALITIES, inequalityMarginMs } from "../../environments/singleton/inequalities";
import { edited } from "./support/edit";
import { environment, staging } from "../jobs/support/example-environment";

type Edits = Readonly<Record<string, string>>;

/**
 * For each inequality: values that narrowly violate it, and values that leave half a second of the required one-second
 * margin.
 */
const PLANTED: Readonly<Record<string, { readonly broken: Edits; readonly half?: Edits }>> = {
  "dead-after": { broken: { "lease.deadAfter": "8900ms" }, half: { "lease.deadAfter": "9500ms" } },
  "ttl-contract": {
    broken: { "lease.killAfter": "10100ms", "lease.deadAfter": "12s", "lease.lockDelay": "14s" },
    half: { "lease.killAfter": "9500ms", "lease.deadAfter": "11s", "lease.lockDelay": "13s" },
  },
  "session-expiry": {
    broken: { "lease.deadAfter": "17600ms", "lease.lockDelay": "19s", "lease.stopGrace": "20s" },
    half: { "lease.deadAfter": "17s", "lease.lockDelay": "18s" },
  },
  "lock-delay": { broken: { "lease.lockDelay": "9900ms" }, half: { "lease.lockDelay": "10500ms" } },
  // Consul's own limits are exact, so they need no margin.
  "longest-lock-delay": { broken: { "lease.lockDelay": "60001ms" } },
  "least-ttl": { broken: { "lease.ttl": "9999ms" } },
  "terminate-first": { broken: { "lease.terminateAfter": "9100ms" }, half: { "lease.terminateAfter": "8500ms" } },
  "short-cut": { broken: { "nomad.heartbeatGrace": "7100ms" }, half: { "nomad.heartbeatGrace": "6500ms" } },
  "missed-renewal": { broken: { "lease.renewEvery": "2700ms" }, half: { "lease.renewEvery": "2500ms" } },
  "slow-answer": { broken: { "lease.requestTimeout": "4100ms" }, half: { "lease.requestTimeout": "3750ms" } },
  "kill-timeout": { broken: { "lease.stopGrace": "29m53100ms" }, half: { "lease.stopGrace": "29m52500ms" } },
  "silent-server": {
    broken: { "nomad.rpcKeepAliveInterval": "2100ms" },
    half: { "nomad.rpcConnectionWriteTimeout": "2500ms" },
  },
  "failover-detection": { broken: { "nomad.minHeartbeatTtl": "28s" }, half: { "nomad.minHeartbeatTtl": "24500ms" } },
  "failover-retry": {
    broken: { "nomad.failoverHeartbeatTtl": "29900ms" },
    half: { "nomad.failoverHeartbeatTtl": "30500ms" },
  },
  detection: { broken: { "nomad.minHeartbeatTtl": "17100ms" }, half: { "nomad.minHeartbeatTtl": "16750ms" } },
  "detection-leader": {
    broken: { "nomad.failoverHeartbeatTtl": "35100ms" },
    half: { "nomad.failoverHeartbeatTtl": "34500ms" },
  },
  "take-over": { broken: { "lease.ttl": "13100ms" }, half: { "lease.ttl": "12750ms" } },
};

function messages(edits: Edits): string[] {
  try {
    parseEnvironment("planted", edited(production, edits));
    return [];
  } catch (error) {
    if (!(error instanceof EnvironmentError)) throw error;
    return error.findings.map(({ path, message }) => `${path}: ${message}`);
  }
}

const withId = (id: string) => expect.stringContaining(`[${id}] `);

test("each lease timing constraint has a unique ID, and test values that violate it", () => {
  expect(Object.keys(PLANTED).sort()).toEqual(LEASE_TIMING_INEQUALITIES.map(({ id }) => id).sort());
  expect(
    LEASE_TIMING_INEQUALITIES.filter(({ atLeast }) => atLeast.milliseconds > 0)
      .map(({ id }) => id)
      .filter((id) => !PLANTED[id].half),
  ).toEqual([]);
});

test.each(LEASE_TIMING_INEQUALITIES.map(({ id }) => id))(
  "values that narrowly violate the lease timing constraint %s are refused with an error that names it",
  (id) => {
    expect(messages(PLANTED[id].broken)).toContainEqual(withId(id));
  },
);

test.each(LEASE_TIMING_INEQUALITIES.filter(({ id }) => PLANTED[id].half).map(({ id }) => id))(
  "values that meet the lease timing constraint %s by only 0.5 s instead of 1 s are refused with an error that names it",
  (id) => {
    expect(messages(PLANTED[id].half!)).toContainEqual(expect.stringMatching(new RegExp(`\\[${id}\\] .* 500ms.* 1s `)));
  },
);

test.each([environment, staging, loadEnvironment("lab")])(
  "the $name environment satisfies every lease timing constraint with the required margin",
  (env) => {
    expect(
      LEASE_TIMING_INEQUALITIES.filter(
        (inequality) => inequalityMarginMs(inequality, env) < inequality.atLeast.milliseconds,
      ).map(({ id }) => id),
    ).toEqual([]);
  },
);

test("the error for a violated lease timing constraint gives its name, its formula and the configured values", () => {
  expect(messages({ "lease.lockDelay": "10500ms" })).toEqual([
    expect.stringMatching(
      /^lease\.lockDelay: \[lock-delay\] lease\.deadAfter ≤ lease\.lockDelay .*500ms.* 1s \(10s ≤ 10s500ms\)/,
    ),
  ]);
  expect(messages({ "lease.lockDelay": "9900ms" })).toEqual([expect.stringMatching(/ 100ms \(10s ≤ 9s900ms\)/)]);
});

test("the example value that each lease timing constraint suggests equals the value in the example environment", () => {
  for (const { field, example } of LEASE_TIMING_INEQUALITIES) {
    const [section, name] = field.split(".") as ["lease", "ttl"];
    expect([field, production[section][name]]).toEqual([field, example]);
  }
});

test("a violated lease timing constraint is reported even if another section of the environment file is also invalid", () => {
  expect(messages({ "lease.lockDelay": "10500ms", "ports.api": "x" })).toEqual([
    expect.stringContaining("ports.api"),
    withId("lock-delay"),
  ]);
});

test("lease.fallback to Consul servers over HTTPS requires their CA certificate, which only a lab may give as a file path", () => {
  const planted = (fallback: unknown, more: Edits = {}) => messages({ "lease.fallback": fallback as string, ...more });
  expect(planted({ enabled: true })).toEqual([expect.stringMatching(/^lease\.fallback\.ca: /)]);
  expect(planted({ enabled: true }, { "consul.address": "http://100.64.0.21:8500" })).toEqual([]);
  expect(planted({ enabled: true, ca: { file: "ca.pem" } })).toEqual([
    expect.stringMatching(/^lease\.fallback\.ca\.file: /),
  ]);
  expect(planted({ enabled: true, ca: { pem: "/etc/consul.d/ca.pem" } })).toEqual([
    expect.stringMatching(/^lease\.fallback/),
  ]);
  expect(planted({ enabled: false })).toEqual([expect.stringMatching(/^lease\.fallback\.reason: /)]);
});

test("the worker's kill timeout is 1 s longer than its longest graceful stop, and below the Nomad client's maximum", () => {
  const { lease } = environment;
  expect(workerKillTimeout(lease).milliseconds - computeMaxWorkerStopDuration(lease).milliseconds).toBe(1_000);
  expect(MAX_KILL_TIMEOUT.isLongerThan(workerKillTimeout(lease))).toBe(true);
});
