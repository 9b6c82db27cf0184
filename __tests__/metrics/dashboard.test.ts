/** Tests the dashboard's status cards, time axis and event detection. */
import { defineDashboard } from "../../constructs/metrics/dashboard";
import type { GraphAnnotation } from "../../contracts/dashboard";
import { formatSeconds, formatTimeAxisLabels, formatTime } from "../../runtime/dashboard/format";
import { buildStatusCards, type PrometheusInstantSample } from "../../runtime/dashboard/state";
import { findTimelineEvents, computeQueryWindow, type PrometheusRangeSeries } from "../../runtime/dashboard/timeline";
import { environment } from "../jobs/support/example-environment";

const { state } = defineDashboard(environment);
const sample = (value: number, metric: Record<string, string> = {}): PrometheusInstantSample => ({
  metric,
  value: [0, String(value)],
});
const byNode = (values: Record<string, number>): PrometheusInstantSample[] =>
  Object.entries(values).map(([node, value]) => sample(value, { node }));

describe("the dashboard's status cards", () => {
  test("without data, every card is unknown", () => {
    expect(buildStatusCards(state, {}).map(({ title, level }) => [title, level])).toEqual([
      ["Trading", "unknown"],
      ["Agent", "unknown"],
      ["Positions", "unknown"],
      ["Worker", "unknown"],
      ["Nodes", "unknown"],
      ["Backup lag", "unknown"],
      ["Restore rehearsals", "unknown"],
    ]);
  });

  test("the trading card shows the start time and reason of a trading halt", () => {
    const halt = [sample(1, { since: "2026-11-26T03:00:00.000Z", reason: "bad fills" })];
    const detail = `Since ${formatTime(Date.UTC(2026, 10, 26, 3) / 1_000)}: bad fills`;
    expect(buildStatusCards(state, { halt })[0]).toMatchObject({ level: "warning", value: "Halted", detail });
  });

  test("trading is healthy only without a halt and without the kill switch", () => {
    const levelOf = (killSwitch: PrometheusInstantSample[]) =>
      buildStatusCards(state, { halt: [sample(0)], killSwitch })[0].level;
    expect([levelOf([]), levelOf([sample(1)])]).toEqual(["healthy", "warning"]);
  });

  test.each<[values: Record<string, number>, level: string, value: string]>([
    [{ differences: 0, unsettled: 0 }, "healthy", "No difference"],
    [{ differences: 1, unsettled: 0 }, "critical", "Differences: 1"],
    [{ unsettled: 2 }, "critical", "Unsettled orders: 2"],
    [{ positionsEnabled: 1, unsettled: 0, positionsAge: 90 }, "unknown", "Not read"],
    [{ positionsEnabled: 0 }, "unknown", "Not compared"],
  ])("with the values %j, the positions card is %s", (values, level, value) => {
    const results = Object.fromEntries(Object.entries(values).map(([name, it]) => [name, [sample(it)]]));
    expect(buildStatusCards(state, results)[2]).toMatchObject({ level, value });
  });

  test("the positions card shows the app's and the exchange's position sizes, mismatches first, and 'not read' instead of 0 for a missing size", () => {
    const size = (value: number, symbol: string, source: string) => sample(value, { symbol, side: "long", source });
    const positionSizes = [size(1, "BTC-USDT", "app"), size(1, "BTC-USDT", "exchange"), size(2, "XAUT-USDT", "app")];
    expect(buildStatusCards(state, { positionSizes, positionsAge: [sample(40)] })[2].detail).toBe(
      "XAUT-USDT long: app 2, exchange not read; BTC-USDT long: app 1, exchange 1. " +
        `Compared ${formatSeconds(40)} ago. Run gvfx trading status`,
    );
  });

  test.each<[owners: string[], active: Record<string, number>, level: string, value: string]>([
    [["nomad"], { a: 0, b: 1 }, "healthy", "Running on b"],
    [["nomad"], { a: 1, b: 1 }, "critical", "Running on a and b"],
    [["nomad"], { a: 0 }, "critical", "Not running"],
    [["nomad"], {}, "unknown", "No data"],
    [["legacy"], { a: 0 }, "unknown", "Assigned to legacy"],
    [["legacy"], { a: 1 }, "warning", "Running on a"],
    [["nobody"], { a: 0 }, "warning", "Stopped"],
    [["unknown"], { a: 0 }, "unknown", "No data"],
    [[], { a: 1 }, "unknown", "Running on a"],
    [["nomad", "legacy"], { a: 1 }, "unknown", "Running on a"],
  ])(
    "with the worker's owner %j and the active lease metric per node %j, the worker card is %s",
    (owners, active, level, value) => {
      const owner = owners.map((worker_owner) => sample(1, { worker_owner }));
      expect(buildStatusCards(state, { owner, worker: byNode(active) })[3]).toMatchObject({ level, value });
    },
  );

  test.each<[up: Record<string, number>, level: string, value: string]>([
    [{ "server-1": 1, "server-2": 1, witness: 1 }, "healthy", "3 of 3 up"],
    [{ "server-1": 1, "server-2": 1, stranger: 1 }, "unknown", "2 of 3 up"],
    [{ "server-1": 1, "server-2": 0 }, "critical", "1 of 3 up"],
  ])("with Prometheus's up metric per node at %j, the nodes card is %s", (up, level, value) => {
    expect(buildStatusCards(state, { nodes: byNode(up) })[4]).toMatchObject({ level, value });
  });

  test.each([
    [0, "healthy"],
    [state.maxLagSeconds, "healthy"],
    [state.maxLagSeconds + 1, "critical"],
    [NaN, "unknown"],
  ])("with a backup lag of %d s, the backup lag card is %s", (lag, level) => {
    expect(buildStatusCards(state, { backupLag: [sample(lag)] })[5].level).toBe(level);
  });

  test.each([
    ["passed", 900, "healthy", "Passed"],
    ["pending", 0, "unknown", "Not yet: s3"],
    ["overdue", 900, "warning", "Overdue: s3"],
    ["failed", 0, "critical", "Failed: s3"],
  ])(
    "a restore rehearsal of the S3 backup in the state %s sets the restore rehearsals card's severity and text",
    (s3, at, level, value) => {
      const rehearsals = [
        sample(at, { repository: "s3", state: s3 }),
        sample(60, { repository: "local", state: "passed" }),
      ];
      const detail = `Last success: local ${formatTime(60)}; s3 ${at ? formatTime(at) : "not yet"}`;
      expect(buildStatusCards(state, { rehearsals })[6]).toMatchObject({ level, value, detail });
    },
  );
});

describe("time axis", () => {
  const now = 1_800_000_007;
  test.each<[range: number, dataAge: number | undefined, length: number, step: number]>([
    [21_600, 600, 600, 15],
    [2_592_000, 600, 600, 15],
    [21_600, 86_400, 21_600, 75],
    [21_600, undefined, 21_600, 75],
    [21_600, 5, 60, 15],
    // A negative data age occurs when the browser's clock is behind Prometheus' clock.
    [21_600, -30, 60, 15],
  ])("when a range of %d s is selected and %s s of data exist, the axis spans %d s", (range, dataAge, length, step) => {
    const window = computeQueryWindow({ now, range, points: 300, firstSample: dataAge && now - dataAge });
    expect([window.to - window.from, window.step]).toEqual([length, step]);
    expect(now - window.to).toBe(now % step);
  });

  test.each([15, 60, 3600, 86_400])("ticks %d s apart have different labels", (spacing) => {
    expect(new Set(formatTimeAxisLabels([0, 1, 2, 3].map((index) => now + index * spacing))).size).toBe(4);
  });
});

test.each<[when: GraphAnnotation["when"], samples: Record<number, number>, events: object[]]>([
  ["changes", { 0: 1, 15: 1, 30: 2 }, [{ at: 30 }]],
  ["appears", { 0: 1, 15: 1, 30: 1, 45: 1, 150: 1 }, [{ at: 150 }]],
  ["missing", { 0: 1, 15: 1, 120: 1 }, [{ at: 15, until: 120, ongoing: false }]],
  [
    "lasts",
    { 0: 1, 15: 1, 285: 1, 300: 1 },
    [
      { at: 0, until: 15, ongoing: false },
      { at: 285, until: 300, ongoing: true },
    ],
  ],
])(
  "an event marker with the condition '%s' turns a Prometheus series into the expected timeline events",
  (when, samples, events) => {
    const values: PrometheusRangeSeries["values"] = Object.entries(samples).map(([at, value]) => [
      Number(at),
      String(value),
    ]);
    const mark = { what: "Seen on", expr: "", by: "node", when };
    expect(findTimelineEvents(mark, [{ metric: { node: "a" }, values }], { from: 0, to: 300, step: 15 })).toMatchObject(
      events.map((event) => ({ ...event, text: "Seen on a" })),
    );
  },
);

test("rounding a duration carries into the next unit, so 59.7 s is shown as 1 min", () => {
  expect([0, 0.25, 59.7, 119.7, 3725].map(formatSeconds)).toEqual([
    "0.0 s",
    "250 ms",
    "59.7 s",
    "1 min 59 s",
    "1 h 2 min",
  ]);
});
