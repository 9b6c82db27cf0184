/** The cutover's access to the data move: reads its verdict, verifies its snapshot, and undoes it during a rollback. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { failedOutcome, passedOutcome } from "../../../scripts/command/outcome";
import { UserError } from "../../../scripts/command/errors";
import { findLastDataMove, type StoredDataMove } from "../../data-move/stored-moves";
import { undoMove, type MoveRunOptions } from "../../data-move/procedure";
import { isDataMoveOrUndoHalfDone, replayJournal } from "../../data-move/state";
import { parseMoveId } from "../../data-move/evidence-record";
import { findWritersWithWrongConvexUrl } from "../../data-move/steps/safety-checks";
import type { DataMoveVerdictAndReport } from "../../data-move/clients";
import type { SnapshotValidator } from "../../data-move/adapters/snapshot-validator";
import { markStepAsHavingChangedNothing, type StepOutcome } from "../step";

/** File name of the snapshot that `gvfx data move` writes to each move's folder. */
const SNAPSHOT_FILE = "legacy.zip";

interface DataMoveStatus {
  readonly verdict: string | undefined;
  /**
   * Local path of the move's snapshot, which may no longer exist. Undefined if the evidence in Consul names no move.
   */
  readonly snapshot: string | undefined;
}

/**
 * Converts the verdict and JSON report that a data move stored in Consul to its status: the verdict and the local path
 * of its snapshot.
 * @param folder the local folder that stores data moves
 */
export function toDataMoveStatus({ verdict, record }: DataMoveVerdictAndReport, folder: string): DataMoveStatus {
  const move = parseMoveId(record);
  return { verdict, snapshot: move === undefined ? undefined : join(folder, move, SNAPSHOT_FILE) };
}

/** Returns whether a snapshot file exists and passes validation. */
export async function isSnapshotIntact(path: string, check: SnapshotValidator): Promise<boolean> {
  return existsSync(path) && (await check(path)).problems.length === 0;
}

interface UndoDataMoveOptions {
  /** The local folder that stores data moves. Used only in messages. */
  readonly folder: string;
  readonly storedMoves: readonly StoredDataMove[];
  readonly evidence: () => Promise<DataMoveVerdictAndReport>;
  readonly openMove: (move: StoredDataMove) => Promise<MoveRunOptions>;
  /** Command lines for the operator to inspect the move and to undo it. */
  readonly commands: { readonly status: string; readonly undo: string };
}

/**
 * Undoes the data move, like `gvfx data move undo --give-up-new-writes`: the legacy app switches from the platform's
 * Convex back to its own, and writes since the move are saved to a file. The outcome's `facts.halted` is set if trading
 * is still halted afterwards.
 */
export async function undoDataMove({
  folder,
  storedMoves: kept,
  evidence,
  openMove: mover,
  commands,
}: UndoDataMoveOptions): Promise<StepOutcome> {
  const { verdict, record } = await evidence();
  const recordedMoveId = verdict === "pass" ? parseMoveId(record) : undefined;
  const last = recordedMoveId === undefined ? findLastDataMove(kept) : kept.find(({ id }) => id === recordedMoveId);
  if (recordedMoveId !== undefined && !last)
    return markStepAsHavingChangedNothing(
      failedOutcome(
        `the data move ${recordedMoveId} ran on another machine: it is not in ${folder}`,
        "roll back on the machine that has the move's folder, or copy that folder here",
      ),
    );
  if (!last)
    return markStepAsHavingChangedNothing(
      failedOutcome(
        `no data move was started on this machine (${folder}), so there is nothing to undo`,
        `roll back on the machine that has the move's folder; see: ${commands.status}`,
      ),
    );
  const { id, journal } = last;
  const options = await mover(last);
  const isUndone = replayJournal(journal.entries()).state === "undone";
  try {
    if (!isUndone) await undoMove(options, true);
  } catch (error) {
    if (!(error instanceof UserError)) throw error;
    const refused = failedOutcome(error.message, commands.undo);
    return isDataMoveOrUndoHalfDone(journal.entries()) ? refused : markStepAsHavingChangedNothing(refused);
  }
  const writerProblems = await findWritersWithWrongConvexUrl(options);
  if (writerProblems.length > 0) return failedOutcome(writerProblems.join("; "), commands.undo);
  const isHalted = replayJournal(journal.entries()).rewindHalt && (!isUndone || (await options.clients.keys.halt()));
  const outcome = passedOutcome(
    isUndone
      ? `the data move ${id} is undone, and legacy writes to its own Convex`
      : `legacy writes to its own Convex again, which matches the move's snapshot; writes since the move ${id} are saved in ${last.folder}`,
  );
  return isHalted ? { ...outcome, facts: { halted: true } } : outcome;
}
