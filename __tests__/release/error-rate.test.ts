/** The watch of the error rate, with doubles of the gateways and of the clock. */
import { Duration } from "../../contracts/units";
import { measureErrorRates, watchErrorRate, type WatchedGateway } from "../../scripts/release/error-rate";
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
} = {}): WatchedGateway {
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

const watch = async (gateways: WatchedGateway[], before = {}, duration = Duration.minutes(2)) =>
  (await watchErrorRate({ gateways, duration, clock }, { maxErrorRate: 0.05, before }, () => undefined)).verdict;

test("a healthy release passes after the whole duration", async () => {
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

test("a long healthy start does not hide failures at the end", async () => {
  expect(await watch([gateway({ failures: (at) => (at >= 590 ? 50 : 0) })], {}, Duration.minutes(10))).toBe("fail");
});

test("on an idle platform, the probes catch a bad release, and a few failures do not fail a good one", async () => {
  expect(await watch([gateway({ attempts: () => 1, failures: (at) => Number(at % 4 === 0) })])).toBe("fail");
  now = 0;
  expect(await watch([gateway({ attempts: () => 1, failures: (at) => Number(at > 0 && at < 10) })])).toBe("pass");
});

test("a release that is no worse than the one before it is inconclusive, and a worse one fails", async () => {
  expect(await watch([gateway({ failures: () => 20 })], { api: 0.5 })).toBe("inconclusive");
  expect(await watch([gateway({ failures: () => 60 })], { api: 0.5 })).toBe("fail");
});

test.each([20, 120])("a page load whose requests all fail at %d s does not fail an idle platform", async (when) => {
  const burst = (at: number) => (at === when ? 40 : 0);
  expect(await watch([gateway({ attempts: (at) => 1 + burst(at), failures: burst })])).toBe("pass");
});

test("a fault that begins in the last round extends the watch, and fails it", async () => {
  expect(await watch([gateway({ failures: (at) => (at >= 120 ? 100 : 0) })])).toBe("fail");
});

test("a release that fails every request fails, whatever ran before it", async () => {
  expect(await watch([gateway({ failures: () => 100 })], { api: 1 })).toBe("fail");
});

test("a gateway's restart neither hides nor invents failures", async () => {
  expect(await watch([gateway({ restartsAt: 10 })])).toBe("pass");
  now = 0;
  expect(await watch([gateway({ restartsAt: 10, failures: (at) => (at >= 10 && at < 20 ? 100 : 0) })])).toBe("fail");
});

test.each([
  ["no request reaches the API", () => [gateway({ attempts: () => 0 })], "fail"],
  ["one of two gateways cannot be read", () => [gateway(), gateway({ down: () => true })], "inconclusive"],
  ["a gateway misses one read", () => [gateway({ down: (at) => at === 10 })], "pass"],
])("missing evidence is never a pass: %s", async (_, gateways, verdict) => {
  expect(await watch(gateways())).toBe(verdict);
});

test("the baseline is the rate during its own measurement, and needs a gateway", async () => {
  const options = { duration: Duration.seconds(15), clock };
  expect(await measureErrorRates({ ...options, gateways: [gateway({ failures: () => 10 })] })).toEqual({
    api: 0.1,
    frontend: 0,
    "rl-service": 0,
  });
  await expect(measureErrorRates({ ...options, gateways: [gateway({ down: () => true })] })).rejects.toThrow("Fix:");
});

test.each([0, 60])("gateways that stay unreadable from %d s give no verdict", async (from) => {
  await expect(watch([gateway({ down: (at) => at >= from })])).rejects.toThrow(InconclusiveResultError);
});

test("time offline is added to the watch", async () => {
  expect([await watch([gateway({ down: (at) => at > 88 && at <= 124 })]), now]).toEqual(["pass", 156_000]);
});

test.each([
  [0, "pass"],
  [50, "fail"],
])(
  "the watch resumes after the computer sleeps for an hour and reconnects late: %d failures give the verdict %s",
  async (failures, verdict) => {
    const real = gateway({ down: (at) => at > 10 && at < 3_630, failures: (at) => (at > 3_700 ? failures : 0) });
    const probe = () => ((now += now === 10_000 ? 3_600_000 : 0), real.probe());
    expect(await watch([{ ...real, probe }])).toBe(verdict);
    expect(now).toBeGreaterThan(3_700_000);
  },
);
