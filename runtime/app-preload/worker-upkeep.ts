/** Work that the platform adds to the worker's process, where it runs under the lease and shares the database pool. */
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { DEFAULT_CANDLE_INTERVALS } from "../../contracts/candle-interval";
import { describeError } from "../shared/errors";
import { CandleRepair, type CandleFunctions } from "./candle-repair";
import { pollWhenDue } from "./due-polls";

interface AppFunctions extends CandleFunctions {
  runBingxMarketDataIngest(options: { trigger: string }): Promise<unknown[]>;
}

const START_PAUSE_MS = 3_000;
const FIRST_REPAIR_PAUSE_MS = 30_000;
const REPAIR_PAUSE_MS = 240_000;
/** The operator is alerted once no repair has succeeded for this long. */
const REPAIR_DEADLINE_MS = 900_000;

const pause = (ms: number): Promise<void> => sleep(ms, undefined, { ref: false });
const readList = (key: string): string[] | undefined => process.env[key]?.split(",");

async function importAppFunctions(entry: string): Promise<AppFunctions> {
  const load = (path: string): Promise<AppFunctions> => import(join(dirname(entry), "..", path));
  return { ...(await load("db/repositories/bingx_market_data")), ...(await load("services/bingx_market_data_ingest")) };
}

/**
 * @param entry Path of the app's src/jobs/worker.ts.
 * @param report Receives the candle repair's problem, or undefined once it works.
 */
export async function runWorkerUpkeep(entry: string, report: (problem: string | undefined) => void): Promise<never> {
  let failure = "it has not finished";
  const deadline = setTimeout(
    () =>
      report(
        `Closed candles were not fetched again for 15 minutes, so some may be truncated (${failure}). ` +
          "Fix: see docs/guides/backfill.md, Candle repair",
      ),
    REPAIR_DEADLINE_MS,
  ).unref();

  await pause(START_PAUSE_MS);
  void pollWhenDue(
    async () => (await importAppFunctions(entry)).runBingxMarketDataIngest({ trigger: "schedule" }),
    Number(process.env.BINGX_MARKET_DATA_INTERVAL_MIN ?? 1) * 60_000,
    pause,
  );
  await pause(FIRST_REPAIR_PAUSE_MS);

  const series = (readList("BINGX_MARKET_DATA_INTERVALS") ?? DEFAULT_CANDLE_INTERVALS).flatMap((interval) =>
    (readList("BINGX_MARKET_DATA_PAIRS") ?? []).map((pair) => ({ pair, interval })),
  );
  const repair = new CandleRepair(series, Date.now, pause);
  for (; ; await pause(REPAIR_PAUSE_MS)) {
    try {
      await repair.run(await importAppFunctions(entry));
      console.log("gvfx: candle repair finished");
      deadline.refresh();
      report(undefined);
    } catch (error) {
      failure = describeError(error);
      console.error(`gvfx: candle repair failed: ${failure}`);
    }
  }
}
