/**
 * The backfill's journal: one JSON line per event, written before and after each API call. A killed backfill resumes
 * from it, and looks up the outcome of an unanswered call before repeating it.
 */
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import { JsonLinesFile } from "../../procedure/json-lines";
import { acquireLockFile } from "../../procedure/lock";
import type { StateBeforeIngestCall } from "./run-polling";

const PAIR_BACKFILL_OUTCOMES = ["covered", "exhausted", "calls-used-up", "failed", "refused"] as const;
/**
 * Result of backfilling one trading pair. `covered`: the data spans the requested time range. `exhausted`: the exchange
 * has no more data. Any other outcome leaves the pair incomplete.
 */
export type PairBackfillOutcome = (typeof PAIR_BACKFILL_OUTCOMES)[number];

const pairResultSchema = z.object({
  pair: z.string(),
  outcome: z.enum(PAIR_BACKFILL_OUTCOMES),
  calls: z.number(),
  /** Number of rows that the app inserted or updated. */
  rows: z.number(),
  note: z.string().optional(),
});
export type PairBackfillResult = Readonly<z.output<typeof pairResultSchema>>;

/** Parameters of a backfill. An unfinished backfill is resumed only if its journal records the same values. */
const scopeSchema = z.object({
  side: z.string(),
  pairs: z.array(z.string()).readonly(),
  intervals: z.array(z.string()).readonly(),
  maxBatches: z.number(),
});
type BackfillResumeParameters = Readonly<z.output<typeof scopeSchema>>;

const eventSchema = z.discriminatedUnion("event", [
  z.object({ event: z.literal("begun"), at: z.string(), scope: scopeSchema }),
  z.object({
    event: z.literal("calling"),
    pair: z.string(),
    call: z.number(),
    at: z.number(),
    known: z.array(z.string()),
  }),
  z.object({ event: z.literal("called"), pair: z.string(), call: z.number(), outcome: z.string(), rows: z.number() }),
  z.object({ event: z.literal("pair"), result: pairResultSchema }),
  z.object({ event: z.literal("ended"), at: z.string() }),
]);
type JournalEvent = z.output<typeof eventSchema>;

export interface BackfillProgress {
  /** Results of the completed pairs. */
  readonly done: readonly PairBackfillResult[];
  /** Backfill requests sent and rows written so far, for each trading pair that is not complete. */
  readonly begun: ReadonlyMap<string, { readonly calls: number; readonly rows: number }>;
  /** The ingest API call that was sent but has no recorded outcome, if any. */
  readonly open: (StateBeforeIngestCall & { readonly pair: string }) | undefined;
}

export interface BackfillJournal {
  /** Path of the journal file, for messages. */
  readonly path: string;
  /** Whether this journal continues an unfinished backfill. */
  readonly resumed: boolean;
  readonly state: BackfillProgress;
  /** Appends an event, and flushes it to disk before returning. */
  write(event: JournalEvent): void;
  close(): void;
}

const LOCK_FILE = "running.pid";
/**
 * Maximum age of a journal from which a backfill resumes. In an older one, the trading pairs listed as complete would
 * lack recent data.
 */
const MAX_RESUME_AGE = Duration.hours(24);

/**
 * Opens the newest unfinished journal that has the same scope and is less than a day old, or creates a new one.
 * @param folder holds the environment's backfill journals
 * @throws Error if another backfill of this environment is running on this machine
 */
export function openJournal(
  folder: string,
  scope: BackfillResumeParameters,
  { fresh = false, now = () => new Date() } = {},
): BackfillJournal {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const release = acquireLockFile(
    join(folder, LOCK_FILE),
    (pid) =>
      `another backfill of this environment is running here (PID ${pid}). Fix: wait for it or stop it, then repeat this command to resume`,
  );
  try {
    const unfinished = fresh
      ? undefined
      : readdirSync(folder)
          .filter((name) => name.endsWith(".jsonl"))
          .sort()
          .reverse()
          .map((name) => openJournalFile(join(folder, name)))
          .find((lines) => isResumable(lines.entries(), scope, now()));
    const lines = unfinished ?? openJournalFile(join(folder, `${now().toISOString().replaceAll(/[:.]/g, "-")}.jsonl`));
    if (!unfinished) lines.append({ event: "begun", at: now().toISOString(), scope });
    return {
      path: lines.path,
      resumed: unfinished !== undefined,
      state: replayJournal(unfinished?.entries() ?? []),
      write: (event) => lines.append(event),
      close: release,
    };
  } catch (error) {
    release();
    throw error;
  }
}

/** Opens a journal file. Unrecognized events, such as those of another version, are skipped. */
function openJournalFile(path: string): JsonLinesFile<JournalEvent> {
  return new JsonLinesFile(path, (value) => eventSchema.safeParse(value).data);
}

/** Computes a backfill's progress from the events in its journal. */
export function replayJournal(events: readonly JournalEvent[]): BackfillProgress {
  const done = new Map<string, PairBackfillResult>();
  const begun = new Map<string, { calls: number; rows: number }>();
  let open: BackfillProgress["open"];
  for (const event of events) {
    if (event.event === "calling") open = { pair: event.pair, at: event.at, known: event.known };
    if (event.event === "called") {
      open = undefined;
      const before = begun.get(event.pair);
      begun.set(event.pair, { calls: event.call, rows: (before?.rows ?? 0) + event.rows });
    }
    // A failed or incomplete pair is retried, with its call count reset.
    if (event.event === "pair" && (event.result.outcome === "covered" || event.result.outcome === "exhausted"))
      done.set(event.result.pair, event.result);
    else if (event.event === "pair") begun.delete(event.result.pair);
  }
  return { done: [...done.values()], begun, open };
}

function isResumable(events: readonly JournalEvent[], scope: BackfillResumeParameters, now: Date): boolean {
  const [first] = events;
  if (
    first?.event !== "begun" ||
    now.getTime() - Date.parse(first.at) > MAX_RESUME_AGE.milliseconds ||
    events.some(({ event }) => event === "ended")
  )
    return false;
  return (["side", "pairs", "intervals", "maxBatches"] as const).every(
    (key) => JSON.stringify(first.scope[key]) === JSON.stringify(scope[key]),
  );
}
