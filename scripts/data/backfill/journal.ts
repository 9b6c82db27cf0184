/**
 * What a backfill has done, a line an event, written before and after each call: one that is killed goes on where it
 * was, and never makes a call again whose answer it does not know without asking what became of it.
 */
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { Duration } from "../../../contracts/units";
import { JsonLinesFile } from "../../procedure/json-lines";
import { lockFile } from "../../procedure/lock";
import type { MadeCall } from "./follow";

export const PAIR_OUTCOMES = ["covered", "exhausted", "calls-used-up", "failed", "refused"] as const;
/** `covered`: the window is full at both ends. `exhausted`: the exchange gives no more. The others are not done. */
export type PairOutcome = (typeof PAIR_OUTCOMES)[number];

const pairResult = z.object({
  pair: z.string(),
  outcome: z.enum(PAIR_OUTCOMES),
  calls: z.number(),
  /** Rows that the app wrote, new or again. */
  rows: z.number(),
  note: z.string().optional(),
});
export type PairResult = Readonly<z.output<typeof pairResult>>;

/** What makes two backfills the same one. */
const scopeSchema = z.object({
  side: z.string(),
  pairs: z.array(z.string()).readonly(),
  intervals: z.array(z.string()).readonly(),
  maxBatches: z.number(),
});
export type BackfillScope = Readonly<z.output<typeof scopeSchema>>;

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
  z.object({ event: z.literal("pair"), result: pairResult }),
  z.object({ event: z.literal("ended"), at: z.string() }),
]);
export type JournalEvent = z.output<typeof eventSchema>;

export interface JournalState {
  /** Of pairs that need nothing more. */
  readonly done: readonly PairResult[];
  /** Calls and rows so far of pairs that are not done. */
  readonly begun: ReadonlyMap<string, { readonly calls: number; readonly rows: number }>;
  /** A call whose answer was never written down. */
  readonly open: (MadeCall & { readonly pair: string }) | undefined;
}

export interface BackfillJournal {
  /** Where it is, for sentences. */
  readonly path: string;
  /** Whether it goes on with one that was not finished. */
  readonly resumed: boolean;
  readonly state: JournalState;
  /** On the disk when it returns. */
  write(event: JournalEvent): void;
  close(): void;
}

const LOCK = "running.pid";
/** What was whole a day ago is not any more. */
const RESUMED_WITHIN = Duration.hours(24);

/**
 * Opens the journal of a backfill: the newest unfinished one of the same scope that began within a day, or a new one.
 * @param folder of the environment's backfills
 * @throws Error when another backfill of this environment runs on this machine
 */
export function openJournal(
  folder: string,
  scope: BackfillScope,
  { fresh = false, now = () => new Date() } = {},
): BackfillJournal {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const release = lockFile(
    join(folder, LOCK),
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
          .map((name) => linesOf(join(folder, name)))
          .find((lines) => continues(lines.entries(), scope, now()));
    const lines = unfinished ?? linesOf(join(folder, `${now().toISOString().replaceAll(/[:.]/g, "-")}.jsonl`));
    if (!unfinished) lines.append({ event: "begun", at: now().toISOString(), scope });
    return {
      path: lines.path,
      resumed: unfinished !== undefined,
      state: stateOf(unfinished?.entries() ?? []),
      write: (event) => lines.append(event),
      close: release,
    };
  } catch (error) {
    release();
    throw error;
  }
}

/** What another version wrote, and this one does not know, is left out. */
function linesOf(path: string): JsonLinesFile<JournalEvent> {
  return new JsonLinesFile(path, (value) => eventSchema.safeParse(value).data);
}

/** What a journal's events amount to. */
export function stateOf(events: readonly JournalEvent[]): JournalState {
  const done = new Map<string, PairResult>();
  const begun = new Map<string, { calls: number; rows: number }>();
  let open: JournalState["open"];
  for (const event of events) {
    if (event.event === "calling") open = { pair: event.pair, at: event.at, known: event.known };
    if (event.event === "called") {
      open = undefined;
      const before = begun.get(event.pair);
      begun.set(event.pair, { calls: event.call, rows: (before?.rows ?? 0) + event.rows });
    }
    // What failed or was not finished is tried again, with its calls counted anew.
    if (event.event === "pair" && (event.result.outcome === "covered" || event.result.outcome === "exhausted"))
      done.set(event.result.pair, event.result);
    else if (event.event === "pair") begun.delete(event.result.pair);
  }
  return { done: [...done.values()], begun, open };
}

function continues(events: readonly JournalEvent[], scope: BackfillScope, now: Date): boolean {
  const [first] = events;
  if (
    first?.event !== "begun" ||
    now.getTime() - Date.parse(first.at) > RESUMED_WITHIN.milliseconds ||
    events.some(({ event }) => event === "ended")
  )
    return false;
  return (["side", "pairs", "intervals", "maxBatches"] as const).every(
    (key) => JSON.stringify(first.scope[key]) === JSON.stringify(scope[key]),
  );
}
