/**
 * Calls the app's ingest endpoint for one pair, determines the outcome, and checks that it wrote to the expected
 * database.
 */
import { ProblemError } from "../../../contracts/problem";
import { Duration } from "../../../contracts/units";
import type { IngestionClient, IngestResult, IngestRequest } from "../../systems/app/ingestion";
import {
  waitForIngestOutcome,
  findRunStartedByIngestCall,
  waitForIngestLock,
  type StateBeforeIngestCall,
  type IngestionRunPollingOptions,
} from "./run-polling";
import type { BackfillJournal, PairBackfillOutcome } from "./journal";
import type { MarketDataReader } from "./market-data";

/**
 * Minimum number of attempts to get the app's ingest lock. A pair's backfill gives up only after this many attempts,
 * and only once the app's timeout for ingestion runs has also elapsed.
 */
const MIN_ATTEMPTS = 21;
/**
 * Maximum delay between ingest attempts. The delay grows by a second per attempt, because the app writes an audit log
 * entry for every call that it skips while its ingest lock is held.
 */
const MAX_RETRY_SECONDS = 15;

export interface BackfillClients {
  readonly api: IngestionClient;
  readonly data: MarketDataReader;
  readonly journal: BackfillJournal;
}

/** Thrown when the app's API wrote to a different database from the one that this command reads. */
export class DatabaseMismatchError extends Error {
  constructor(api: string, convex: string) {
    super(
      `the API at ${api} ran the ingestion, but Convex at ${convex} has no record of it: that API uses another Convex instance.\n` +
        `Fix: if the data has been moved to Nomad, use --side nomad; if you already used it, update the gateway: gvfx deploy app`,
    );
    this.name = "DatabaseMismatchError";
  }
}

/** An ingest call that failed or was refused. */
interface CallFailure {
  readonly outcome: Extract<PairBackfillOutcome, "failed" | "refused">;
  readonly note: string;
}

type IngestCallResult = { readonly rows: number; readonly writtenAs?: string } | CallFailure;

/**
 * Makes one ingest call as soon as the app's ingest lock is free, and waits for its outcome.
 *
 * Pausing the app's scheduled ingestion would not free the lock, because the worker takes it before checking for a
 * pause. A pause also erases the feed's configuration, never expires, and stops market data that trading needs.
 * @param number position of this call among the pair's calls, starting at 1
 * @throws DatabaseMismatchError, an AbortError, or Error if every further call would fail in the same way
 */
export async function ingestWhenLockIsFree(
  call: IngestRequest,
  number: number,
  sources: BackfillClients,
  waiting: IngestionRunPollingOptions,
  signal?: AbortSignal,
): Promise<IngestCallResult> {
  // Read the database's clock before waiting for the ingest lock. With Postgres, the read opens an SSH connection; done
  // later, it would give the worker time to retake the lock.
  const clockOffset = (await sources.data.now()) - Date.now();
  const now = (): number => Date.now() + clockOffset;
  const began = waiting.clock();
  for (let attempt = 1; ; attempt++) {
    signal?.throwIfAborted();
    const runs = await waitForIngestLock(sources.data, now, waiting);
    if (runs) {
      const made: StateBeforeIngestCall = { at: now(), known: runs.map(({ id }) => id) };
      const result = await sendIngestCall(call, number, made, sources, waiting, signal);
      if (result !== "skipped") return result;
    }
    if (attempt >= MIN_ATTEMPTS && waiting.clock() - began > waiting.runTimeout.milliseconds)
      return {
        outcome: "failed",
        note:
          `the app was busy with another ingest at each of ${attempt} attempts, for more than ${waiting.runTimeout}. ` +
          `Fix: find that ingest with GET /ops/ingestion/runs?source_type=bingx, then repeat this command`,
      };
    await waiting.wait(Duration.seconds(Math.min(attempt, MAX_RETRY_SECONDS)));
  }
}

/** Sends an ingest call, and records it in the journal before and after. */
async function sendIngestCall(
  call: IngestRequest,
  number: number,
  made: StateBeforeIngestCall,
  { api, data, journal }: BackfillClients,
  waiting: IngestionRunPollingOptions,
  signal?: AbortSignal,
): Promise<IngestCallResult | "skipped"> {
  const { pair } = call;
  journal.write({ event: "calling", pair, call: number, at: made.at, known: [...made.known] });
  const recordOutcome = (outcome: string, rows: number): void =>
    journal.write({ event: "called", pair, call: number, outcome, rows });
  const answer = await api.ingest(call, signal).catch((error: unknown) => {
    // `api.ingest` throws only if the request was never sent.
    recordOutcome("not-asked", 0);
    throw error;
  });
  // After an interrupt, leave the ingest call unresolved in the journal: the next backfill looks up its outcome.
  signal?.throwIfAborted();
  // These statuses mean a wrong token, a wrong role or a missing route, so every further call would be refused too.
  if (answer.outcome === "refused" && [401, 403, 404, 501].includes(answer.status)) {
    recordOutcome("refused", 0);
    throw new ProblemError(
      "backfill-refused",
      { status: answer.status },
      formatRefusal(api.address, answer.status, answer.reason),
    );
  }
  const result = await resolveCallResult(answer, made, pair, api, data, waiting);
  if (result === "skipped") recordOutcome("skipped", 0);
  else recordOutcome("outcome" in result ? result.outcome : "ingested", "rows" in result ? result.rows : 0);
  return result;
}

async function resolveCallResult(
  answer: IngestResult,
  made: StateBeforeIngestCall,
  pair: string,
  api: IngestionClient,
  data: MarketDataReader,
  waiting: IngestionRunPollingOptions,
): Promise<IngestCallResult | "skipped"> {
  switch (answer.outcome) {
    case "skipped":
      return "skipped";
    case "ingested":
      // The API reported success. If the Convex that this command reads has no matching ingestion run, the API wrote to
      // another database.
      if (!findRunStartedByIngestCall(await data.lockRuns(), made))
        throw new DatabaseMismatchError(api.address, data.address);
      return { rows: answer.rows, writtenAs: answer.pair };
    case "refused":
      return {
        outcome: "refused",
        note: `the app refused ${pair} (${answer.status}): ${answer.reason}. Fix: if the pair is new, deploy it first: gvfx deploy app`,
      };
    case "lost": {
      waiting.say(
        `no answer about ${pair} (${answer.reason}); the ingest may still be running: checking the app's records`,
      );
      const fate = await waitForIngestOutcome(data, made, waiting);
      if (fate.outcome === "succeeded") return { rows: fate.run.rows };
      if (fate.outcome === "never-began") {
        // If another ingestion run took the ingest lock, the app skipped this call, and its "skipped" response was
        // lost. That can happen under load, because the app closes a connection that is idle for ten seconds.
        if ((await data.lockRuns()).some(({ id }) => !made.known.includes(id))) return "skipped";
        return { outcome: "failed", note: `the call started no run (${answer.reason}); repeat this command` };
      }
      if (fate.outcome === "abandoned")
        return {
          outcome: "failed",
          note: `run ${fate.run.id} did not finish within ${waiting.runTimeout}: the API that ran it is down or hung. The next ingest takes over its lock: repeat this command`,
        };
      return {
        outcome: "failed",
        note: `run ${fate.run.id} failed in the app: ${fate.run.error ?? "without a reason"}`,
      };
    }
  }
}

function formatRefusal(address: string, status: number, reason: string): string {
  const what = `the app's api at ${address} refuses a backfill (${status}${reason ? `: ${reason}` : ""})`;
  if (status === 401)
    return `${what}: API_TOKEN is not the token that it runs with; export the one in the secret store's app/api-token`;
  if (status === 403)
    return `${what}: the caller is not an operator there. Export API_TOKEN, which gives that role; without a token, give the actor "gvfx" the role operator`;
  return `${what}: it has no such route; check that this is the app's api, and not another process on that port`;
}
