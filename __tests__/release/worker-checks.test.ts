/** A release's checks of the worker, with doubles of Nomad's allocations and of the market data. */
import {
  checkWorkerStable,
  checkWorkerWrites,
  findWorkerStartTime,
  listChecksBlockedByIngestLock,
} from "../../scripts/release/worker-checks";
import { environment } from "../jobs/support/example-environment";

const MINUTE = 60_000;
const allocation = (JobVersion: number, ...types: string[]) =>
  ({
    JobVersion,
    DesiredStatus: "run",
    ClientStatus: "running",
    TaskStates: {
      worker: {
        State: "running",
        Events: types.map((Type, at) => ({ Type, Time: at * MINUTE * 1e6, Details: { exit_code: "1" } })),
      },
    },
  }) as never;
const CRASH = ["Started", "Terminated"];

test.each([
  ["a worker without any allocation", [], 0, "inconclusive"],
  ["a crash after the deploy", [allocation(2, ...CRASH, "Started")], 0, "fail"],
  ["a crash before the deploy", [allocation(2, ...CRASH, "Started")], 2 * MINUTE, "pass"],
  ["a crash of the replaced version", [allocation(1, ...CRASH), allocation(2, "Started")], 0, "pass"],
  ["a stop by Nomad", [allocation(2, "Started", "Killing", "Terminated")], 0, "pass"],
  ["one crash in the baseline", [allocation(2, ...CRASH, "Started")], undefined, "pass"],
  ["a crash loop in the baseline", [allocation(2, ...CRASH, ...CRASH)], undefined, "fail"],
])("the worker stability check gives the expected verdict for %s", (_, allocations, since, verdict) =>
  expect(checkWorkerStable(allocations, 5 * MINUTE, since).verdict).toBe(verdict),
);

test("the worker's start time is that of its latest start event", () =>
  expect([findWorkerStartTime([allocation(2, ...CRASH, "Started")]), findWorkerStartTime([])]).toEqual([
    2 * MINUTE,
    Infinity,
  ]));

test.each([
  ["every feed has a new row", "", undefined, true, "pass"],
  ["a feed has only the old worker's rows", "orderbook", undefined, true, "fail"],
  ["the REST cycle writes no trades", "trades", undefined, true, "fail"],
  ["trades wait for a REST cycle that is not due yet", "trades", undefined, false, "pass"],
  ["trades wait for the old worker's lock", "trades", 99, true, "inconclusive"],
  ["the REST cycle writes nothing", "open_interest", undefined, true, "fail"],
  ["the REST cycle hangs", "open_interest", 101, true, "fail"],
  ["the REST cycle is not due yet", "open_interest", undefined, false, "pass"],
  ["the old worker left its lock", "open_interest", 99, true, "inconclusive"],
  ["the stream is silent, whatever the lock", "ticker", 99, true, "fail"],
])(
  "the check that the new worker writes market data gives the expected verdict when %s",
  async (_, silent, lockedAt, polls, verdict) => {
    const data = {
      now: async () => 200,
      openTimes: async () => [101],
      times: async (feed: string, pair: string) => [feed === silent || pair === "QUIET" ? 99 : 101],
      lockRuns: async () => (lockedAt ? [{ startedAt: lockedAt, finished: false, trigger: "schedule" }] : []),
    } as never;
    const { maxSilence } = environment.coverage;
    const outcome = await checkWorkerWrites({ data, maxSilence, interval: "1m", pairs: ["QUIET", "BUSY"] }, 100, polls);
    expect([outcome.verdict, listChecksBlockedByIngestLock([{ outcome }]).includes("fresh")]).toEqual([
      verdict,
      verdict === "inconclusive",
    ]);
  },
);
