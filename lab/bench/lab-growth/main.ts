/** `npm run bench:growth`: samples a running lab, and prints how fast its data, WAL and memory grow. */
import { setTimeout as pause } from "node:timers/promises";
import { Command } from "commander";
import { Duration } from "../../../contracts/units";
import { loadEnvironment } from "../../../environments/load";
import { errorMessage } from "../../../scripts/command/format";
import { parseDuration } from "../../../scripts/command/options";
import { connect } from "../../../scripts/systems/connect";
import { createConvexAccess } from "../../../scripts/systems/convex/access";
import { ConvexInstance } from "../../../scripts/systems/convex/instance";
import { limitLabExchangeCandleHistory, waitForCandleBackfill } from "./catch-up";
import { sampleDiskAndMemoryUsage } from "./sampler";
import { appendSample, readSamples } from "./samples";
import { formatDiskAndMemoryGrowth, summarizeDiskAndMemoryGrowth } from "./summary";
import { requireLab } from "../../environments/require-lab";

interface GrowthOptions {
  readonly for: Duration;
  readonly every: Duration;
  readonly wait: boolean;
  readonly summarize?: string;
}

const say = (line: string): void => console.error(`${new Date().toISOString()} ${line}`);

/** Samples the lab. @returns the file of samples */
async function recordSamples({ for: duration, every, wait }: GrowthOptions): Promise<string> {
  const env = loadEnvironment(process.env.GVFX_ENV ?? "lab");
  requireLab(env);
  const convex = new ConvexInstance(createConvexAccess(connect(env, {}), "nomad"));
  // Take one sample now, so that a lab that cannot be measured fails before the long wait for the backfill.
  const { tasks } = await sampleDiskAndMemoryUsage(env, convex);
  if (wait && Object.entries(tasks).some(([task, { isDouble }]) => task.startsWith("worker") && isDouble))
    throw new Error(
      "the lab runs a test double of the worker, whose database writes differ from the real worker's.\n" +
        "Fix: GVFX_APP_SOURCE=CHECKOUT npm run lab, or measure the double with --no-wait",
    );
  await limitLabExchangeCandleHistory(env);
  if (wait) await waitForCandleBackfill(convex, say);

  const file = `.gvfx/lab/growth/${new Date().toISOString().replaceAll(":", "-")}.jsonl`;
  say(`sampling for ${duration}; for the figures so far: npm run bench:growth -- --summarize ${file}`);
  const end = Date.now() + duration.milliseconds;
  for (;;) {
    const began = Date.now();
    await sampleDiskAndMemoryUsage(env, convex).then(
      (sample) => appendSample(file, sample),
      (error: unknown) => say(`skipped a sample: ${errorMessage(error)}`),
    );
    if (began >= end) return file;
    await pause(Math.max(0, Math.min(began + every.milliseconds, end) - Date.now()));
  }
}

new Command("npm run bench:growth --")
  .description("measure the hourly growth of a running lab's databases, WAL, object store and memory")
  .option("--for <duration>", "how long to sample", parseDuration, Duration.hours(2))
  .option("--every <duration>", "time between samples", parseDuration, Duration.minutes(1))
  .option("--no-wait", "do not wait for the end of the worker's initial backfill")
  .option("--summarize <file>", "print the figures of an earlier or interrupted run")
  .action(async (options: GrowthOptions) => {
    const file = options.summarize ?? (await recordSamples(options));
    console.log(formatDiskAndMemoryGrowth(summarizeDiskAndMemoryGrowth(readSamples(file))));
  })
  .parseAsync()
  .catch((error: unknown) => {
    console.error(errorMessage(error));
    process.exitCode = 1;
  });
