/** The cutover's access to the data move: reads its verdict, verifies its snapshot, and undoes it during a rollback. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fail, pass } from "../../../command/outcome";
import { UserError } from "../../../command/errors";
import { lastMove, type StoredMove } from "../../data-move/last-move";
import { undoMove, type MoveRunOptions } from "../../data-move/procedure";
import { isMoveHalfDone, replayJournal } from "../../data-move/state";
import { recordMove } from "../../data-move/record";
import { writersElsewhere } from "../../data-move/steps/source";
import type { Evidence } from "../../data-move/world";
import type { CheckSnapshot } from "../../data-move/world/checked-snapshots";
import { markUnchanged, type StepOutcome } from "../step";

/** File name of the snapshot that `gvfx data move` writes to each move's folder. */
const SNAPSHOT = "legacy.zip";

export interface DataMoveStatus {
  readonly verdict: string | undefined;
  /**
   * Local path of the move's snapshot, which may no longer exist. Undefined if the evidence in Consul names no move.
   */
  readonly snapshot: string | undefined;
}

/**
 * Returns the data move's verdict and snapshot path, given its evidence from Consul.
 * @param folder the local folder that stores data moves
 */
export function readDataMove({ verdict, record }: Evidence, folder: string): DataMoveStatus {
  const move = recordMove(record);
  return { verdict, snapshot: move === undefined ? undefined : join(folder, move, SNAPSHOT) };
}

/** Returns whether a snapshot file exists and passes validation. */
export async function snapshotKept(path: string, check: CheckSnapshot): Promise<boolean> {
  return existsSync(path) && (await check(path)).problems.length === 0;
}

export interface DataBackOptions {
  /** The local folder that stores data moves. Used only in messages. */
  readonly folder: string;
  readonly kept: readonly StoredMove[];
  readonly evidence: () => Promise<Evidence>;
  readonly mover: (move: StoredMove) => Promise<MoveRunOptions>;
  /** Command lines for the operator to inspect the move and to undo it. */
  readonly commands: { readonly status: string; readonly undo: string };
}

/**
 * Undoes the data move that switched legacy to the platform's Convex, like `gvfx data move undo --give-up-new-writes`.
 * Legacy returns to its own data, and writes since the move are saved to a file.
 */
export async function dataBack({ folder, kept, evidence, mover, commands }: DataBackOptions): Promise<StepOutcome> {
  const { verdict, record } = await evidence();
  const went = verdict === "pass" ? recordMove(record) : undefined;
  const last = went === undefined ? lastMove(kept) : kept.find(({ id }) => id === went);
  if (went !== undefined && !last)
    return markUnchanged(
      fail(
        `the data move ${went} ran on another machine: it is not in ${folder}`,
        "roll back on the machine that has the move's folder, or copy that folder here",
      ),
    );
  if (!last)
    return markUnchanged(
      fail(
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
    const refused = fail(error.message, commands.undo);
    return isMoveHalfDone(journal.entries()) ? refused : markUnchanged(refused);
  }
  const elsewhere = await writersElsewhere(options);
  if (elsewhere.length > 0) return fail(elsewhere.join("; "), commands.undo);
  return pass(
    isUndone
      ? `the data move ${id} is undone, and legacy writes to its own Convex`
      : `legacy writes to its own Convex again, which matches the move's snapshot; writes since the move ${id} are saved in ${last.folder}`,
  );
}
