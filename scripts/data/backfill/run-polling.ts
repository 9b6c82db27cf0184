/**
 * Polls the app's ingestion runs in Convex, to wait for the ingest lock or to learn the outcome of a call whose
 * response was lost.
 */
import { ProblemError } from "../../../contracts/problem";
import { Duration } from "../../../contracts/units";
import type { IngestionRun, MarketDataReader } from "./market-data";
import { shouldWaitForWorkerPoll } from "./worker-turn";

/** Interval for polling an ingestion run's status. Each poll costs Convex one small query. */
const RUN_POLL_INTERVAL = Duration.seconds(2);
/**
 * Interval for polling the app's ingest lock. It is short, because the worker's scheduler can retake the lock within
 * seconds of releasing it.
 */
const LOCK_POLL_INTERVAL = Duration.ms(500);
/** Maximum tolerated clock skew between two machines. */
const MAX_CLOCK_SKEW = Duration.seconds(60);
/** Timeout for an ingest call's ingestion run to appear in Convex. It takes under a second, except under load. */
const RUN_START_TIMEOUT = Duration.seconds(30);

export interface IngestionRunPollingOptions {
  /** Time after which the app treats an unfinished ingestion run as timed out (INGESTION_RUN_TIMEOUT_MIN). */
  readonly runTimeout: Duration;
  /**
   * Interval at which the worker polls the exchange (BINGX_MARKET_DATA_INTERVAL_MIN). A backfill uses it to pause when
   * a poll is due.
   * @default the backfill never pauses for the worker
   */
  readonly workerInterval?: Duration;
  readonly wait: (time: Duration) => Promise<void>;
  /** Monotonic clock, in milliseconds. */
  readonly clock: () => number;
  /** Receives occasional status lines about what the command is waiting for. */
  readonly say: (line: string) => void;
}

type IngestOutcome =
  | { readonly outcome: "succeeded"; readonly run: IngestionRun }
  | { readonly outcome: "failed"; readonly run: IngestionRun }
  /** The run exceeded the app's run timeout, so its process is presumed dead. */
  | { readonly outcome: "abandoned"; readonly run: IngestionRun }
  /** No run appeared for the call, so nothing was ingested. */
  | { readonly outcome: "never-began" };

/** State recorded just before an ingest call, used to identify the run that the call starts. */
export interface StateBeforeIngestCall {
  /** Time just before the ingest call, in epoch milliseconds by Convex's clock. */
  readonly at: number;
  /** Ids of the ingestion runs that existed before the call. */
  readonly known: readonly string[];
}

/**
 * Finds the ingestion run that a call started: a manual run that did not exist before. The worker's scheduled runs are
 * ignored.
 */
export function findRunStartedByIngestCall(
  runs: readonly IngestionRun[],
  { at, known }: StateBeforeIngestCall,
): IngestionRun | undefined {
  return runs
    .filter(
      (run) => run.trigger === "manual" && !known.includes(run.id) && run.startedAt >= at - MAX_CLOCK_SKEW.milliseconds,
    )
    .at(-1);
}

/** Waits until the ingestion run that a call started has ended, and returns its outcome. */
export async function waitForIngestOutcome(
  data: MarketDataReader,
  call: StateBeforeIngestCall,
  { runTimeout, wait, clock, say }: IngestionRunPollingOptions,
): Promise<IngestOutcome> {
  const began = clock();
  let announced = false;
  for (;;) {
    const run = findRunStartedByIngestCall(await data.lockRuns(), call);
    if (run?.finished) return { outcome: run.status === "succeeded" ? "succeeded" : "failed", run };
    if (run && clock() - began >= runTimeout.milliseconds) return { outcome: "abandoned", run };
    if (!run && clock() - began >= RUN_START_TIMEOUT.milliseconds) return { outcome: "never-began" };
    if (run && !announced) say(`ingestion run ${run.id} is still running in the app; waiting for it to finish`);
    announced ||= run !== undefined;
    await wait(RUN_POLL_INTERVAL);
  }
}

/**
 * Waits until the ingestion run that holds the app's ingest lock ends, because the app skips ingest calls meanwhile. A
 * run older than the app's run timeout is ignored: the next ingest call takes over its lock. If the worker is about to
 * poll the exchange, also waits for that poll.
 * @param now returns the database's time. It must not block: the lock may be free for only a few seconds
 * @returns the recent runs once the lock is free, or undefined if another run has already taken it
 */
export async function waitForIngestLock(
  data: MarketDataReader,
  now: () => number,
  { runTimeout, workerInterval, wait, clock, say }: IngestionRunPollingOptions,
): Promise<readonly IngestionRun[] | undefined> {
  const began = clock();
  let awaited: string | undefined;
  let isYielding = false;
  for (;;) {
    const runs = await data.lockRuns();
    const running = runs.find((run) => !run.finished && now() - run.startedAt <= runTimeout.milliseconds);
    if (!running) {
      if (!workerInterval || !shouldWaitForWorkerPoll(runs, now(), workerInterval)) return runs;
      if (!isYielding)
        say(
          "pausing the backfill until the worker has polled the exchange, so that the trading agent's market data stays fresh",
        );
      isYielding = true;
      await wait(RUN_POLL_INTERVAL);
      continue;
    }
    if (awaited === undefined)
      say(`waiting for the app's own ingest to finish (run ${running.id}, ${running.trigger})`);
    else if (awaited !== running.id) return undefined;
    awaited = running.id;
    if (clock() - began > runTimeout.milliseconds)
      throw new ProblemError(
        "ingest-busy",
        { run: running.id },
        `the app's ingest has been busy for ${runTimeout} (run ${running.id}, ${running.trigger}), so no backfill could begin; ` +
          `look at GET /ops/ingestion/runs?source_type=bingx, and repeat this command: it continues where it stopped`,
      );
    await wait(LOCK_POLL_INTERVAL);
  }
}
