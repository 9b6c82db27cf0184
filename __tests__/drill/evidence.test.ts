/** Parsing a drill's evidence: ticks, connections, orders, ingestion runs, logs and clocks. */
import { selectWorkerConnections, countOrders, listOrderTimesOfWorkersWithLease } from "../../lab/drills/exchange";
import { DrillClock } from "../../lab/drills/clock";
import { countDuplicateIngestionRuns } from "../../lab/drills/database";
import { findMainProcessId } from "../../lab/drills/lab-faults";
import { parseLeaseStateTransitions } from "../../lab/drills/phases";
import type { WorkerRunningInterval } from "../../lab/drills/result";
import { findWorkerVariantByHeartbeatFile, WorkerHeartbeatStore } from "../../lab/drills/tick-record";
import { heartbeatLogFileName } from "../../lab/doubles/backend/jobs/tick-log";

describe("worker heartbeat logs", () => {
  const path = (job: string, instance: string) =>
    `/var/lib/nomad/alloc/a-1/alloc/data/${heartbeatLogFileName(job, instance)}`;
  const lines = (instance: string, from: number, to: number) =>
    Array.from(
      { length: (to - from) / 100 + 1 },
      (_, i) => `${i} ${(from + i * 100).toFixed(3)} ${1_700_000_000_000 + i} ${instance}\n`,
    ).join("");

  test("a heartbeat log's file name tells whether it belongs to the leased worker job, the lease-free comparison job or neither", () => {
    expect(findWorkerVariantByHeartbeatFile(path("gvfx-worker", "host/7/ab12"))).toBe("lease");
    expect(findWorkerVariantByHeartbeatFile(path("gvfx-worker-plain", "host/7/ab12"))).toBe("plain");
    expect(findWorkerVariantByHeartbeatFile(path("gvfx-api", "host/7/ab12"))).toBeUndefined();
    expect(findWorkerVariantByHeartbeatFile(path("", "host/7/ab12"))).toBeUndefined();
  });

  test("heartbeat logs yield both worker jobs' running intervals, with their nodes and in time order, and who is running at a given time", () => {
    const record = new WorkerHeartbeatStore();
    record.append("server-1", path("gvfx-worker", "a/1/x"), lines("a/1/x", 1_000, 5_000));
    record.append("server-2", path("gvfx-worker", "b/1/x"), lines("b/1/x", 35_000, 36_000));
    record.append("server-2", path("gvfx-worker", "b/1/x"), lines("b/1/x", 36_100, 40_000));
    record.append("server-1", path("gvfx-worker-plain", "c/1/x"), lines("c/1/x", 1_000, 40_000));
    record.append("server-1", path("gvfx-api", "d/1/x"), lines("d/1/x", 1_000, 40_000));
    expect(
      record.stretches(0, 50_000).map(({ policy, instance, node, from, to }) => [policy, instance, node, from, to]),
    ).toEqual([
      ["lease", "a/1/x", "server-1", 1_000, 5_000],
      ["plain", "c/1/x", "server-1", 1_000, 40_000],
      ["lease", "b/1/x", "server-2", 35_000, 40_000],
    ]);
    expect(record.stretches(10_000, 30_000).map(({ instance }) => instance)).toEqual(["c/1/x"]);
    expect(record.running("lease", 40_900)).toEqual([{ policy: "lease", instance: "b/1/x", node: "server-2" }]);
    expect(record.running("lease", 41_001)).toEqual([]);
    // The offset comes from the newest tick in all files.
    expect([record.wallClockOffset("lease"), new WorkerHeartbeatStore().wallClockOffset("lease")]).toEqual([
      1_700_000_000_000 + 39 - 40_000,
      undefined,
    ]);
    record.discardBefore(6_000);
    expect(record.stretches(0, 50_000).map(({ instance, from }) => [instance, from])).toEqual([
      ["c/1/x", 6_000],
      ["b/1/x", 35_000],
    ]);
  });
});

describe("malformed lines in a heartbeat tick file", () => {
  const file = "/var/lib/nomad/alloc/a-1/alloc/data/ticks.gvfx-worker.host_7_ab.log";
  const tick = "1 1000.000 1700000000000 host/7/ab\n";

  test("one malformed line per file is tolerated; a further one raises an error once, naming the file and the line's content", () => {
    const record = new WorkerHeartbeatStore();
    record.append("server-1", file, `00.000 1700000000000 host/7/ab\n${tick}`);
    record.append("server-2", file, `half a\n${tick}`);
    record.checkReadable();
    record.append("server-2", file, `${tick}\u0000\u0000 nonsense\n`);
    // The file's ticks are discarded, but its malformed lines must still be reported.
    record.discardBefore(50_000);
    expect(() => record.checkReadable()).toThrow(
      /: 2 in server-2:.*ticks\.gvfx-worker\.host_7_ab\.log, .*".* nonsense"/,
    );
    record.checkReadable();
    record.append("server-2", file, "more\n");
    expect(() => record.checkReadable()).toThrow(/3 in server-2/);
  });
});

describe("connections and orders recorded by the lab's fake exchange", () => {
  test("only connections from the drill's two worker jobs are kept, and other clients' are ignored", () => {
    const at = { openedAt: 1, heardAt: 2, closedAt: null };
    expect(
      selectWorkerConnections([
        { instance: "a", job: "gvfx-worker", ...at },
        { instance: "b", job: "gvfx-worker-plain", ...at },
        { instance: "l", job: "", ...at },
        at,
      ]),
    ).toEqual([
      { policy: "lease", instance: "a", from: 1, heardAt: 2, closedAt: null },
      { policy: "plain", instance: "b", from: 1, heardAt: 2, closedAt: null },
    ]);
  });

  const stretch = (
    policy: WorkerRunningInterval["policy"],
    instance: string,
    from: number,
    to: number,
  ): WorkerRunningInterval => ({
    policy,
    instance,
    node: "n",
    from,
    to,
    ticks: 1,
  });
  const stretches = [
    stretch("lease", "old", 0, 1_000),
    stretch("lease", "old", 61_000, 61_100),
    stretch("lease", "new", 33_000, 70_000),
    stretch("plain", "p1", 0, 70_000),
    stretch("plain", "p2", 20_000, 70_000),
  ];
  const order = (clientOrderId: string, at: number, agent: string | null = null) => ({ clientOrderId, at, agent });
  const window = { from: 500, to: 70_000 };

  test("duplicate orders count only within the case's time window, and those of the lease-free comparison job are counted separately", () => {
    const orders = [
      order("gvfx-rl-1", 600),
      order("gvfx-rl-1", 700),
      order("gvfx-rl-0", 100),
      order("worker-gvfx-worker-7", 900, "old"),
      order("worker-gvfx-worker-plain-30", 30_000, "p1"),
      order("worker-gvfx-worker-plain-30", 30_001, "p2"),
    ];
    const duplicates = [
      { clientOrderId: "gvfx-rl-1", count: 2 },
      { clientOrderId: "gvfx-rl-0", count: 2 },
      { clientOrderId: "worker-gvfx-worker-plain-30", count: 2 },
    ];
    expect(countOrders({ orders, duplicates }, stretches, window, 0)).toEqual({
      orders: 1,
      ordersSent: 3,
      ordersInOverlap: 0,
      plainOrders: 1,
    });
    expect(countOrders({ orders, duplicates }, stretches, window, 2).orders).toBe(3);
  });

  test("an order that the old worker sends after its successor has started counts as sent during an overlap; the successor's orders do not", () => {
    const orders = [
      order("worker-gvfx-worker-32", 32_900, "old"),
      order("worker-gvfx-worker-33", 33_000, "new"),
      order("worker-gvfx-worker-61", 61_050, "old"),
      order("worker-gvfx-worker-62", 62_000, "new"),
      order("worker-gvfx-worker-plain-40", 40_000, "p1"),
    ];
    expect(countOrders({ orders, duplicates: [] }, stretches, window, 0).ordersInOverlap).toBe(1);
    expect(listOrderTimesOfWorkersWithLease({ orders }, { from: 32_950, to: 61_050 })).toEqual([33_000, 61_050]);
  });
});

test("overlapping data ingestion runs count as duplicates only if they belong to the workers of the current drill case", () => {
  const at = (seconds: number) => new Date(Date.UTC(2026, 0, 1) + seconds * 1_000).toISOString();
  const run = (instance: string, from: number, to: number, source_id: string | null = null) => ({
    source_type: "bingx",
    source_id,
    feed: "ticker",
    instance,
    status: "succeeded",
    started_at: at(from),
    finished_at: at(to),
  });
  const runs = [
    run("a", 0, 10),
    run("b", 5, 15),
    run("earlier", 3_600, 3_610),
    run("earlier", 3_605, 3_612),
    run("a", 12, 14, "manual"),
  ];
  expect(countDuplicateIngestionRuns(runs, new Set(["a", "b"]))).toBe(1);
  expect(countDuplicateIngestionRuns(runs, new Set(["a"]))).toBe(0);
});

describe("parsing the lease wrapper's log", () => {
  const text = [
    '{"at":"2026-01-01T00:00:01.000Z","level":"info","event":"started","message":"worker lease 1"}',
    '{"at":"2026-01-01T00:00:02.000Z","level":"info","event":"phase","message":"standby -> acquiring","from":"standby","to":"acquiring","reason":null}',
    "2026-01-01T00:00:02.500Z worker double: version 1",
    '{"at":"2026-01-01T00:00:09.000Z","level":"warning","event":"phase","message":"active -> draining","from":"active","to":"draining","reason":"no renewal for 8000 ms"}',
    '{"at":"2026-01-01T00:00:09',
  ].join("\n");
  const wrapper = { node: "server-1", allocation: "aaaaaaaa-bbbb", text, whole: true };
  const onClock = (wall: number) => wall - Date.UTC(2026, 0, 1);

  test("lease phase changes are converted to the workers' clock; the worker's own output and a partial line are skipped", () => {
    expect(parseLeaseStateTransitions(wrapper, onClock)).toEqual([
      { at: 1_000, node: "server-1", allocation: "aaaaaaaa", phase: "standby", reason: "starting" },
      { at: 2_000, node: "server-1", allocation: "aaaaaaaa", phase: "acquiring", reason: null },
      { at: 9_000, node: "server-1", allocation: "aaaaaaaa", phase: "draining", reason: "no renewal for 8000 ms" },
    ]);
  });

  test("the initial standby phase is not inferred when only the end of the log is available", () =>
    expect(parseLeaseStateTransitions({ ...wrapper, whole: false }, onClock)[0].phase).toBe("acquiring"));
});

describe("the process that the drill kills in a worker's container", () => {
  const INIT = "  100 /sbin/docker-init -- bun /local/worker-lease.mjs /local/lease.json -- bun run src/jobs/worker.ts";
  const WRAPPER = "  120 bun /local/worker-lease.mjs /local/lease.json -- bun run src/jobs/worker.ts";
  const WORKER = "  140 bun run src/jobs/worker.ts";
  test("is the lease wrapper if there is one, otherwise the worker, and never the init process", () => {
    expect(findMainProcessId(["PID COMMAND", INIT, WRAPPER, WORKER])).toBe("120");
    expect(findMainProcessId(["PID COMMAND", "  100 /sbin/docker-init -- bun run src/jobs/worker.ts", WORKER])).toBe(
      "140",
    );
    expect(findMainProcessId(["PID COMMAND", INIT])).toBeUndefined();
  });
});

describe("the drill's clock", () => {
  test("the drill uses the local monotonic clock if the workers share its kernel, and otherwise estimates their clock from the least delayed sample", () => {
    let here = 5_000;
    const clock = new DrillClock(() => here);
    clock.setSameKernel(false);
    clock.sample(905_000 - 40);
    clock.sample(905_000 - 3);
    clock.sample(905_000 - 25);
    expect(clock.now()).toBe(904_997);
    clock.setSameKernel(true);
    here = 6_000;
    expect(clock.now()).toBe(6_000);
  });

  test("converts between its monotonic time and wall-clock time", () => {
    const clock = new DrillClock(
      () => 5_000,
      () => 1_700_000_000_000,
    );
    clock.setSameKernel(true);
    expect(clock.fromWall(1_700_000_000_000)).toBe(5_000);
    expect(clock.fromWall(1_700_000_000_000 - 250)).toBe(4_750);
    expect(clock.toWall(5_100)).toBe(1_700_000_000_100);
  });
});
