/** Finds out how an ingest ended whose answer did not arrive, from the app's own record in Convex. */
import { ProblemError } from "../../../contracts/problem";
import { Duration } from "../../../contracts/units";
import type { IngestionRun, MarketData } from "./market-data";

/** A look costs Convex one small query. */
const LOOK_EVERY = Duration.seconds(2);
/** After a cycle of the worker, the lock is free until the scheduler's next tick, which can be seconds away. */
const IDLE_LOOK_EVERY = Duration.ms(500);
/** Two machines' clocks may differ by this much. */
const CLOCKS_DIFFER = Duration.seconds(60);
/** The app begins its run within a second of the call; a busy app takes longer. */
const BEGINS_WITHIN = Duration.seconds(30);

export interface Waiting {
  /** Age at which the app treats a run as dead (INGESTION_RUN_TIMEOUT_MIN). */
  readonly runTimeout: Duration;
  readonly wait: (time: Duration) => Promise<void>;
  /** Milliseconds of a clock that only goes forward. */
  readonly clock: () => number;
  /** Receives a line now and then that says what the command waits for. */
  readonly say: (line: string) => void;
}

export type Fate =
  | { readonly outcome: "succeeded"; readonly run: IngestionRun }
  | { readonly outcome: "failed"; readonly run: IngestionRun }
  /** Older than the app's limit: the process that ran it is gone. */
  | { readonly outcome: "abandoned"; readonly run: IngestionRun }
  /** No such run appeared, so nothing was done. */
  | { readonly outcome: "never-began" };

/** A call that was made, or was about to be. */
export interface MadeCall {
  /** Milliseconds since 1970 by Convex's clock, just before it. */
  readonly at: number;
  /** Ids of the lock's runs that there were before it. */
  readonly known: readonly string[];
}

/** The run that the call began: a manual one that was not there before. The worker's own runs do not count. */
export function runOf(runs: readonly IngestionRun[], { at, known }: MadeCall): IngestionRun | undefined {
  return runs
    .filter(
      (run) => run.trigger === "manual" && !known.includes(run.id) && run.startedAt >= at - CLOCKS_DIFFER.milliseconds,
    )
    .at(-1);
}

/** Waits for the end of the run that a call began. */
export async function followCall(
  data: MarketData,
  call: MadeCall,
  { runTimeout, wait, clock, say }: Waiting,
): Promise<Fate> {
  const began = clock();
  let told = false;
  for (;;) {
    const run = runOf(await data.lockRuns(), call);
    if (run?.finished) return { outcome: run.status === "succeeded" ? "succeeded" : "failed", run };
    if (run && clock() - began >= runTimeout.milliseconds) return { outcome: "abandoned", run };
    if (!run && clock() - began >= BEGINS_WITHIN.milliseconds) return { outcome: "never-began" };
    if (run && !told) say(`its run ${run.id} is still running in the app; waiting for it to finish`);
    told ||= run !== undefined;
    await wait(LOOK_EVERY);
  }
}

/**
 * Waits for the end of the ingest that holds the app's lock: a call made meanwhile would do nothing.
 * A run older than the app's limit does not count, because the next ingest takes over its lock.
 * @param now the database's time. It must not block: the lock may be free for only a few seconds
 * @returns the lock's runs while it is free; undefined when the next ingest has already taken it
 */
export async function waitForLock(
  data: MarketData,
  now: () => number,
  { runTimeout, wait, clock, say }: Waiting,
): Promise<readonly IngestionRun[] | undefined> {
  const began = clock();
  let awaited: string | undefined;
  for (;;) {
    const runs = await data.lockRuns();
    const running = runs.find((run) => !run.finished && now() - run.startedAt <= runTimeout.milliseconds);
    if (!running) return runs;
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
    await wait(IDLE_LOOK_EVERY);
  }
}
