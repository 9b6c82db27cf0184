import fc from "../support/properties";
import {
  firstDisruptionTime,
  measureWorkerUptime,
  findWorkerOverlaps,
  findWorkerGaps,
  type RunObservations,
} from "../../lab/drills/analysis";
import {
  findGaps,
  longestInterval,
  findOverlaps,
  totalIntervalLength,
  clipIntervalsToWindow,
  type WorkerInstanceInterval,
} from "../../lab/drills/analysis-intervals";
import {
  parseHeartbeatTicks,
  groupTicksIntoIntervals,
  type WorkerHeartbeatTick,
} from "../../lab/drills/analysis-ticks";
import {
  WORKER_FREEZE_THRESHOLD_MS,
  MAX_TOLERATED_WORKER_STALL_MS,
  HEARTBEAT_TICK_MS,
  type WorkerJobVariant,
  type WorkerRunningInterval,
} from "../../lab/drills/result";

/** Ticks of one instance, every 100 ms, the last one included. */
const ticking = (instance: string, from: number, to: number): WorkerHeartbeatTick[] =>
  Array.from({ length: Math.floor((to - from) / HEARTBEAT_TICK_MS) + 1 }, (_, seq) => ({
    seq,
    at: from + seq * HEARTBEAT_TICK_MS,
    wall: 1_700_000_000_000 + from + seq * HEARTBEAT_TICK_MS,
    instance,
  }));
const ran = (
  instance: string,
  from: number,
  to: number,
  policy: WorkerJobVariant = "lease",
  node = "server-1",
): WorkerRunningInterval => ({
  policy,
  instance,
  node,
  from,
  to,
  ticks: Math.floor((to - from) / HEARTBEAT_TICK_MS) + 1,
});
const held = (instance: string, from: number, to: number): WorkerInstanceInterval => ({ instance, from, to });
const run = (stretches: readonly WorkerRunningInterval[], more: Partial<RunObservations> = {}): RunObservations => ({
  from: 0,
  to: 10_000,
  events: [],
  connections: [],
  stretches,
  ...more,
});

/** Brute-force reference that checks every millisecond instead of interval boundaries. */
const everyMs = (
  times: readonly WorkerInstanceInterval[],
  from: number,
  to: number,
): { readonly twoOrMore: number; readonly longestNone: number } => {
  let twoOrMore = 0;
  let none = 0;
  let longestNone = 0;
  for (let at = from; at < to; at += 1) {
    const now = new Set(times.filter((time) => time.from <= at && at < time.to).map(({ instance }) => instance));
    if (now.size > 1) twoOrMore += 1;
    none = now.size === 0 ? none + 1 : 0;
    longestNone = Math.max(longestNone, none);
  }
  return { twoOrMore, longestNone };
};

const someTimes = fc.array(
  fc
    .record({ instance: fc.constantFrom("a", "b", "c"), from: fc.nat(300), length: fc.nat(120) })
    .map(({ instance, from, length }) => held(instance, from, from + length)),
  { maxLength: 12 },
);

describe("worker heartbeat logs", () => {
  test("worker heartbeat ticks are parsed from the log, and a killed worker's partial last line is ignored even if it looks valid", () => {
    const { ticks, unreadable } = parseHeartbeatTicks(
      "1 1000 1700000000000 host-7-ab\n2 1100.25 1700000000100 host-7-ab\nrubbish\n\n3 12",
    );
    expect(ticks).toEqual([
      { seq: 1, at: 1000, wall: 1_700_000_000_000, instance: "host-7-ab" },
      { seq: 2, at: 1100.25, wall: 1_700_000_000_100, instance: "host-7-ab" },
    ]);
    expect(unreadable).toEqual(["rubbish", "3 12"]);
    expect(parseHeartbeatTicks("3 1200 1700000000200 host-7-a").ticks).toEqual([]);
  });

  test("heartbeat ticks are grouped into one running interval per worker, in any line order and regardless of the wall clock", () => {
    const ticks = [...ticking("b", 500, 900), ...ticking("a", 0, 400).reverse()].map((tick, index) => ({
      ...tick,
      wall: index % 2 ? 0 : 9e12,
    }));
    expect(groupTicksIntoIntervals("plain", "server-2", ticks)).toEqual([
      ran("a", 0, 400, "plain", "server-2"),
      ran("b", 500, 900, "plain", "server-2"),
    ]);
  });

  test("a silence of up to 500 ms between a worker's heartbeat ticks keeps one running interval, and a longer one splits it in two", () => {
    expect(
      groupTicksIntoIntervals("lease", "server-1", [
        ...ticking("a", 0, 400),
        ...ticking("a", 400 + WORKER_FREEZE_THRESHOLD_MS, 1_200),
      ]),
    ).toHaveLength(1);
    expect(
      groupTicksIntoIntervals("lease", "server-1", [
        ...ticking("a", 0, 400),
        ...ticking("a", 401 + WORKER_FREEZE_THRESHOLD_MS, 1_301),
      ]),
    ).toEqual([ran("a", 0, 400), ran("a", 901, 1_301)]);
  });

  test("a worker with a single heartbeat tick gets a running interval of one millisecond", () => {
    expect(groupTicksIntoIntervals("lease", "server-1", ticking("a", 700, 700))).toEqual([
      { ...ran("a", 700, 701), ticks: 1 },
    ]);
  });

  test("every heartbeat tick falls in exactly one running interval of its worker, and no interval contains a silence above 500 ms", () => {
    fc.assert(
      fc.property(fc.array(fc.record({ instance: fc.constantFrom("a", "b"), at: fc.nat(20_000) })), (times) => {
        const ticks = times.map((time, seq) => ({ ...time, seq, wall: 0 }));
        const stretches = groupTicksIntoIntervals("lease", "server-1", ticks);
        expect(stretches.reduce((sum, stretch) => sum + stretch.ticks, 0)).toBe(ticks.length);
        for (const { instance, from, to } of stretches) {
          const own = ticks
            .filter((tick) => tick.instance === instance && tick.at >= from && tick.at <= to)
            .map(({ at }) => at)
            .sort((a, b) => a - b);
          own.slice(1).forEach((at, index) => expect(at - own[index]).toBeLessThanOrEqual(WORKER_FREEZE_THRESHOLD_MS));
        }
      }),
    );
  });
});

describe("overlaps and gaps between workers' running intervals", () => {
  test("the total overlap and the longest gap match a brute-force check of every millisecond", () => {
    fc.assert(
      fc.property(someTimes, fc.nat(200), fc.nat(300), (times, from, length) => {
        const window = { from, to: from + length };
        const brute = everyMs(times, window.from, window.to);
        const gaps = findGaps(
          times.filter((time) => time.to > time.from),
          window,
        );
        expect(totalIntervalLength(findOverlaps(clipIntervalsToWindow(times, window)))).toBe(brute.twoOrMore);
        expect(longestInterval(gaps) ? totalIntervalLength([longestInterval(gaps)!]) : 0).toBe(brute.longestNone);
      }),
      { numRuns: 500 },
    );
  });

  test("overlaps are returned in time order, with adjacent ones merged, and each lists the workers involved", () => {
    fc.assert(
      fc.property(someTimes, (times) => {
        const found = findOverlaps(times);
        found.slice(1).forEach(({ from }, index) => expect(from).toBeGreaterThan(found[index].to));
        for (const { from, to, instances } of found) {
          const there = new Set(
            times
              .filter((time) => time.from < to && time.to > from && time.to > time.from)
              .map(({ instance }) => instance),
          );
          expect(instances.length).toBeGreaterThan(1);
          for (const instance of instances) expect(there).toContain(instance);
        }
      }),
    );
  });

  test("adjacent intervals have no overlap and no gap", () => {
    const times = [held("a", 0, 500), held("b", 500, 1_000)];
    expect(findOverlaps(times)).toEqual([]);
    expect(findGaps(times, { from: 0, to: 1_000 })).toEqual([]);
  });

  test("a worker does not overlap itself, and an overlap of three workers counts once", () => {
    expect(findOverlaps([held("a", 0, 500), held("a", 100, 600)])).toEqual([]);
    expect(findOverlaps([held("a", 0, 500), held("b", 100, 400), held("c", 200, 600)])).toEqual([
      { from: 100, to: 500, instances: ["a", "b", "c"] },
    ]);
  });
});

describe("worker uptime measured in a drill run", () => {
  test("two workers with sparse, interleaved heartbeats add to the overlap's upper bound, but not to the confirmed overlap", () => {
    const stretches = groupTicksIntoIntervals(
      "lease",
      "server-1",
      [0, 700, 1_400, 2_100].flatMap((at) => [...ticking("a", at, at), ...ticking("b", at + 350, at + 350)]),
    );
    expect(measureWorkerUptime("lease", run(stretches))).toMatchObject({ overlapMs: 0, overlapAtMostMs: 1_851 });
    // A worker that a case froze does not count as running meanwhile.
    const frozen = [ran("a", 0, 1_000), ran("a", 41_000, 41_000 + HEARTBEAT_TICK_MS), ran("b", 33_000, 40_000)];
    expect(measureWorkerUptime("lease", run(frozen, { to: 50_000 }))).toMatchObject({ overlapAtMostMs: 0 });
  });

  test("a takeover after a kill is measured as one gap and one start, without an overlap", () => {
    const measured = measureWorkerUptime(
      "lease",
      run([ran("a", -3_000, 2_000), ran("b", 6_500, 12_000)], {
        events: [{ at: 2_050, kind: "fault", what: "killed" }],
      }),
    );
    expect(measured).toEqual({
      overlapMs: 0,
      overlapAtMostMs: 0,
      connectionOverlapMs: 0,
      longestGapMs: 4_500,
      starts: 1,
      undisturbed: false,
      downForMs: 4_450,
    });
  });

  test("overlap is counted only within the run's time window, and its upper bound is one heartbeat interval longer", () => {
    const stretches = [ran("a", 0, 4_000), ran("b", 3_000, 12_000, "lease", "server-2")];
    expect(measureWorkerUptime("lease", run(stretches))).toMatchObject({
      overlapMs: 1_000,
      overlapAtMostMs: 1_000 + HEARTBEAT_TICK_MS,
      longestGapMs: 0,
      starts: 1,
      undisturbed: false,
      downForMs: 0,
    });
    expect(measureWorkerUptime("lease", run(stretches, { from: 3_500 }))).toMatchObject({ overlapMs: 500 });
    expect(findWorkerOverlaps("lease", run(stretches))).toEqual([{ from: 3_000, to: 4_000, instances: ["a", "b"] }]);
  });

  test("a single heartbeat from a second worker while the first one runs counts as an overlap", () => {
    const stretches = [
      ...groupTicksIntoIntervals("lease", "server-1", ticking("a", 0, 10_000)),
      ...groupTicksIntoIntervals("lease", "server-2", ticking("b", 5_050, 5_050)),
    ];
    expect(measureWorkerUptime("lease", run(stretches))).toMatchObject({ overlapMs: 1, overlapAtMostMs: 101 });
  });

  test("a handover faster than one heartbeat interval adds to the overlap's upper bound, but not to the confirmed overlap", () => {
    expect(measureWorkerUptime("lease", run([ran("a", 0, 5_000), ran("b", 5_040, 10_000)]))).toMatchObject({
      overlapMs: 0,
      overlapAtMostMs: 60,
      longestGapMs: 40,
    });
  });

  test("a frozen worker counts as not running: its pause is a gap, and another worker does not overlap it meanwhile", () => {
    const frozen = groupTicksIntoIntervals("lease", "server-1", [
      ...ticking("a", 0, 3_000),
      ...ticking("a", 8_000, 10_000),
    ]);
    expect(measureWorkerUptime("lease", run(frozen))).toMatchObject({
      longestGapMs: 5_000,
      starts: 0,
      undisturbed: false,
    });
    expect(measureWorkerUptime("lease", run([...frozen, ran("b", 4_000, 7_000)]))).toMatchObject({
      overlapMs: 0,
      longestGapMs: 1_000,
      starts: 1,
    });
    expect(measureWorkerUptime("lease", run([...frozen, ran("b", 4_000, 8_500)]))).toMatchObject({ overlapMs: 500 });
  });

  test("a worker that stalls briefly counts as undisturbed; one that stalls past the limit, or is replaced even at once, does not", () => {
    const paused = (ms: number): WorkerRunningInterval[] => [ran("a", 0, 4_000), ran("a", 4_000 + ms, 10_000)];
    expect(measureWorkerUptime("lease", run(paused(603)))).toMatchObject({
      undisturbed: true,
      longestGapMs: 603,
      starts: 0,
    });
    expect(measureWorkerUptime("lease", run(paused(MAX_TOLERATED_WORKER_STALL_MS + 1)))).toMatchObject({
      undisturbed: false,
    });
    expect(measureWorkerUptime("lease", run([ran("a", 0, 4_000), ran("b", 4_100, 10_000)]))).toMatchObject({
      undisturbed: false,
      starts: 1,
    });
  });

  test("a worker that runs throughout has no gap, even if the run starts and ends between two of its heartbeats", () => {
    const measured = measureWorkerUptime(
      "lease",
      run(groupTicksIntoIntervals("lease", "server-1", ticking("a", 60, 9_960))),
    );
    expect(measured).toEqual({
      overlapMs: 0,
      overlapAtMostMs: 0,
      connectionOverlapMs: 0,
      longestGapMs: 0,
      starts: 0,
      undisturbed: true,
      downForMs: 0,
    });
    expect(findWorkerGaps("lease", run([ran("a", 501, 10_000)]))).toEqual([{ from: 0, to: 501 }]);
  });

  test("if no worker is running at the end of the run, the downtime is null, meaning that it never ended", () => {
    expect(
      measureWorkerUptime(
        "lease",
        run([ran("a", 0, 5_000)], { events: [{ at: 4_900, kind: "fault", what: "killed" }] }),
      ),
    ).toMatchObject({ longestGapMs: 5_000, downForMs: null });
    expect(measureWorkerUptime("lease", run([]))).toMatchObject({
      longestGapMs: 10_000,
      downForMs: null,
      undisturbed: false,
    });
  });

  test("a silence of up to a second at the end of the run counts as a gap; a longer one means that the worker never came back", () => {
    expect(measureWorkerUptime("lease", run([ran("a", 0, 9_000)]))).toMatchObject({
      longestGapMs: 1_000,
      downForMs: 10_000,
    });
    expect(measureWorkerUptime("lease", run([ran("a", 0, 8_999)]))).toMatchObject({ downForMs: null });
  });

  test("downtime lasts until a worker keeps running; a short-lived one does not end it", () => {
    const measured = measureWorkerUptime(
      "lease",
      run([ran("a", 0, 2_000), ran("b", 3_000, 4_000), ran("c", 7_000, 10_000)], {
        events: [{ at: 1_900, kind: "fault", what: "killed" }],
      }),
    );
    expect(measured).toMatchObject({ longestGapMs: 3_000, downForMs: 5_100, starts: 2 });
  });

  test("a gap before the fault counts as a gap, but is not attributed to the fault", () => {
    expect(
      measureWorkerUptime(
        "lease",
        run([ran("a", 0, 1_000), ran("b", 2_000, 10_000)], { events: [{ at: 5_000, kind: "fault", what: "killed" }] }),
      ),
    ).toMatchObject({ longestGapMs: 1_000, downForMs: 0 });
  });

  test("the worker job with a lease and the comparison job without one are measured independently", () => {
    const both = run([ran("a", 0, 10_000), ran("b", 0, 10_000, "plain"), ran("c", 2_000, 3_000, "plain")]);
    expect(measureWorkerUptime("lease", both)).toMatchObject({ overlapMs: 0, starts: 0 });
    expect(measureWorkerUptime("plain", both)).toMatchObject({ overlapMs: 1_000, starts: 1 });
  });

  test("two workers' exchange connections overlap only while both carry traffic, so a silent one that was never closed does not count", () => {
    const cut = { policy: "lease", instance: "a", from: 0, heardAt: 3_000, closedAt: null } as const;
    const next = { policy: "lease", instance: "b", from: 4_000, heardAt: 10_000, closedAt: null } as const;
    expect(measureWorkerUptime("lease", run([], { connections: [cut, next] })).connectionOverlapMs).toBe(0);
    expect(
      measureWorkerUptime("lease", run([], { connections: [cut, { ...next, from: 2_500 }] })).connectionOverlapMs,
    ).toBe(500);
    expect(
      measureWorkerUptime("lease", run([], { connections: [cut, { ...next, instance: "a", from: 2_500 }] }))
        .connectionOverlapMs,
    ).toBe(0);
  });

  test("a run's first disruption is its earliest fault or operator action, not an earlier observation event", () => {
    expect(
      firstDisruptionTime(
        run([], {
          events: [
            { at: 10, kind: "seen", what: "calm" },
            { at: 300, kind: "heal", what: "x" },
            { at: 200, kind: "action", what: "x" },
            { at: 250, kind: "fault", what: "x" },
          ],
        }),
      ),
    ).toBe(200);
    expect(firstDisruptionTime(run([], { from: 5 }))).toBe(5);
  });
});
