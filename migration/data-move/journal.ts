/**
 * The journal of a data move: a local JSON Lines file that records each step, so that the move can be resumed or
 * undone.
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { quoteIfNeeded } from "../../contracts/shell";
import type { TradingHalt } from "../../runtime/guardian/halt-record";
import { isRecord } from "../../scripts/command/json";
import { JsonLinesFile as Lines } from "../../scripts/procedure/json-lines";
import { acquireLockFile } from "../../scripts/procedure/lock";
import type { KillSwitchSetting } from "../systems/legacy-api";

export interface MoveOptions {
  /** Whether existing data on the platform may be replaced. It is backed up to a file first. */
  readonly replaceEverything: boolean;
  /** Whether the operator has confirmed that the app does not trade, so that an unreadable kill switch is ignored. */
  readonly appCannotTrade: boolean;
  /**
   * Whether the operator has confirmed that the app writes both int64 and fractional values to the same field.
   * @default false
   */
  readonly acceptMixedNumbers?: boolean;
  /** Whether a Convex on SQLite may be exported although its host seems to lack the memory. @default false */
  readonly acceptLowMemory?: boolean;
  /** The `ConvexFunctionsSourceCode.name` of the deployed Convex functions. A resumed move must deploy the same source. */
  readonly app: string;
}

/**
 * One line of the journal. `facts` holds a step's results for later steps and the undo, and must not contain secrets.
 */
export type JournalEntry = { readonly at: string } & (
  | { readonly event: "start"; readonly move: string; readonly environment: string; readonly options: MoveOptions }
  | { readonly event: "begin"; readonly step: string }
  | { readonly event: "done"; readonly step: string; readonly facts: unknown }
  | { readonly event: "failed"; readonly step: string; readonly message: string }
  | { readonly event: "undo"; readonly gaveUpNewWrites: boolean }
  | { readonly event: "undo-begin"; readonly step: string }
  | {
      readonly event: "undo-done";
      readonly step: string;
      /** Set if the platform's Convex was unreachable, so the undo leaves its data in place. */ readonly left?: true;
      /**
       * The state of the app's kill switch, if an operator had enabled it as an emergency stop. The undo leaves it
       * enabled.
       */
      readonly killSwitch?: KillSwitchSetting;
      /**
       * The trading halt that stays active after the undo, if legacy had already restarted on the platform's Convex.
       */
      readonly halt?: TradingHalt;
    }
  | {
      readonly event: "undo-failed";
      readonly step: string;
      readonly message: string;
      /** Set if the failed attempt changed nothing. */ readonly unchanged?: true;
    }
  | { readonly event: "undone" }
  | { readonly event: "finished" }
);
type WithoutTimestamp<T> = T extends JournalEntry ? Omit<T, "at"> : never;
export type NewJournalEntry = WithoutTimestamp<JournalEntry>;

export interface DataMoveJournal {
  entries(): readonly JournalEntry[];
  /** Appends an entry, and returns once it is written to disk. */
  append(entry: NewJournalEntry): void;
}

const JOURNAL_FILE = "journal.jsonl";

/** Events that make up for a lost entry before them: it was their own step's start, or the move has ended. */
const SELF_SUFFICIENT_EVENTS = ["done", "undo-done", "undo-failed", "undone", "finished"];

export class JournalFile implements DataMoveJournal {
  private readonly lines: Lines<JournalEntry>;
  /** The line of a torn entry that a resume or an undo needs. The journal can then be read, but not continued. */
  private lostLine: number | undefined;

  /**
   * Opens the journal in a move's folder.
   * @throws Error if any line but the last is corrupt
   */
  constructor(
    folder: string,
    private readonly now: () => Date = () => new Date(),
  ) {
    const path = join(folder, JOURNAL_FILE);
    this.lines = new Lines(path, (value, line, followsLostEntry) => {
      if (isRecord(value) && typeof value.event === "string") {
        if (followsLostEntry && !SELF_SUFFICIENT_EVENTS.includes(value.event)) this.lostLine ??= line;
        return value as JournalEntry;
      }
      throw new Error(
        `${path}: line ${line} is not a journal entry, so the move's progress is unknown. Nothing was changed. Fix: repair that line manually`,
      );
    });
  }

  entries(): readonly JournalEntry[] {
    return this.lines.entries();
  }

  append(entry: NewJournalEntry): void {
    if (this.lostLine !== undefined)
      throw new Error(
        `${this.lines.path}: line ${this.lostLine} starts with an entry that was cut short, so a resume could repeat a finished step, ` +
          `and an undo could miss one. Nothing was changed. Fix: complete that entry manually, on a line of its own`,
      );
    this.lines.append({ at: this.now().toISOString(), ...entry } as JournalEntry);
  }
}

/** Returns the local folder that stores an environment's data moves, one subfolder per move. */
export const getDataMovesFolder = (environment: string): string => join(".gvfx", environment, "data", "move");

/** Returns the ids of the moves in `folder`, oldest first. Each id is a timestamp and the name of a subfolder. */
export function listMoveIds(folder: string): string[] {
  if (!existsSync(folder)) return [];
  return readdirSync(folder)
    .filter((name) => existsSync(join(folder, name, JOURNAL_FILE)))
    .sort();
}

/** Returns a move id that sorts chronologically, such as "20260101T120000Z". */
export const createMoveId = (now: Date): string => now.toISOString().replace(/[-:]|\.\d+/g, "");

/**
 * Takes a file lock that excludes a second `gvfx data move` for the same environment on this machine.
 * @returns a function that releases the lock
 * @throws Error naming the process that holds the lock
 */
export function acquireDataMoveFileLock(folder: string): () => void {
  const path = join(folder, "lock");
  return acquireLockFile(
    path,
    (pid) =>
      `a data move is already running (process ${pid}); wait for it, or stop it with Ctrl-C. If that process is something else: rm -r ${quoteIfNeeded(path)}`,
  );
}
