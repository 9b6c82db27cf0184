/**
 * Backfills market data pair by pair, a few batches per API call, until the window is covered or the exchange has no
 * more data. Each call is journaled before and after. If its response is lost, its outcome is read from the app's
 * ingestion runs, so no call is repeated blindly.
 */
import type { ProgressReporter, ProgressStep } from "../../command/progress";
import { pluralize } from "../../command/format";
import { computeCoverageWindow, type CoverageSettings } from "./assess";
import { ingestWhenLockIsFree, type BackfillClients } from "./ingest-call";
import { waitForIngestOutcome, type IngestionRunPollingOptions } from "./run-polling";
import { intervalMs } from "../../../contracts/candle-interval";
import type { PairBackfillOutcome, PairBackfillResult } from "./journal";
import type { CandleTimeRange, MarketDataReader } from "./market-data";
import { hasNoLeadingCandleGap, shiftCandleOpenTime } from "./series";

/** Number of candles that the app fetches from the exchange per request. */
const CANDLES_PER_BATCH = 500;

export interface BackfillOptions extends IngestionRunPollingOptions {
  readonly pairs: readonly string[];
  readonly settings: CoverageSettings;
  /** Maximum number of 500-candle batches per interval in one API call. */
  readonly maxBatches: number;
  /** Maximum number of API calls per pair. */
  readonly maxCalls: number;
  readonly progress: ProgressReporter;
  readonly signal?: AbortSignal;
}

/**
 * Backfills each pair, resuming from the journal.
 * @returns a result for each pair, including pairs that an earlier run completed
 * @throws DatabaseMismatchError, an AbortError if interrupted, or Error if the API or Convex is unreachable
 */
export async function backfillMarketData(
  sources: BackfillClients,
  options: BackfillOptions,
): Promise<PairBackfillResult[]> {
  const { journal, data } = sources;
  const earlier = new Map(journal.state.done.map((result) => [result.pair, result]));
  if (journal.resumed)
    options.say(`resuming from ${journal.path}: ${earlier.size} of ${options.pairs.length} pairs are done`);
  const { open } = journal.state;
  if (open) {
    options.say(`an earlier run was interrupted while waiting for ${open.pair}; checking the app's records`);
    const fate = await waitForIngestOutcome(data, open, options);
    const before = journal.state.begun.get(open.pair);
    journal.write({
      event: "called",
      pair: open.pair,
      call: (before?.calls ?? 0) + 1,
      outcome: fate.outcome,
      rows: "run" in fate ? fate.run.rows : 0,
    });
  }
  const results: PairBackfillResult[] = [];
  for (const pair of options.pairs) {
    const done = earlier.get(pair);
    if (done) {
      results.push(done);
      continue;
    }
    options.signal?.throwIfAborted();
    const step = options.progress.step(`backfill of ${pair}`);
    try {
      const result = await backfillPair(pair, sources, options, step);
      journal.write({ event: "pair", result: { ...result } });
      results.push(result);
      const summary = `${result.outcome}, ${pluralize(result.calls, "call")}, ${result.rows} rows${result.note ? `; ${result.note}` : ""}`;
      if (result.outcome === "covered" || result.outcome === "exhausted") step.done(summary);
      else step.failed(summary);
    } catch (error) {
      step.failed(options.signal?.aborted ? "interrupted" : "not done");
      throw error;
    }
  }
  if (results.every(({ outcome }) => outcome === "covered" || outcome === "exhausted"))
    journal.write({ event: "ended", at: new Date().toISOString() });
  return results;
}

async function backfillPair(
  pair: string,
  sources: BackfillClients,
  options: BackfillOptions,
  step: ProgressStep,
): Promise<PairBackfillResult> {
  const { data, journal } = sources;
  const { settings, maxCalls, maxBatches } = options;
  const begun = journal.state.begun.get(pair);
  let [calls, rows] = [begun?.calls ?? 0, begun?.rows ?? 0];
  let notes: string | undefined;
  const result = (outcome: PairBackfillOutcome, note = notes): PairBackfillResult => ({
    pair,
    outcome,
    calls,
    rows,
    ...(note ? { note } : {}),
  });
  let edges = await readCandleEdges(data, pair, settings);
  // Candle intervals for which the exchange has no more history. Later ingest calls omit them.
  const exhausted = new Set<string>();
  // Make one ingest call even if the stored candles already span the requested time window: the call also fetches the
  // newest rows, and the feeds that have no history.
  for (let first = true; ; first = false) {
    const uncovered = await findUncoveredIntervals(data, edges, settings);
    if (uncovered.size === 0 && !first) return result("covered");
    const needed = new Map([...uncovered].filter(([interval]) => !exhausted.has(interval)));
    const open = [...needed.keys()];
    if (open.length === 0 && !first)
      return result(
        "exhausted",
        notes ??
          `the app skipped its paused or busy candle feed, or the exchange has no more data for ${[...uncovered.keys()].join(", ")}`,
      );
    if (calls >= maxCalls)
      return result(
        "calls-used-up",
        `${open.join(", ")} ${open.length === 1 ? "does" : "do"} not reach back ${settings.history}; repeat with more --max-calls or --max-batches`,
      );
    // An ingest call fetches the same number of batches for every candle interval, so request the smallest number that
    // any interval needs. A larger number would fetch years of daily candles.
    const batches = Math.min(maxBatches, ...(open.length > 0 ? [...needed.values()].map((need) => need.batches) : [1]));
    const called = await ingestWhenLockIsFree(
      { pair, intervals: open.length > 0 ? open : settings.intervals, maxBatches: batches },
      ++calls,
      sources,
      options,
      options.signal,
    );
    if ("outcome" in called) return result(called.outcome, called.note);
    rows += called.rows;
    step.advance(called.rows);
    if (called.writtenAs !== undefined && called.writtenAs !== pair)
      notes = `the app treats ${pair} as ${called.writtenAs}, and wrote its rows there`;
    const after = await readCandleEdges(data, pair, settings);
    for (const [interval, { isFresh }] of needed) {
      const [was, is] = [edges.get(interval), after.get(interval)];
      // The exchange has no more history for a candle interval if the call added no candles to it. If the interval
      // already had its newest candle, look only for older ones, because the app's worker adds the new ones.
      if (was?.oldest === is?.oldest && (isFresh || was?.newest === is?.newest)) exhausted.add(interval);
    }
    edges = after;
  }
}

async function readCandleEdges(
  data: MarketDataReader,
  pair: string,
  { intervals }: CoverageSettings,
): Promise<ReadonlyMap<string, CandleTimeRange>> {
  const edges = new Map<string, CandleTimeRange>();
  for (const interval of intervals) edges.set(interval, await data.edges(pair, interval));
  return edges;
}

interface IntervalNeed {
  readonly batches: number;
  /** Whether the newest closed candle is stored, so that only older ones are needed. */
  readonly isFresh: boolean;
}

/**
 * Returns the intervals whose candles do not span from the window's start to the newest closed candle, with the number
 * of batches that each needs.
 */
async function findUncoveredIntervals(
  data: MarketDataReader,
  edges: ReadonlyMap<string, CandleTimeRange>,
  settings: CoverageSettings,
): Promise<ReadonlyMap<string, IntervalNeed>> {
  const now = await data.now();
  const needed = new Map<string, IntervalNeed>();
  for (const [interval, { oldest, newest }] of edges) {
    const { from } = computeCoverageWindow("candles", settings, now, interval);
    const isFresh =
      newest !== undefined &&
      now - shiftCandleOpenTime(interval, newest, 1) <= settings.maxSilence.candles.milliseconds;
    if (isFresh && hasNoLeadingCandleGap(interval, oldest, from)) continue;
    const candles = ((oldest ?? now) - from) / intervalMs(interval);
    needed.set(interval, { batches: Math.max(1, Math.ceil(candles / CANDLES_PER_BATCH)), isFresh });
  }
  return needed;
}
