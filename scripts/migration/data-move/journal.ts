/** The journal of a move. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { isRecord } from "../../command/json";
import { JsonLinesFile as Lines } from "../../procedure/json-lines";
import { lockFile } from "../../procedure/lock";
import type { KillSwitch } from "../../systems/app/trading";

export interface MoveOptions {
  /** The target's data may be replaced; it is kept in a file. */
  readonly replaceEverything: boolean;
  /** The operator states that the app does not trade, so a kill switch that cannot be read does not matter. */
  readonly appCannotTrade: boolean;
  /** The app writes int64 and floats with a fraction to one field by itself. @default false */
  readonly acceptMixedNumbers?: boolean;
  /** What is deployed, as AppSource names it: a move that is resumed must deploy the same. */
  readonly app: string;
}

/** One line. `facts` are what a step found or did, as later steps and the undo need it; never a secret. */
export type Entry = { readonly at: string } & (
  | { readonly event: "start"; readonly move: string; readonly environment: string; readonly options: MoveOptions }
  | { readonly event: "begin"; readonly step: string }
  | { readonly event: "done"; readonly step: string; readonly facts: unknown }
  | { readonly event: "failed"; readonly step: string; readonly message: string }
  | { readonly event: "undo"; readonly gaveUpNewWrites: boolean }
  | { readonly event: "undo-begin"; readonly step: string }
  | {
      readonly event: "undo-done";
      readonly step: string;
      /** The platform's Convex did not answer: what it holds stays there. */ readonly left?: true;
      /** An operator's emergency stop, which stays on. */ readonly killSwitch?: KillSwitch;
    }
  | {
      readonly event: "undo-failed";
      readonly step: string;
      readonly message: string;
      /** The attempt changed nothing. */ readonly unchanged?: true;
    }
  | { readonly event: "undone" }
  | { readonly event: "finished" }
);
type Unstamped<T> = T extends Entry ? Omit<T, "at"> : never;
export type NewEntry = Unstamped<Entry>;

export interface Journal {
  entries(): readonly Entry[];
  /** Returns when it is on the disk. */
  append(entry: NewEntry): void;
}

const FILE = "journal.jsonl";

export class JournalFile implements Journal {
  private readonly lines: Lines<Entry>;

  /** @throws Error when a line other than the last is damaged */
  constructor(
    folder: string,
    private readonly now: () => Date = () => new Date(),
  ) {
    const path = join(folder, FILE);
    this.lines = new Lines(path, (value, line) => {
      if (isRecord(value) && typeof value.event === "string") return value as Entry;
      throw new Error(
        `${path}: line ${line} is not a journal entry, so the move's progress is unknown. Nothing was changed. Fix: repair that line manually`,
      );
    });
  }

  entries(): readonly Entry[] {
    return this.lines.entries();
  }

  append(entry: NewEntry): void {
    this.lines.append({ at: this.now().toISOString(), ...entry } as Entry);
  }
}

/** Where an environment's moves are kept. */
export const movesFolder = (environment: string): string => join(".gvfx", environment, "data", "move");

/** Folders of moves, the oldest first: their names are times. */
export function moves(folder: string): string[] {
  if (!existsSync(folder)) return [];
  return readdirSync(folder)
    .filter((name) => existsSync(join(folder, name, FILE)))
    .sort();
}

/** "20260101T120000Z": sorts as time goes. */
export const moveId = (now: Date): string => now.toISOString().replace(/[-:]|\.\d+/g, "");

/**
 * Keeps a second `gvfx data move` of the same environment away.
 * @returns a function that ends the lock
 * @throws Error that names the process that has it
 */
export function lockMoves(folder: string): () => void {
  const path = join(folder, "lock");
  return lockFile(
    path,
    (pid) =>
      `a data move is already running (process ${pid}); wait for it, or stop it with Ctrl-C. If that process is something else: rm ${path}`,
  );
}
