/** A backfill beside a double of the app's scheduler, second by second. */
import { Duration } from "../../../contracts/units";
import type { IngestionRun } from "../../../scripts/data/backfill/market-data";
import { shouldWaitForWorkerPoll } from "../../../scripts/data/backfill/worker-turn";

function simulate({ callSeconds = 8, from = 30, yields = true, workerStopsAt = Infinity }) {
  const runs: IngestionRun[] = [];
  const polls: number[] = [];
  for (let second = 0, end = -60; second < 1_800; second++) {
    const isPoll = second % 60 === 0 && second - end >= 60 && second < workerStopsAt;
    const mayCall =
      second >= Math.max(from, end) && !(yields && shouldWaitForWorkerPoll(runs, second * 1_000, Duration.minutes(1)));
    if (!isPoll && !mayCall) continue;
    if (isPoll) polls.push(second);
    end = second + (isPoll ? 10 : callSeconds);
    runs.unshift({
      trigger: isPoll ? "schedule" : "manual",
      rows: 1,
      startedAt: second * 1_000,
      finishedAt: end * 1_000,
    } as IngestionRun);
  }
  const longestGap = Math.max(...polls.map((at, index) => (polls[index + 1] ?? 1_800) - at));
  return { longestGap, calls: runs.length - polls.length };
}

test.each([15, 50, 70, 115])("the worker misses no poll during a backfill that starts %i s after a poll", (from) => {
  const { longestGap, calls } = simulate({ from });
  expect(longestGap).toBe(120);
  expect(calls).toBeGreaterThan(60);
});

test("negative control: back-to-back backfill calls block the worker's polls", () => {
  expect(simulate({ yields: false }).longestGap).toBe(1_800);
});

test("slow backfill calls alternate with the worker's polls", () => {
  expect(simulate({ callSeconds: 200, from: 10 })).toEqual({ longestGap: 300, calls: 6 });
});

test("if the worker has stopped polling, the backfill pauses for its next poll only once and then continues at full speed", () => {
  expect(simulate({ workerStopsAt: 60 }).calls).toBeGreaterThan(190);
});
