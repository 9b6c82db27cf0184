/**
 * Evidence collection during a run and between runs. Observation continues while one case is cleaned up and the next is
 * arranged.
 */
import { WorkerOverlapBetweenRunsTracker } from "../../lab/drills/between-runs";
import { startDrillCaseRecording, type DrillObservationSources } from "../../lab/drills/observe";
import type { DrillCaseEvidence } from "../../lab/drills/drill-lab";
import { WorkerHeartbeatStore } from "../../lab/drills/tick-record";

class Sources implements DrillObservationSources {
  now = 100_000;
  failing = false;
  runWriters: string[] = [];
  readonly clock = { now: () => this.now, toWall: (at: number) => at, fromWall: (ms: number) => ms };
  readonly record = new WorkerHeartbeatStore();
  readonly reader = { waitUntilCaughtUp: async () => undefined };
  readonly between = new WorkerOverlapBetweenRunsTracker();
  readonly jobs = { allocations: async () => [], log: async () => undefined };
  readonly exchange = {
    connections: async () => [],
    orders: async () => ({
      orders: [{ clientOrderId: "worker-gvfx-worker-7", at: this.now - 500, agent: "a" }],
      duplicates: [],
    }),
    repeatedRequests: async () => 0,
  };
  readonly database = {
    count: async () => {
      if (this.failing) throw new Error("no database");
      return { runs: 0, rows: 0, runWriters: this.runWriters };
    },
  };
  readonly gateways = [];
  readonly token = "";
  readonly say = () => undefined;

  ran(instance: string, from: number, to: number): void {
    const lines = Array.from(
      { length: (to - from) / 100 + 1 },
      (_, i) => `${i} ${from + i * 100}.0 1700000000000 ${instance}\n`,
    ).join("");
    this.record.append("server-1", `/alloc/a/alloc/data/ticks.gvfx-worker.${instance}.log`, lines);
  }

  /** A run that begins now and lasts 10 s. */
  async run(): Promise<DrillCaseEvidence> {
    const observation = await startDrillCaseRecording(this);
    this.now += 10_000;
    return observation.end(this.now);
  }
}

test.each([
  [["old", "old"], 0],
  [["old", "new", "new"], 2],
])(
  "given ingestion runs written by the workers %j, only those of the newest worker count as evidence that ingestion resumed",
  async (runWriters, expected) => {
    const sources = Object.assign(new Sources(), { runWriters });
    sources.ran("old", 90_000, 103_000);
    sources.ran("new", 105_000, 110_000);
    expect((await sources.run()).lastWorkerRuns).toBe(expected);
  },
);

test("an overlap of two workers between drill runs counts against the next run; one during a run is not carried over", async () => {
  const sources = new Sources();
  sources.between.end(sources.now);
  sources.ran("a", 90_000, 200_000);
  // Overlaps during the first run, long before the second, and during the second.
  for (const [instance, from] of [
    ["b", 105_000],
    ["c", 130_000],
    ["d", 185_000],
  ] as const)
    sources.ran(instance, from, from + 900);
  sources.now = 101_000;
  expect(await sources.run()).toMatchObject({ overlapBeforeMs: 0, workerOrders: [110_500] });
  sources.now = 180_000;
  expect((await sources.run()).overlapBeforeMs).toBe(1_000);
  sources.now = 195_000;
  expect((await sources.run()).overlapBeforeMs).toBe(0);
});

test("two workers overlapping during the first run's setup are counted, but an overlap from before the drill is not", async () => {
  const sources = new Sources();
  sources.ran("a", 90_000, 150_000);
  sources.ran("b", 95_000, 99_000);
  sources.ran("c", 103_000, 103_400);
  sources.between.end(sources.now);
  sources.now = 110_000;
  expect((await sources.run()).overlapBeforeMs).toBe(500);
});

test.each(["abandoned", "unreadable"])(
  "if a drill run's measurements are %s, an earlier period with two workers running is counted in the next run instead",
  async (how) => {
    const sources = new Sources();
    sources.between.end(sources.now);
    sources.ran("a", 90_000, 200_000);
    sources.ran("b", 105_000, 105_900);
    sources.now = 120_000;
    const observation = await startDrillCaseRecording(sources);
    sources.now = 130_000;
    if (how === "abandoned") await observation.abandon();
    else {
      sources.failing = true;
      await expect(observation.end(sources.now)).rejects.toThrow("no database");
      sources.failing = false;
    }
    sources.now = 180_000;
    expect((await sources.run()).overlapBeforeMs).toBe(1_000);
  },
);

test("malformed lines in a worker's heartbeat log abort the run, because they hide when the worker ran", async () => {
  const sources = new Sources();
  sources.record.append("server-1", "/alloc/a/alloc/data/ticks.gvfx-worker.a.log", "one\ntwo\n");
  await expect(sources.run()).rejects.toThrow(/2 in server-1:.*ticks\.gvfx-worker\.a\.log/);
});
