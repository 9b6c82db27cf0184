import { monitorBaseline } from "../../scripts/release/baseline";

const FLAWLESS = { errorRates: { api: 0 }, failingChecks: [] };
const SECOND = { errorRates: { api: 0.25 }, failingChecks: [] };

function monitor(first: object) {
  const signals: AbortSignal[] = [];
  const measure = async (signal: AbortSignal) => {
    if (signals.push(signal) > 1) return SECOND;
    if (first instanceof Error) throw first;
    return { ...FLAWLESS, ...first };
  };
  return { signals, ...monitorBaseline(measure, new AbortController().signal) };
}

test("a flawless measurement from the background is the baseline, and ends the measuring", async () => {
  const { finish, signals } = monitor(FLAWLESS);
  expect(signals).toHaveLength(1);
  expect(await finish()).toEqual(FLAWLESS);
  expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
});

test.each([
  ["has a failing check", { failingChecks: ["fresh"] }],
  ["has failed requests", { errorRates: { api: 0.01 } }],
  ["failed", new Error("the gateway cannot be read")],
])("a background measurement that %s is repeated, so that it excuses no fault of the release", async (_, first) => {
  const { finish, signals } = monitor(first);
  expect(await finish()).toBe(SECOND);
  expect(signals[1].aborted).toBe(false);
});

test("a measurement from before this computer slept is repeated", async () => {
  const { finish } = monitor(FLAWLESS);
  const { now } = Date;
  Date.now = () => now() + 3_600_000;
  expect(await finish().finally(() => (Date.now = now))).toBe(SECOND);
});
