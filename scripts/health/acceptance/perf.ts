/**
 * Measures the app's latency relative to a recorded baseline, such as that of the legacy host. It compares ratios,
 * because absolute latency depends on the machine.
 */
import { join } from "node:path";
import { z } from "zod";
import { failedOutcome, inconclusiveOutcome, passedOutcome } from "../../command/outcome";
import { pluralize } from "../../command/format";
import { percentile } from "../../command/collections";
import type { AcceptanceFindings } from "./action";
import type { CheckResult, AcceptanceMeasurement } from "./result";

export interface LatencyTestWorkload {
  /** Unique id that matches the workload to its baseline entry. */
  readonly id: string;
  readonly title: string;
  /** Sends one request. @throws Error on an unexpected response */
  sendRequest(signal: AbortSignal): Promise<void>;
}

interface LoadTestSettings {
  /** Number of concurrent requests. */
  readonly concurrency: number;
  /** Number of measured requests per workload, after `concurrency` warm-up requests. */
  readonly iterations: number;
}

/**
 * Default load for `gvfx perf`. The concurrency matches the app's own performance scripts (scripts/perf). It sends 200
 * requests instead of their 20, enough for a 95th percentile.
 */
export const DEFAULT_LOAD_TEST_SETTINGS: LoadTestSettings = { concurrency: 5, iterations: 200 };

const workloadResultSchema = z.object({
  id: z.string(),
  p50: z.number().positive(),
  p95: z.number().positive(),
  perSecond: z.number().positive(),
  failed: z.number().int(),
});
/** One workload's results. `p50` and `p95` are in milliseconds. */
type WorkloadResult = z.output<typeof workloadResultSchema>;

export const latencyBaselineSchema = z.object({
  version: z.literal(1),
  environment: z.string(),
  side: z.enum(["legacy", "nomad"]),
  at: z.string(),
  shape: z.object({ concurrency: z.number(), iterations: z.number() }),
  workloads: z.array(workloadResultSchema),
});
export type LatencyBaseline = z.output<typeof latencyBaselineSchema>;

/** Measures the workloads one at a time, so that they do not affect each other. */
export async function measureWorkloadLatencies(
  workloads: readonly LatencyTestWorkload[],
  { concurrency, iterations }: LoadTestSettings,
  {
    now,
    signal,
    say,
  }: { readonly now: () => number; readonly signal: AbortSignal; readonly say: (line: string) => void },
): Promise<WorkloadResult[]> {
  const measured: WorkloadResult[] = [];
  for (const { id, title, sendRequest: once } of workloads) {
    say(`measuring: ${title}`);
    const took: number[] = [];
    let failed = 0;
    let left = iterations;
    const runClient = async (): Promise<void> => {
      // Each client's first request opens its connection, and is not counted.
      await once(signal).catch(() => undefined);
      while (left-- > 0) {
        signal.throwIfAborted();
        const began = now();
        await once(signal).then(
          () => took.push(now() - began),
          () => (failed += 1),
        );
      }
    };
    const began = now();
    await Promise.all(Array.from({ length: concurrency }, runClient));
    measured.push({
      id,
      p50: percentile(took, 50),
      p95: percentile(took, 95),
      perSecond: (took.length / Math.max(1, now() - began)) * 1_000,
      failed,
    });
  }
  return measured;
}

/**
 * Compares the measurements with a baseline, and returns the resulting checks and figures.
 * @param atMostRatio highest passing ratio of the 95th percentile to the baseline's
 */
export function compareWithBaseline(
  workloads: readonly LatencyTestWorkload[],
  measured: readonly WorkloadResult[],
  baseline: LatencyBaseline | undefined,
  atMostRatio: number,
  record: string,
): AcceptanceFindings {
  const checks: CheckResult[] = [];
  const figures: AcceptanceMeasurement[] = [];
  for (const { id, p50, p95, perSecond, failed } of measured) {
    const title = workloads.find((workload) => workload.id === id)?.title ?? id;
    const before = baseline?.workloads.find((workload) => workload.id === id);
    const ratio = before && p95 / before.p95;
    figures.push(
      { title: `${title}: median`, value: p50, unit: "ms" },
      { title: `${title}: 95th percentile`, value: p95, unit: "ms" },
      { title: `${title}: answered`, value: perSecond, unit: "a second" },
    );
    if (ratio !== undefined)
      figures.push({
        title: `${title}: 95th percentile, relative to the baseline`,
        value: ratio,
        unit: "ratio",
        atMost: atMostRatio,
      });
    const outcome = () => {
      if (failed > 0) return failedOutcome(`${pluralize(failed, "request")} failed`, "see why: gvfx smoke");
      if (ratio === undefined) return inconclusiveOutcome("no latency baseline was recorded for this request", record);
      if (before!.failed > 0)
        return inconclusiveOutcome(
          `${pluralize(before!.failed, "request")} failed when the baseline was recorded`,
          record,
        );
      return ratio <= atMostRatio
        ? passedOutcome(`${ratio.toFixed(2)} times the baseline's ${before!.p95.toFixed(1)} ms`)
        : failedOutcome(
            `${p95.toFixed(1)} ms is ${ratio.toFixed(2)} times the baseline's ${before!.p95.toFixed(1)} ms, and the limit is ${atMostRatio}`,
            "measure both again while nothing else runs; then check the job's resources",
          );
    };
    checks.push({ id, title, outcome: outcome() });
  }
  return { checks, figures };
}

export const perfBaselinePath = ({ name }: { readonly name: string }): string =>
  join(".gvfx", name, "perf-baseline.json");
