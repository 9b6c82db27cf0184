/** The watch of the error rate, with doubles of the gateways and of the clock. */
import { Duration } from "../../contracts/units";
import { measureErrorRates, watchErrorRate, type GatewayErrorRateSource } from "../../scripts/release/error-rate";
import { InconclusiveResultError } from "../../scripts/procedure/observe";

let now: number;
const clock = { now: () => now, wait: async (ms: number) => void (now += ms) };
beforeEach(() => void (now = 0));

/** A gateway whose API gets `attempts(seconds)` requests per probe, of which `failures(seconds)` fail. */
function gateway({
  attempts = (_: number): number => 100,
  failures = (_: number): number => 0,
  down = (_: number): boolean => false,
  restartsAt = -1,
} = {}): GatewayErrorRateSource {
  // The counters hold failures from before the watch.
  let api = { attempts: 9_000, failures: 4_000 };
  let probes = 0;
  return {
    name: "server",
    async probe() {
      if (now / 1_000 === restartsAt) api = { attempts: 0, failures: 0 };
      api = { attempts: api.attempts + attempts(now / 1_000), failures: api.failures + failures(now / 1_000) };
      probes++;
    },
    async readCounts() {
      if (down(now / 1_000)) throw new Error("connection refused");
      return { api, frontend: { attempts: probes, failures: 0 }, "rl-service": { attempts: probes, failures: 0 } };
    },
  };
}

const watch = async (gateways: GatewayErrorRateSource[], before = {}, duration = Duration.minutes(2)) =>
  (await watchErrorRate({ gateways, duration, clock }, { maxErrorRate: 0.05, before }, () => undefined)).verdict;

test("a release without failed requests passes the error rate check only after the full monitoring period", async () => {
  expect([await watch([gateway(), gateway()]), now]).toEqual(["pass", 120_000]);
});

test.each([
  [5, "pass"],
  [6, "fail"],
])("%d failures in 100 requests give the verdict %s at a limit of 5 %%", async (failures, verdict) => {
  expect(await watch([gateway({ failures: () => failures })])).toBe(verdict);
});

test("a release that fails half of its requests after 20 s is caught within seconds", async () => {
  expect([await watch([gateway({ failures: (at) => (at >= 20 ? 50 : 0) })]), now]).toEqual(["fail", 28_000]);
});

test("a release fails the error rate check if errors begin only in the last 10 seconds of a 10-minute monitoring period", async () => {
  expect(await watch([gateway({ failures: (at) => (at >= 590 ? 50 : 0) })], {}, Duration.minutes(10))).toBe("fail");
});

test("with only probe traffic, a release that keeps failing requests fails the check, and one with a few early failures passes", async () => {
  expect(await watch([gateway({ attempts: () => 1, failures: (at) => Number(at % 4 === 0) })])).toBe("fail");
  now = 0;
  expect(await watch([gateway({ attempts: () => 1, failures: (at) => Number(at > 0 && at < 10) })])).toBe("pass");
});

test("an error rate above the limit is inconclusive if it is no higher than before the release, and fails if it is higher", async () => {
  expect(await watch([gateway({ failures: () => 20 })], { api: 0.5 })).toBe("inconclusive");
  expect(await watch([gateway({ failures: () => 60 })], { api: 0.5 })).toBe("fail");
});

test.each([20, 120])(
  "on an idle platform, a single burst of failed requests at %d s does not fail the release",
  async (when) => {
    const burst = (at: number) => (at === when ? 40 : 0);
    expect(await watch([gateway({ attempts: (at) => 1 + burst(at), failures: burst })])).toBe("pass");
  },
);

test("errors that begin in the last polling interval extend the monitoring period and fail the release", async () => {
  expect(await watch([gateway({ failures: (at) => (at >= 120 ? 100 : 0) })])).toBe("fail");
});

test("a release whose requests all fail is rejected, even if all requests also failed before the release", async () => {
  expect(await watch([gateway({ failures: () => 100 })], { api: 1 })).toBe("fail");
});

test("a gateway restart that resets its request counters neither hides failures nor adds false ones", async () => {
  expect(await watch([gateway({ restartsAt: 10 })])).toBe("pass");
  now = 0;
  expect(await watch([gateway({ restartsAt: 10, failures: (at) => (at >= 10 && at < 20 ? 100 : 0) })])).toBe("fail");
});

test.each([
  ["no request reaches the API", () => [gateway({ attempts: () => 0 })], "fail"],
  ["one of two gateways cannot be read", () => [gateway(), gateway({ down: () => true })], "inconclusive"],
  ["a gateway misses one read", () => [gateway({ down: (at) => at === 10 })], "pass"],
])(
  "the error rate check gives the expected verdict for incomplete measurements, when %s",
  async (_, gateways, verdict) => {
    expect(await watch(gateways())).toBe(verdict);
  },
);

test("the baseline error rate counts only requests made while it is measured, and is an error if no gateway can be read", async () => {
  const options = { duration: Duration.seconds(15), clock };
  expect(await measureErrorRates({ ...options, gateways: [gateway({ failures: () => 10 })] })).toEqual({
    api: 0.1,
    frontend: 0,
    "rl-service": 0,
  });
  await expect(measureErrorRates({ ...options, gateways: [gateway({ down: () => true })] })).rejects.toThrow("Fix:");
});

test.each([0, 60])(
  "the error rate check throws InconclusiveResultError if no gateway can be read from %d s onward",
  async (from) => {
    await expect(watch([gateway({ down: (at) => at >= from })])).rejects.toThrow(InconclusiveResultError);
  },
);

test("the monitoring period is extended by the time during which no gateway could be read", async () => {
  expect([await watch([gateway({ down: (at) => at > 88 && at <= 124 })]), now]).toEqual(["pass", 156_000]);
});

test.each([
  [0, "pass"],
  [50, "fail"],
])(
  "error rate monitoring resumes after the computer sleeps for an hour: %d failures in 100 requests then give the verdict %s",
  async (failures, verdict) => {
    const real = gateway({ down: (at) => at > 10 && at < 3_630, failures: (at) => (at > 3_700 ? failures : 0) });
    const probe = () => ((now += now === 10_000 ? 3_600_000 : 0), real.probe());
    expect(await watch([{ ...real, probe }])).toBe(verdict);
    expect(now).toBeGreaterThan(3_700_000);
  },
);
