import { expectTranscript, type Said } from "../../command/support/transcript";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { acceptanceCommands } from "../../../scripts/health/acceptance/command";
import {
  compareWithBaseline,
  measureWorkloadLatencies,
  type LatencyBaseline,
  type LatencyTestWorkload,
} from "../../../scripts/health/acceptance/perf";
import { overallVerdict } from "../../../scripts/health/acceptance/result";
import { percentile } from "../../../scripts/command/collections";
import { saidBy } from "./support/outcome-matchers";

const signal = new AbortController().signal;

/** Returns a workload whose requests advance a fake clock by `ms`. */
function workload(id: string, ms: () => number, clock: { time: number }): LatencyTestWorkload {
  return { id, title: id, sendRequest: () => Promise.resolve(void (clock.time += ms())) };
}
const baseline = (p95: number): LatencyBaseline => ({
  version: 1,
  environment: "production",
  side: "legacy",
  at: "2026-01-01T12:00:00.000Z",
  shape: { concurrency: 1, iterations: 20 },
  workloads: [{ id: "read", p50: p95 / 2, p95, perSecond: 10, failed: 0 }],
});

test("percentiles use the nearest rank: the 95th of 20 samples is the 19th", () => {
  const twenty = Array.from({ length: 20 }, (_, index) => index + 1);
  expect([percentile(twenty, 50), percentile(twenty, 95), percentile([7], 95), percentile([], 95)]).toEqual([
    10, 19, 7, 0,
  ]);
});

test("median, 95th percentile and rate exclude each client's first request; failures are counted but not timed", async () => {
  const clock = { time: 0 };
  let number = 0;
  // 500 ms for the connection, then 10 ms, and one of twenty 100 ms.
  const slow = workload("read", () => [500][number++] ?? (number === 11 ? 100 : 10), clock);
  expect(
    await measureWorkloadLatencies(
      [slow],
      { concurrency: 1, iterations: 20 },
      { now: () => clock.time, signal, say: () => undefined },
    ),
  ).toEqual([{ id: "read", p50: 10, p95: 10, perSecond: expect.closeTo(20_000 / 790, 1), failed: 0 }]);
  const failing: LatencyTestWorkload = {
    id: "read",
    title: "read",
    sendRequest: () => Promise.reject(new Error("500")),
  };
  expect(
    await measureWorkloadLatencies(
      [failing],
      { concurrency: 2, iterations: 6 },
      { now: () => 0, signal, say: () => undefined },
    ),
  ).toMatchObject([{ failed: 6, p95: 0 }]);
});

describe("latency compared with a baseline", () => {
  const measured = [{ id: "read", p50: 10, p95: 30, perSecond: 50, failed: 0 }];
  const requested = [workload("read", () => 0, { time: 0 })];

  test("passes at exactly the allowed ratio; a slower result fails with both numbers", () => {
    expect(overallVerdict(compareWithBaseline(requested, measured, baseline(20), 1.5, "record one").checks)).toBe(
      "pass",
    );
    const slower = compareWithBaseline(requested, measured, baseline(19.9), 1.5, "record one");
    expect(slower.checks[0].outcome).toMatchObject({
      verdict: "fail",
      detail: expect.stringMatching(/30\.0 ms.*1\.51.*19\.9 ms.*1\.5/),
    });
    expect(slower.figures!.at(-1)).toMatchObject({ unit: "ratio", atMost: 1.5 });
  });

  test("is inconclusive without a baseline, and fails if requests failed", () => {
    expect(compareWithBaseline(requested, measured, undefined, 1.5, "record one").checks[0].outcome).toMatchObject({
      verdict: "inconclusive",
      fix: "record one",
    });
    expect(
      compareWithBaseline(requested, [{ ...measured[0], failed: 7 }], baseline(100), 1.5, "record one").checks[0]
        .outcome,
    ).toMatchObject({ verdict: "fail", detail: expect.stringContaining("7 ") });
  });
});

test("perf records a latency baseline on the legacy deployment, keeps it from Nomad's, compares the Nomad deployment with it, and refuses an invalid baseline file", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-perf-"));
  const file = join(folder, "perf-baseline.json");
  const perf = (...args: string[]) =>
    saidBy(acceptanceCommands, ["perf", ...args], {
      workloads: () =>
        Promise.resolve([
          { id: "read", title: "read", sendRequest: () => new Promise((resolve) => setTimeout(resolve, 1)) },
        ]),
      baseline: () => file,
    });
  const scene = (title: string, said: Said) =>
    expectTranscript(
      "perf",
      [],
      said,
      [
        [folder, "‹folder›"],
        [/\b(?!1000\.0 ms|0\.0 ms)\d+\.\d+(?= (ms|times|a second|ratio)\b)/g, "‹n›"],
      ],
      title,
    );
  try {
    scene("no baseline", await perf());
    expect(await perf("--side", "legacy", "--record")).toMatchObject({ status: 0 });
    expect(JSON.parse(readFileSync(file, "utf8"))).toMatchObject({ side: "legacy", workloads: [{ id: "read" }] });
    const legacy = readFileSync(file, "utf8");
    expect(await perf("--record")).toMatchObject({ status: 1, errorOutput: expect.stringContaining("--side legacy") });
    expect(readFileSync(file, "utf8")).toBe(legacy);
    expect(await perf("--side", "legacy", "--record")).toMatchObject({ status: 0 });
    writeFileSync(file, JSON.stringify(baseline(1_000)));
    scene("", await perf());
    writeFileSync(file, JSON.stringify(baseline(0.001)));
    scene("slower", await perf());
    writeFileSync(file, "{}");
    scene("a file that is no baseline", await perf());
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("perf does not record a latency baseline that has failed requests, and a comparison with one is inconclusive", async () => {
  const folder = mkdtempSync(join(tmpdir(), "gvfx-perf-"));
  const file = join(folder, "perf-baseline.json");
  const requested = [{ id: "read", title: "read", sendRequest: () => Promise.reject(new Error("timed out")) }];
  try {
    writeFileSync(file, "the last good one");
    const io = { workloads: async () => requested, baseline: () => file };
    const { status } = await saidBy(acceptanceCommands, ["perf", "--record"], io);
    expect([status, readFileSync(file, "utf8")]).toEqual([1, "the last good one"]);
  } finally {
    rmSync(folder, { recursive: true });
  }
  const { workloads } = baseline(14_000);
  const failing = { ...baseline(14_000), workloads: [{ ...workloads[0], failed: 199 }] };
  expect(overallVerdict(compareWithBaseline(requested, workloads, failing, 1.5, "record one").checks)).toBe(
    "inconclusive",
  );
});
