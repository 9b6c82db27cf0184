/** Waits for the app's worker to finish its initial backfill of candles. */
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import type { Environment } from "../../../environments/schema";
import { errorMessage } from "../../../scripts/command/format";
import { pollUntil } from "../../../scripts/command/poll";
import type { ConvexInstance } from "../../../scripts/systems/convex/instance";
import { request } from "../../../scripts/systems/http";
import { findPublishedPortAddress, listLabMachines } from "../../systems/machines";
import { requireLab } from "../../environments/require-lab";

/** The app's page size for candles. An ingestion run that writes fewer rows in total was not a backfill. */
const CANDLES_PER_PAGE = 500;
const TIMEOUT = Duration.hours(1);
const POLL_INTERVAL = Duration.seconds(20);

const runsSchema = z.object({ data: z.array(z.object({ status: z.string(), new_count: z.number() })) });
type CandleRun = z.infer<typeof runsSchema>["data"][number];

/**
 * Returns whether the two newest finished candle ingestion runs succeeded without backfilling.
 * @param runs newest first
 */
export function hasFinishedCandleBackfill(runs: readonly CandleRun[]): boolean {
  const newest = runs.filter(({ status }) => status !== "running").slice(0, 2);
  return newest.length === 2 && newest.every((run) => run.status === "succeeded" && run.new_count < CANDLES_PER_PAGE);
}

/**
 * Limits the candle history that the exchange's test double serves to `coverage.history`. Backfilling its full history
 * would take the worker more than ten hours.
 */
export async function limitLabExchangeCandleHistory(env: Environment): Promise<void> {
  const lab = requireLab(env);
  const exchange = listLabMachines(env, lab).find(({ name }) => name === "exchange")!;
  const from = Date.now() - env.coverage.history.milliseconds;
  const url = `http://${findPublishedPortAddress(exchange, lab.exchange.port)}/lab/candle-history?from=${from}`;
  const { status } = await request(url, { method: "PUT" });
  if (status !== 200)
    throw new Error(`the mock exchange returned HTTP ${status}, so its image is outdated.\nFix: npm run lab`);
}

/** @throws Error if the worker has not caught up within an hour */
export async function waitForCandleBackfill(convex: ConvexInstance, say: (line: string) => void): Promise<void> {
  const poll = async (): Promise<boolean> => {
    const args = { source_type: "bingx", source_id: null, feed: "candles", page_size: 3 };
    const { data } = runsSchema.parse(await convex.call("query", "ingestion_runs:list", args));
    say(`newest candle runs: ${data.map((run) => `${run.status} (${run.new_count} rows)`).join(", ") || "none"}`);
    return hasFinishedCandleBackfill(data);
  };
  // The backfill can overload Convex, so a failed query does not end the wait.
  const tryPoll = () => poll().catch((error: unknown) => say(errorMessage(error)));
  if (!(await pollUntil(tryPoll, Boolean, { ms: TIMEOUT.milliseconds, everyMs: POLL_INTERVAL.milliseconds })))
    throw new Error(
      `the worker has not caught up after ${TIMEOUT}, so the rates would include its backfill.\n` +
        "Fix: check its log (npm run gvfx -- lab logs gvfx-worker), or measure anyway with --no-wait",
    );
}
