/** Derives a data move's state by replaying its journal. Performs no I/O. */
import type { TradingHalt } from "../../runtime/guardian/halt-record";
import type { JournalEntry } from "./journal";
import { MOVE_STEPS } from "./plan";
import type { StepTimestamps } from "./step";
import type { KillSwitchSetting } from "../systems/legacy-api";

/**
 * Journal id of the undo step that halts trading. It runs only if the move had already restarted the legacy processes.
 */
export const HALT_TRADING_FOR_UNDO_STEP_ID = "halt-again";
/**
 * Journal id of the undo step that stores a trading halt in Consul, so that trading stays halted after the undo. It
 * runs only if the legacy processes had already restarted on the platform's Convex.
 */
export const KEEP_TRADING_HALTED_STEP_ID = "record-halt";

type MoveState = "open" | "undoing" | "undone" | "finished";

export interface JournalState {
  readonly state: MoveState;
  readonly done: ReadonlyMap<string, unknown>;
  readonly begun: ReadonlySet<string>;
  /** Steps that have been undone. */
  readonly undone: ReadonlySet<string>;
  /** Whether the undo leaves the platform's databases unchanged, because its Convex was unreachable. */
  readonly targetLeftInPlace: boolean;
  /** An operator's emergency stop (kill switch) that the undo found in the platform's Convex. */
  readonly emergencyStop: KillSwitchSetting | undefined;
  /** The trading halt that the undo recorded because legacy had already restarted on the platform's Convex. */
  readonly rewindHalt: TradingHalt | undefined;
  readonly times: readonly StepTimestamps[];
  /** The last failure, unless the move has made progress since. */
  readonly failure: { readonly step: string; readonly message: string } | undefined;
}

export function replayJournal(entries: readonly JournalEntry[]): JournalState {
  const done = new Map<string, unknown>();
  const begun = new Map<string, string>();
  const doneAt = new Map<string, string>();
  const undone = new Set<string>();
  let targetLeftInPlace = false;
  let emergencyStop: KillSwitchSetting | undefined;
  let rewindHalt: TradingHalt | undefined;
  let state: MoveState = "open";
  let failure: JournalState["failure"];
  for (const entry of entries) {
    switch (entry.event) {
      case "begin":
        if (!begun.has(entry.step)) begun.set(entry.step, entry.at);
        break;
      case "done":
        // The step's "begin" entry may have been torn.
        if (!begun.has(entry.step)) begun.set(entry.step, entry.at);
        done.set(entry.step, entry.facts);
        doneAt.set(entry.step, entry.at);
        failure = undefined;
        break;
      case "failed":
      case "undo-failed":
        failure = { step: entry.step, message: entry.message };
        break;
      case "undo":
        state = "undoing";
        failure = undefined;
        break;
      case "undo-done":
        undone.add(entry.step);
        targetLeftInPlace ||= entry.left === true;
        emergencyStop ??= entry.killSwitch;
        rewindHalt = entry.halt ?? rewindHalt;
        failure = undefined;
        break;
      case "undone":
        // Keep the last failure when a move is marked as undone. A move that fails its preflight is marked as undone at
        // once, and the failure tells the operator why.
        state = "undone";
        break;
      case "finished":
        state = "finished";
        failure = undefined;
    }
  }
  return {
    state,
    done,
    begun: new Set(begun.keys()),
    undone,
    targetLeftInPlace,
    emergencyStop,
    rewindHalt,
    failure,
    times: [...begun].map(([step, began]) => ({ step, began, done: doneAt.get(step) })),
  };
}

/**
 * Returns whether the move's last phase ("thaw") has started, which restarts the legacy processes. From then on, they
 * may have written to the platform's Convex.
 */
export function hasLegacyRestartBegun({ begun }: Pick<JournalState, "begun">): boolean {
  return MOVE_STEPS.some(({ id, phase }) => phase === "thaw" && begun.has(id));
}

/** Returns whether no step other than the preflight has started. */
export const hasOnlyRunPreflight = ({ begun }: Pick<JournalState, "begun">): boolean =>
  [...begun].every((step) => step === "preflight");

export const hasOnlyRunReadOnlySteps = ({ begun }: JournalState): boolean =>
  MOVE_STEPS.every(({ id, readOnly }) => readOnly || !begun.has(id));

/** Returns whether the move, or the undo of a finished move, is unfinished and may have changed something. */
export function isDataMoveOrUndoHalfDone(entries: readonly JournalEntry[]): boolean {
  const journalState = replayJournal(entries);
  if (journalState.state === "undone" || hasOnlyRunReadOnlySteps(journalState)) return false;
  if (!entries.some(({ event }) => event === "finished")) return true;
  const attempts = entries.filter(({ event }) => event === "undo-begin");
  return attempts.length > entries.filter((entry) => entry.event === "undo-failed" && entry.unchanged).length;
}
