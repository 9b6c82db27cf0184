/** The state of a move, derived from its journal. Pure. */
import type { Entry } from "./journal";
import { PLAN } from "./plan";
import type { StepTime } from "./step";
import type { KillSwitch } from "../../systems/app/trading";

/** The journal's name for the first step of an undo after a thaw. */
export const HALT_AGAIN = "halt-again";

export type MoveState = "open" | "undoing" | "undone" | "finished";

export interface JournalState {
  readonly state: MoveState;
  readonly done: ReadonlyMap<string, unknown>;
  readonly begun: ReadonlySet<string>;
  /** Steps whose undo is done. */
  readonly undone: ReadonlySet<string>;
  /** The undo leaves the contents of the platform's databases in place. */
  readonly left: boolean;
  /** An emergency stop that the undo has found in the platform's Convex. */
  readonly stopSince: KillSwitch | undefined;
  readonly times: readonly StepTime[];
  /** The last failure, unless something was done since. */
  readonly failure: { readonly step: string; readonly message: string } | undefined;
}

export function replayJournal(entries: readonly Entry[]): JournalState {
  const done = new Map<string, unknown>();
  const begun = new Map<string, string>();
  const doneAt = new Map<string, string>();
  const undone = new Set<string>();
  let left = false;
  let stopSince: KillSwitch | undefined;
  let state: MoveState = "open";
  let failure: JournalState["failure"];
  for (const entry of entries) {
    switch (entry.event) {
      case "begin":
        if (!begun.has(entry.step)) begun.set(entry.step, entry.at);
        break;
      case "done":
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
        left ||= entry.left === true;
        stopSince ??= entry.killSwitch;
        failure = undefined;
        break;
      case "undone":
        // The failure is kept: it says why a move was refused before anything was changed.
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
    left,
    stopSince,
    failure,
    times: [...begun].map(([step, began]) => ({ step, began, done: doneAt.get(step) })),
  };
}

/** Legacy's processes may have written into the new Convex. */
export function thawBegan({ begun }: Pick<JournalState, "begun">): boolean {
  return PLAN.some(({ id, phase }) => phase === "thaw" && begun.has(id));
}

/** Whether no step but the preflight was begun. */
export const endedInPreflight = ({ begun }: Pick<JournalState, "begun">): boolean =>
  [...begun].every((step) => step === "preflight");

export const hasOnlyRead = ({ begun }: JournalState): boolean =>
  PLAN.every(({ id, readOnly }) => readOnly || !begun.has(id));

/** Whether the move, or the undo of a finished move, may have changed something and has not ended. */
export function isMoveHalfDone(entries: readonly Entry[]): boolean {
  const situation = replayJournal(entries);
  if (situation.state === "undone" || hasOnlyRead(situation)) return false;
  if (!entries.some(({ event }) => event === "finished")) return true;
  const attempts = entries.filter(({ event }) => event === "undo-begin");
  return attempts.length > entries.filter((entry) => entry.event === "undo-failed" && entry.unchanged).length;
}
