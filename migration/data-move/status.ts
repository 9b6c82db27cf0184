/** Summarizes a data move's status, and formats it for the terminal. */
import type { TradingHalt } from "../../runtime/guardian/halt-record";
import { formatPostImportBackupResult, type ImportBackupResult } from "../convex/import-backup";
import { formatDuration } from "../../scripts/command/format";
import type { TradingHaltEstimate } from "./estimate";
import type { DataMoveStepResults } from "./facts";
import type { JournalEntry } from "./journal";
import { selectLatestTradingHaltEstimate } from "./measurements";
import { HALT_TRADING_FOR_UNDO_STEP_ID, replayJournal, hasLegacyRestartBegun, type JournalState } from "./state";
import { MOVE_STEPS } from "./plan";
import { extractTradingHaltTimestamps, secondsBetween } from "./evidence-record";
import type { DataMoveSettings } from "./step";
import { describePostUndoTradingHalt } from "./steps/rewind-halt";

export interface DataMoveStatusSummary {
  readonly move: string;
  readonly state: JournalState["state"];
  readonly app: string;
  readonly steps: readonly {
    readonly step: string;
    readonly title: string;
    readonly state: "done" | "begun" | "undone" | "waiting";
    readonly seconds: number | undefined;
  }[];
  readonly failure: JournalState["failure"];
  /** Whether trading is currently halted, and whether the legacy worker and API are currently stopped. */
  readonly now: { readonly halted: boolean; readonly stopped: boolean };
  /**
   * Duration of the trading halt, so far or in total. If the move was undone after legacy had restarted, this is the
   * duration of the second halt, which the undo caused.
   */
  readonly haltedSeconds: number | undefined;
  /** How long the legacy worker and API were stopped, so far or in total. */
  readonly stoppedSeconds: number | undefined;
  /** The duration of the trading halt, as estimated before the halt began. */
  readonly estimate: TradingHaltEstimate | undefined;
  /** The state of the backups after the import, once the move has checked it. */
  readonly backup: ImportBackupResult | undefined;
  /** The verified copies of the complete export, if the market tables were archived. */
  readonly archive?: readonly string[];
  /**
   * The trading halt left by undoing the move after legacy had restarted on the platform's Convex. It may have ended
   * since: the journal does not record that.
   */
  readonly halt: TradingHalt | undefined;
  readonly next: readonly string[];
}

/**
 * Computes a move's status from its journal.
 * @param now the end time for durations that are still running
 */
export function computeDataMoveStatus(
  entries: readonly JournalEntry[],
  { commands }: Pick<DataMoveSettings, "commands">,
  now: Date,
): DataMoveStatusSummary {
  const [start] = entries;
  if (start?.event !== "start")
    throw new Error("the journal's first entry is not the start of a move. Fix: inspect the journal");
  const journalState = replayJournal(entries);
  const { state, done, begun, undone, times, failure, rewindHalt } = journalState;
  const freeze = extractTradingHaltTimestamps(times);
  // Returns when a step was undone. In an undone move, these times mark the end of the trading halt and of the legacy
  // processes' downtime.
  const undoneAt = (step: string): string | undefined =>
    entries.find((entry) => entry.event === "undo-done" && entry.step === step)?.at;
  const undoBegan = (step: string): string | undefined =>
    entries.find((entry) => entry.event === "undo-begin" && entry.step === step)?.at;
  // An undo after legacy has restarted halts trading and stops legacy's processes a second time. That halt is measured
  // from the completion of `HALT_TRADING_FOR_UNDO_STEP_ID`.
  const again = { halted: undoneAt(HALT_TRADING_FOR_UNDO_STEP_ID), stopped: undoBegan("start") };
  const from = { halted: again.halted ?? freeze.halted, stopped: again.stopped ?? freeze.stopped };
  const until = {
    halted: rewindHalt
      ? undefined
      : (undoneAt("halt-trading") ?? (again.halted === undefined ? freeze.over : undefined)),
    stopped: undoneAt("stop") ?? (again.stopped === undefined ? freeze.started : undefined),
  };
  const isOngoing = state === "open" || state === "undoing";
  const open = isOngoing ? now.toISOString() : entries.at(-1)!.at;
  const copies = (done.get("archive") as DataMoveStepResults["archive"] | undefined)?.copies ?? [];
  return {
    move: start.move,
    state,
    app: start.options.app,
    steps: MOVE_STEPS.map(({ id, title }) => {
      const time = times.find(({ step }) => step === id);
      return {
        step: id,
        title,
        state: undone.has(id)
          ? ("undone" as const)
          : done.has(id)
            ? ("done" as const)
            : begun.has(id)
              ? ("begun" as const)
              : ("waiting" as const),
        seconds: secondsBetween(time?.began, time?.done),
      };
    }),
    failure,
    now: {
      halted: isOngoing && from.halted !== undefined && until.halted === undefined,
      stopped: isOngoing && from.stopped !== undefined && until.stopped === undefined,
    },
    haltedSeconds: secondsBetween(from.halted, until.halted ?? open),
    stoppedSeconds: secondsBetween(from.stopped, until.stopped ?? open),
    estimate: selectLatestTradingHaltEstimate(Object.fromEntries(done)),
    backup: done.get("backup") as ImportBackupResult | undefined,
    ...(copies.length > 0 && { archive: copies }),
    halt: rewindHalt,
    next: nextCommands(journalState, commands),
  };
}

function nextCommands(journalState: JournalState, commands: DataMoveSettings["commands"]): string[] {
  const { resume, undo } = commands;
  if (journalState.state === "undone" && journalState.rewindHalt) return describePostUndoTradingHalt(commands);
  if (journalState.state === "undoing") return [`finish the undo: ${undo}`];
  if (journalState.state !== "open") return [];
  if (!hasLegacyRestartBegun(journalState)) return [`resume: ${resume}`, `or undo: ${undo}`];
  return [`resume: ${resume}`, `or undo, discarding the writes since the thaw: ${undo} --give-up-new-writes`];
}

const STATE_LABELS: Readonly<Record<JournalState["state"], string>> = {
  open: "not finished",
  undoing: "being undone",
  undone: "undone",
  finished: "finished",
};
const STEP_MARKS = { done: "done  ", begun: "BEGUN ", undone: "undone", waiting: "      " } as const;

export function formatStatus(status: DataMoveStatusSummary): string {
  const over = status.state === "finished" || status.state === "undone";
  return [
    `Data move ${status.move}: ${STATE_LABELS[status.state]}`,
    `  app  ${status.app}`,
    ...status.steps
      .filter(({ state }) => !over || state !== "waiting")
      .map(
        ({ title, state, seconds: took }) =>
          `  ${STEP_MARKS[state]}  ${title}${took === undefined ? "" : `, ${formatDuration(took * 1_000)}`}`,
      ),
    ...formatTradingHaltDurations(status),
    ...(status.archive ?? []).map((copy) => `  market tables archived in ${copy}`),
    ...(status.backup && status.state === "finished" ? formatPostImportBackupResult(status.backup) : []).map(
      (line) => `  ${line}`,
    ),
    ...(status.failure
      ? [
          `  stopped at "${MOVE_STEPS.find(({ id }) => id === status.failure?.step)?.title ?? status.failure.step}": ${status.failure.message}`,
        ]
      : []),
    ...status.next.map((line) => `  ${line}`),
  ].join("\n");
}

/**
 * Formats how long the processes were stopped and trading was halted, and highlights either if it is still in effect.
 */
export function formatTradingHaltDurations({
  now,
  halt,
  haltedSeconds,
  stoppedSeconds,
}: DataMoveStatusSummary): string[] {
  const line = (what: string, took: number | undefined, isOngoing: boolean): string[] =>
    took === undefined
      ? []
      : [`  ${what} ${isOngoing ? "FOR" : "for"} ${formatDuration(took * 1_000)}${isOngoing ? " NOW" : ""}`];
  return [
    ...line("legacy worker and API stopped", stoppedSeconds, now.stopped),
    ...(halt && !now.halted ? [] : line("trading halted", haltedSeconds, now.halted)),
  ];
}
